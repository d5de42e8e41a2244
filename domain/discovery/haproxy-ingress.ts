/**
 * HAProxy's configuration for Ingresses. Hosts and paths are in lookup files, and the paths in hexadecimal, so that none
 * of their characters means anything to HAProxy. A lookup takes the same time for any number of Ingresses.
 */
import { hex, IS_CERTIFIED_VARIABLE } from './haproxy-ingress-policy.ts';
import { ingressBackendName } from './haproxy-servers.ts';
import { ANY_HOST, wildcardOf, type IngressRoute, type IngressTable } from './ingress-table.ts';

export type IngressLookups = Readonly<
  Record<'hosts' | 'exactPaths' | 'prefixes' | 'challenges' | 'caselessHosts', string>
>;

export interface RouterIngress extends Pick<IngressTable, 'backends'> {
  /** The paths of the lookup files. Each path changes with the file's content, which triggers a reload. */
  readonly files: IngressLookups;
  /** The hosts in the lookup files. */
  readonly hosts: ReadonlySet<string>;
  /** The path of a file with the hosts for which this router has a certificate. Absent if there are none. */
  readonly certifiedHosts?: string | undefined;
}

/** In the place of a backend, for the routes of an Ingress that is not served. */
const CLOSED = '-';

export const asFile = (lines: readonly string[]): string => lines.map((line) => `${line}\n`).join('');

/** Returns the contents of the lookup files, and the hosts in them. */
export function renderIngressLookups(table: IngressTable): {
  readonly texts: IngressLookups;
  readonly hosts: ReadonlySet<string>;
} {
  const byHost = routesByHost(table);
  const routes = [...byHost].flatMap(([host, all]) => all.map((one) => ({ ...one, host })));
  const caseless = new Set(routes.flatMap(({ host, ignoresCase }) => (ignoresCase ? host : [])));
  const line = ({ host, path, backend }: IngressRoute): string =>
    `${hex(host + (caseless.has(host) ? path.replaceAll(/[A-Z]/g, (one) => one.toLowerCase()) : path))} ${backend !== undefined && table.backends.has(backend) ? ingressBackendName(backend) : CLOSED}`;
  const challenges = routes.filter(({ path }) => path.startsWith('/.well-known/acme-challenge/'));
  const texts = {
    hosts: asFile([...byHost.keys()].filter((host) => host !== ANY_HOST).map((host) => `${host} ${host}`)),
    exactPaths: asFile(routes.filter(({ match }) => match === 'exact').map(line)),
    // Depending on its version, HAProxy takes the longest prefix or the first.
    prefixes: asFile(
      routes
        .filter(({ match }) => match !== 'exact')
        .flatMap((one) => [one, ...routesOfLongerNames(one)])
        .toSorted((a, b) => b.path.length - a.path.length)
        .map(line),
    ),
    challenges: asFile(challenges.map(({ path }) => hex(path.replace(/\/$/, '')))),
    caselessHosts: asFile([...caseless]),
  };
  return { texts, hosts: new Set(byHost.keys()) };
}

/** Without its slash, a prefix also matches within a segment. */
const routesOfLongerNames = ({ longerNames, ...route }: IngressRoute): IngressRoute[] =>
  longerNames === undefined
    ? []
    : [{ ...route, path: route.path.slice(0, -1), ...(longerNames === 'closed' && { backend: undefined }) }];

/**
 * A request that matches no path of its host goes on to the wildcard's paths, to the rules without a host, and last to
 * the default backends. Of those, only the routes from the host's own namespaces count.
 */
function routesByHost({ ingresses }: IngressTable): Map<string, IngressRoute[]> {
  const entries = [...ingresses.values()];
  const routes = entries.flatMap(({ namespace, routes: own }) => own.map((one) => ({ ...one, namespace })));
  const claims = entries.flatMap(({ namespace, hosts }) => hosts.map((host) => ({ host, namespace })));
  const written = Map.groupBy(routes, ({ host }) => host);
  return new Map(
    [...Map.groupBy([...claims, ...routes], ({ host }) => host)].map(([host, holders]) => {
      const namespaces = new Set(holders.map(({ namespace }) => namespace));
      const levels = [...new Set([host, wildcardOf(host), ANY_HOST])].map((one) =>
        (written.get(one) ?? []).filter(({ namespace }) => namespaces.has(namespace)),
      );
      const inOrder = [false, true].flatMap((isDefault) =>
        levels.map((level) => level.filter(({ match }) => (match === 'default') === isDefault)),
      );
      const reachable: IngressRoute[] = [];
      for (const level of inOrder)
        reachable.push(...level.filter((one) => !reachable.some((earlier) => covers(earlier, one))));
      return [host, reachable];
    }),
  );
}

