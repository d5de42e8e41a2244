/** Turns HAProxy's health checks into the list of instances that a router cannot reach. */
import { serverName } from '../../domain/discovery/haproxy-servers.ts';
import type { ServiceRoutes, UnreachedInstance } from '../../domain/discovery/values.ts';
import type { HaproxyState, ServerCheck } from './haproxy-process.ts';

/** HAProxy has no servers for a TLS service while the CA is missing. */
const NO_SERVER: ServerCheck = { failure: 'the router has no CA to verify its certificate' };

export class CheckTracker {
  /** The last result of each instance, or null for a success. It outlasts a reload, which resets HAProxy's checks. */
  #known: ReadonlyMap<string, UnreachedInstance | null> = new Map();
  /** By service and number, the registered instances of published services that have not passed a check. */
  unreached: Record<string, Record<string, UnreachedInstance>> = {};

  update({ current }: HaproxyState, services: ServiceRoutes): void {
    const [before, known] = [this.#known, new Map<string, UnreachedInstance | null>()];
    const unreached = [...services].flatMap(([service, { scheme, hostPort, hosts }]) => {
      if (scheme === 'tcp' && hostPort === undefined) return [];
      const instances = Object.entries(hosts).flatMap(([number, address]) => {
        const name = serverName(service, number);
        const server = current?.servers.get(name);
        const key = `${name} ${scheme} ${address}`;
        const result = resultOf(server ? server.check : NO_SERVER, before.get(key));
        known.set(key, result);
        return result ? [[number, result] as const] : [];
      });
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
