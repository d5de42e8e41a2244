import type { HaproxyState } from './haproxy-process.ts';

/** The routing state of one HAProxy process. */
interface ProcessState {
  /** The etcd revision of the last routing table that this HAProxy process used. */
  until: number;
  /** The servers in maintenance, each with the last revision at which it still received traffic. */
  readonly out: Map<string, number>;
}

/** Tracks which revisions of the routing table HAProxy still uses, in old processes or connections to old servers. */
export class DrainTracker {
  readonly #known = new Map<string, ProcessState>();
  /** The etcd revision of the newest routing table that HAProxy has loaded. */
  revision = 0;
  /** The etcd revision of the oldest routing table that an open connection still uses. */
  drained = 0;
  isDraining = false;

  /** Records HAProxy's current state. @param revision the revision of the current process's routing table */
  update({ current, former }: HaproxyState, revision: number): void {
    if (current === undefined) return;
    const routes = this.#stateOf(current.pid);
    for (const [name, { isOut }] of current.servers) {
      if (!isOut) routes.out.delete(name);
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
    this.isDraining = this.drained < revision;
    for (const pid of this.#known.keys())
      if (!processes.some((one) => one.pid === pid)) this.#known.delete(pid);
  }

  /** Returns an HAProxy process's routing state. Its revision counts as 0 if it predates this run of the agent. */
  #stateOf(pid: string): ProcessState {
    const known = this.#known.get(pid) ?? { until: 0, out: new Map<string, number>() };
    this.#known.set(pid, known);
    return known;
  }
}
