/**
 * The `server` lines of a router's configuration. HAProxy can change them through its runtime API, without a reload.
 */

/** The health check options of every server. */
export const SERVER_CHECK_OPTIONS = 'check inter 2s fastinter 500ms fall 2 rise 1';

export interface RoutedServer {
  readonly address: string;
  readonly weight: number;
  /** Options for `add server`, which does not apply the backend's `default-server` settings. */
  readonly options: string;
}

const SERVER = /^ {2}server ([a-z0-9-]+\.\d+) (\S+)(?: weight (\d+))?$/;
const DEFAULTS = /^ {2}default-server (.+)$/;

/** The servers in a configuration, keyed by `<backend>/<server>` as in the runtime API. */
export function parseHaproxyServers(config: string): ReadonlyMap<string, RoutedServer> {
  const servers = new Map<string, RoutedServer>();
  let backend = '';
  let options = SERVER_CHECK_OPTIONS;
  for (const line of config.split('\n')) {
    const [, head] = /^backend (\S+)$/.exec(line) ?? [];
    if (head !== undefined) {
      backend = head;
      options = SERVER_CHECK_OPTIONS;
    }
    const [, more] = DEFAULTS.exec(line) ?? [];
    if (more !== undefined && backend !== '') options = `${SERVER_CHECK_OPTIONS} ${more}`;
    const [, name, address, weight = 1] = SERVER.exec(line) ?? [];
    if (name !== undefined && address !== undefined)
      servers.set(`${backend}/${name}`, { address, weight: Number(weight), options });
  }
  return servers;
}

/** Returns an HAProxy configuration without its `server` lines: the part that only a reload can change. */
export const withoutHaproxyServerLines = (config: string): string =>
  config
    .split('\n')
    .filter((line) => !SERVER.test(line))
    .join('\n');

/** A stick table that counts each server's 101 responses. `show stat` mixes them with interim responses such as 103. */
export const UPGRADES_TABLE = 'upgrades';

/** The name of an instance in the runtime API. */
export const serverName = (service: string, number: number | string): string =>
  `service_${service}/${service}.${number}`;

/** The instance behind a server's name, such as `service_web/web.7`. */
export function instanceOfServer(name: string): { readonly service: string; readonly number: number } {
  const [service = '', number] = name.slice(name.indexOf('/') + 1).split('.');
  return { service, number: Number(number) };
}

export const ingressBackendName = (id: string): string => `ingress_${id}`;

/** Takes the name of a backend, or of a server in the runtime API. */
export const belongsToIngress = (name: string): boolean => name.startsWith(ingressBackendName(''));

export const backendOfServer = (name: string): string => name.slice(0, name.indexOf('/'));

/** An instance can be in several backends. In `UPGRADES_TABLE`, the digest at the end of a backend's name tells them apart. */
export const upgradesKeySuffix = (backend: string): string =>
  belongsToIngress(backend) ? backend.slice(backend.lastIndexOf('_')) : '';
