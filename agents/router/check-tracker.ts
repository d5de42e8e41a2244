/** Turns HAProxy's health checks into the list of instances that a router cannot reach. */
import {
  serverName,
  belongsToIngress,
  backendOfServer,
  instanceOfServer,
} from '../../domain/discovery/haproxy-servers.ts';
import type { ServiceRoutes, UnreachedInstance } from '../../domain/discovery/values.ts';
import type { HaproxyState, ServerCheck } from './haproxy-process.ts';
import { isOldInstance, type TrafficSplit } from '../../domain/discovery/traffic.ts';

/** HAProxy has no servers for a TLS service while the CA is missing. */
const NO_SERVER: ServerCheck = { failure: 'the router has no CA to verify its certificate' };

interface InstanceResult {
  readonly name: string;
  readonly number: number;
  readonly result: UnreachedInstance | null;
}

/** The port of an Ingress need not be the port in the service's definition. */
const withAddress = ({ result, ...one }: InstanceResult, address: string): InstanceResult => ({
  ...one,
  result: result?.failure ? { ...result, address } : result,
});

/** An Ingress that reaches none of the old pods must not block every release of the service. */
function inBackendsThatWorked(all: readonly InstanceResult[], split: TrafficSplit): InstanceResult[] {
  return [...Map.groupBy(all, ({ name }) => backendOfServer(name)).values()]
    .filter((some) =>
      some.some(
        ({ number, result }) =>
          result === null || result.wasReached || (isOldInstance(number, split) && !result.failure),
      ),
    )
    .flat();
}

export class CheckTracker {
  /** The last result of each instance, or null for a success. It outlasts a reload, which resets HAProxy's checks. */
  #known: ReadonlyMap<string, UnreachedInstance | null> = new Map();
  /** By service and number, the registered instances of published services that have not passed a check. */
  unreached: Record<string, Record<string, UnreachedInstance>> = {};

  update({ current }: HaproxyState, services: ServiceRoutes): void {
    const before = this.#known;
    const known = new Map<string, UnreachedInstance | null>();
    const resultFor = (name: string, target: string): InstanceResult => {
      const key = `${name} ${target}`;
      const result = resultOf(current?.servers.get(name)?.check ?? NO_SERVER, before.get(key));
      known.set(key, result);
      return { name, number: instanceOfServer(name).number, result };
    };
    const behindIngresses = Map.groupBy(
      [...(current?.servers ?? [])].filter(([name, { isOut }]) => belongsToIngress(name) && !isOut),
      ([name]) => instanceOfServer(name).service,
    );
    const unreached = [...services].flatMap(([service, { scheme, hostPort, hosts, traffic }]) => {
      const published = scheme === 'tcp' && hostPort === undefined ? [] : Object.entries(hosts);
      const ofIngresses = (behindIngresses.get(service) ?? []).map(([name, { address }]) =>
        withAddress(resultFor(name, address), address),
      );
      const instances = [
        ...(traffic ? inBackendsThatWorked(ofIngresses, traffic) : []),
        ...published.map(([number, address]) =>
          resultFor(serverName(service, number), `${scheme} ${address}`),
        ),
      ].flatMap(({ number, result }) => (result ? [[number, result] as const] : []));
      return instances.length === 0 ? [] : [[service, Object.fromEntries(instances)] as const];
    });
    [this.#known, this.unreached] = [known, Object.fromEntries(unreached)];
  }

  /** The results of all unreached instances. */
  get results(): UnreachedInstance[] {
    return Object.values(this.unreached).flatMap((instances) => Object.values(instances));
  }
}

function resultOf(check: ServerCheck, last: UnreachedInstance | null = {}): UnreachedInstance | null {
  if (check === 'passed') return null;
  if (check === 'undecided') return last;
  return { ...check, ...(last === null || last.wasReached ? { wasReached: true } : {}) };
}