const covers = (earlier: IngressRoute, later: IngressRoute): boolean =>
  earlier.match === 'exact'
    ? later.match === 'exact' && later.path === earlier.path
    : [earlier, ...routesOfLongerNames(earlier)].some(({ path }) => `${later.path}/`.startsWith(path));

const IS_INGRESS = '{ var(txn.site) -m found }';
const HAS_NO_SERVICE = '!{ var(txn.service) -m found }';
/** Keeps the later rules for services from taking the request. */
const CLAIM = `http-request set-var(txn.service) str(${CLOSED}) if ${IS_INGRESS}`;

/** The frontend's rules. `txn.site` is the host of the Ingress rules that apply. */
export function ingressRules({
  files,
  hosts,
  certifiedHosts,
}: RouterIngress): Record<'byHost' | 'byWildcard' | 'byAnyHost' | 'byPath' | 'backend', string[]> {
  const hasNoRoute = `${IS_INGRESS} !{ var(txn.route) -m found }`;
  const answer = (status: number, text: string): string =>
    `http-request return status ${status} content-type text/plain string "${text}"`;
  return {
    byHost: [`http-request set-var(txn.site) var(txn.host),map_str(${files.hosts})`, CLAIM],
    byWildcard: [
      `http-request set-var(txn.site) var(txn.host),regsub(^[^.]+,*),map_str(${files.hosts}) if ${HAS_NO_SERVICE} !{ var(txn.host) -m reg ^border(-[0-9]+)?[.] }`,
      CLAIM,
    ],
    byAnyHost: hosts.has(ANY_HOST)
      ? [
          `http-request set-var(txn.site) str(${ANY_HOST}) if ${HAS_NO_SERVICE} !{ var(txn.path) -m found } !{ var(txn.host) -m end .zone.local }`,
          CLAIM,
        ]
      : [],
    byPath: [
      // Paths are matched as the application will read them. Otherwise /x/../admin would pass the source ranges of /admin.
      `http-request set-var(txn.decoded) path,url_dec,regsub(//+,/,g) if ${IS_INGRESS} !{ path -m sub %00 }`,
      `${answer(400, 'invalid path')} if ${IS_INGRESS} !{ var(txn.decoded) -m beg / }`,
      String.raw`${answer(400, 'invalid path')} if { var(txn.decoded) -m reg '[/\\][.][.]?([/\\;]|$)' }`,
      `http-request set-var(txn.decoded) var(txn.decoded),lower if { var(txn.site) -m str -f ${files.caselessHosts} }`,
      `http-request set-var(txn.route) var(txn.site),concat(,txn.decoded),hex,map_str(${files.exactPaths})`,
      `http-request set-var(txn.route) var(txn.site),concat(,txn.decoded,/),hex,map_beg(${files.prefixes}) if ${hasNoRoute}`,
      `${answer(404, 'no such route')} if ${hasNoRoute} || { var(txn.route) -m str -- ${CLOSED} }`,
      // Charts trust these headers, because other ingress controllers set them.
      `http-request set-header X-Real-IP %[src] if ${IS_INGRESS}`,
      `http-request set-header X-Forwarded-Host %[req.hdr(host)] if ${IS_INGRESS}`,
      `http-request set-header X-Forwarded-Port %[dst_port] if ${IS_INGRESS}`,
      `http-request set-header X-Forwarded-Scheme %[ssl_fc,iif(https,http)] if ${IS_INGRESS}`,
      `http-request set-header X-Scheme %[ssl_fc,iif(https,http)] if ${IS_INGRESS}`,
      ...(certifiedHosts === undefined ? [] : ['', ',regsub(^[^.]+,*)']).map(
        (asWildcard) =>
          `http-request set-var(${IS_CERTIFIED_VARIABLE}) bool(true) if !{ ssl_fc } { var(txn.host)${asWildcard} -m str -f ${certifiedHosts} }`,
      ),
    ],
    backend: [`use_backend %[var(txn.route)] if ${IS_INGRESS}`],
  };
}
