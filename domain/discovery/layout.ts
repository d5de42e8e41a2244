import { INSTANCE_NUMBER, SERVICE_NAME, servicePrefix, SERVICES_PREFIX } from './keys.ts';
import { instanceWeights, trafficSplitSchema, type TrafficSplit } from './traffic.ts';
import { readValue } from './projection.ts';
import {
  proxySettingsSchema,
  type ProxySettings,
  ipAndPortSchema,
  definitionSchema,
  type EtcdEntry,
  type SkippedKey,
  type ServiceRoute,
  type ServiceRoutes,
} from './values.ts';

/** The keys and values of a service below `/services/`. */
export function serviceRouteEtcdEntries(name: string, view: ServiceRoute): ReadonlyMap<string, string> {
  const prefix = servicePrefix(name);
  const keys = new Map([[`${prefix}scheme`, view.scheme as string]]);
  if (view.hostPort !== undefined) keys.set(`${prefix}host_port`, String(view.hostPort));
  if (view.signIn) keys.set(`${prefix}sign_in`, 'true');
  if (view.proxy) keys.set(`${prefix}proxy`, JSON.stringify(view.proxy));
  if (view.traffic) keys.set(`${prefix}traffic`, JSON.stringify(view.traffic));
  for (const number of routedInstanceNumbers(view))
    keys.set(`${prefix}hosts/${number}`, view.hosts[number] ?? '');
  for (const [number, address] of Object.entries(view.unready ?? {}))
    keys.set(`${prefix}unready/${number}`, address);
  for (const [at, each] of view.names.entries()) keys.set(`${prefix}names/${at}`, each);
  return keys;
}

/** Numbers of a service's instances, ascending. */
export const routedInstanceNumbers = ({ hosts }: Pick<ServiceRoute, 'hosts'>): readonly number[] =>
  Object.keys(hosts)
    .map(Number)
    .toSorted((a, b) => a - b);

/** The weight of each instance that routers send traffic to, by ascending number. */
export const routeWeights = ({ hosts, unready, traffic }: ServiceRoute): ReadonlyMap<number, number> =>
  instanceWeights(routedInstanceNumbers({ hosts: { ...hosts, ...unready } }), traffic);

interface Draft {
  proxy?: ProxySettings;
  traffic?: TrafficSplit;
  scheme?: ServiceRoute['scheme'];
  hostPort?: number;
  signIn?: true;
  readonly names: string[];
  readonly hosts: Record<number, string>;
  unready?: Record<number, string>;
}

/** Parses the keys below `/services/`. Keys that do not fit the layout are skipped and reported as problems. */
export function readServices(entries: readonly Pick<EtcdEntry, 'key' | 'value'>[]): {
  readonly services: ServiceRoutes;
  readonly problems: readonly SkippedKey[];
} {
  const drafts = new Map<string, Draft>();
  const problems: SkippedKey[] = [];
  for (const { key, value } of entries) {
    const reason = readKey(drafts, key.slice(SERVICES_PREFIX.length).split('/'), value);
    if (reason !== undefined) problems.push({ key, reason });
  }
  const services = new Map<string, ServiceRoute>();
  for (const [name, { scheme, ...rest }] of drafts) {
    if (scheme === undefined)
      problems.push({ key: servicePrefix(name), reason: 'the service definition has no scheme' });
    else services.set(name, { scheme, ...rest });
  }
  return { services, problems };
}

/** Adds a key to its service's draft. Returns the reason if the key does not fit the layout. */
function readKey(drafts: Map<string, Draft>, path: readonly string[], value: string): string | undefined {
  const [name = '', field, index, ...more] = path;
  if (!SERVICE_NAME.test(name)) return `"${name}" is not the name of a service`;
  const draft = drafts.get(name) ?? { names: [], hosts: {} };
  drafts.set(name, draft);
  if (field === 'scheme' && index === undefined) return readField(draft, 'scheme', value);
  if (field === 'host_port' && index === undefined) return readField(draft, 'hostPort', value);
  if (field === 'proxy' || field === 'traffic') {
    const read = readValue(field === 'proxy' ? proxySettingsSchema : trafficSplitSchema, value);
    if (typeof read === 'string') return read;
    Object.assign(draft, { [field]: read });
    return undefined;
  }
  if (field === 'sign_in') {
    // Fail closed: the service requires sign-in whenever this key exists, whatever its value.
    draft.signIn = true;
    return undefined;
  }
  if (more.length > 0 || index === undefined || !INSTANCE_NUMBER.test(index))
    return 'it is not a known key of the routing table';
  if (field === 'hosts' || field === 'unready') {
    if (!ipAndPortSchema.safeParse(value).success)
      return `${JSON.stringify(value)} is not an address and port`;
    const addresses = field === 'hosts' ? draft.hosts : (draft.unready ??= {});
    addresses[Number(index)] = value;
    return undefined;
  }
  if (field === 'names') return readField(draft, 'name', value);
  return 'it is not a known key of the routing table';
}

const { scheme, hostPort, publicNames } = definitionSchema.shape;

function readField(draft: Draft, field: 'scheme' | 'hostPort' | 'name', value: string): string | undefined {
  const wrong = `${JSON.stringify(value)} is not a ${field}`;
  if (field === 'scheme') {
    const read = scheme.safeParse(value);
    if (!read.success) return wrong;
    draft.scheme = read.data;
  } else if (field === 'hostPort') {
    const read = hostPort.safeParse(Number(value));
    if (!read.success || read.data === undefined) return wrong;
    draft.hostPort = read.data;
  } else {
    const read = publicNames.safeParse([value]);
    if (!read.success) return wrong;
    draft.names.push(value);
  }
  return undefined;
}
