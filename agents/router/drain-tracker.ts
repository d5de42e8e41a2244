import { instanceOfServer } from '../../domain/discovery/haproxy-servers.ts';
import { getsNoTraffic, type HaproxyState, type RouterProcess } from './haproxy-process.ts';
import { NO_SERVICE } from '../../domain/discovery/ingress-servers.ts';

/** A little more than `timeout http-keep-alive`. */
const KEEP_ALIVE_MS = 11_000;

/** The routing state of one HAProxy process. */
interface ProcessState {
  /** The etcd revision of the last routing table that this HAProxy process used. */
  until: number;
  /** The servers in maintenance or on standby, each with the last revision at which it still received traffic. */
  readonly out: Map<string, number>;
  /** When a reload was first seen to have replaced the process. */
  replacedAt?: number;
}

/** Tracks which revisions of the routing table HAProxy still uses, in old processes or connections to old servers. */
export class DrainTracker {
  readonly #known = new Map<string, ProcessState>();
  /** The etcd revision of the newest routing table that HAProxy has loaded. */
  revision = 0;
  /** The etcd revision of the oldest routing table that an open connection still uses. */
  drained = 0;
  isDraining = false;
  /** By service, the instances that are no longer routed, but have a connection or may still get one. */
  draining: Record<string, number[]> = {};

  /** Records HAProxy's current state. @param revision the revision of the current process's routing table */
  update({ current, former }: HaproxyState, revision: number): void {
    if (current === undefined) return;
    const routes = this.#stateOf(current.pid);
    for (const [name, server] of current.servers) {
      if (!getsNoTraffic(server)) routes.out.delete(name);
      else if (!routes.out.has(name)) routes.out.set(name, this.revision);
    }
    routes.until = revision;
    this.revision = revision;
    const processes = [current, ...former];
    this.drained = Math.min(
      ...processes.flatMap(({ pid, servers }) => {
        const { until, out } = this.#stateOf(pid);
        const open = [...out].filter(([name]) => servers.get(name)?.connections !== 0);
        return [until, ...open.map(([, last]) => last)];
      }),
    );
    this.draining = this.#drainingInstances(current, former);
    this.isDraining = this.drained < revision || Object.keys(this.draining).length > 0;
    for (const pid of this.#known.keys())
      if (!processes.some((one) => one.pid === pid)) this.#known.delete(pid);
  }

  #drainingInstances(current: RouterProcess, former: readonly RouterProcess[]): Record<string, number[]> {
    const reachable = [current, ...former].flatMap((process) => {
      const mayConnect = process !== current && this.#mayGetRequests(process);
      return [...process.servers].flatMap(([name, server]) =>
        server.connections > 0 || (mayConnect && !getsNoTraffic(server)) ? name : [],
      );
    });
    const unrouted = [...new Set(reachable)].filter((name) => {
      const server = current.servers.get(name);
      return server === undefined || getsNoTraffic(server);
    });
    const byService = Map.groupBy(
      unrouted.map(instanceOfServer).filter(({ service }) => service !== NO_SERVICE),
      ({ service }) => service,
    );
    return Object.fromEntries(
      [...byService].map(([service, all]) => [service, all.map(({ number }) => number)]),
    );
  }

  /**
   * A replaced process serves one more request on each idle connection, from its outdated servers. The streams of an HTTP/2
   * client can hide idle connections in the count, so the count is trusted only after the keep-alive timeout.
   */
  #mayGetRequests({ pid, clients, servers }: RouterProcess): boolean {
    const replacedAt = (this.#stateOf(pid).replacedAt ??= performance.now());
    const busy = [...servers.values()].reduce((sum, { connections }) => sum + connections, 0);
    return clients > busy || performance.now() - replacedAt < KEEP_ALIVE_MS;
  }

  /** Returns an HAProxy process's routing state. Its revision counts as 0 if it predates this run of the agent. */
  #stateOf(pid: string): ProcessState {
    return this.#known.getOrInsertComputed(pid, () => ({ until: 0, out: new Map<string, number>() }));
  }
}
