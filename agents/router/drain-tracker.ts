import type { HaproxyState } from './haproxy-process.ts';

/** The routing state of one HAProxy process. */
interface ProcessState {
  /** The last revision that the process routed by. */
  until: number;
  /** The servers in maintenance, each with the last revision at which it still received traffic. */
  readonly out: Map<string, number>;
}

/** Tracks the revisions that HAProxy still serves, through old processes and open connections to removed servers. */
export class DrainTracker {
  readonly #known = new Map<string, ProcessState>();
  /** The highest revision that is loaded. */
  revision = 0;
  /** The oldest revision still in use. No connection uses routing from before it. */
  drained = 0;
  isDraining = false;

  /** @param revision the revision that the current process routes by */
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

  /** A process that an earlier run of the agent loaded has an unknown revision, and counts as 0. */
  #stateOf(pid: string): ProcessState {
    const known = this.#known.get(pid) ?? { until: 0, out: new Map<string, number>() };
    this.#known.set(pid, known);
    return known;
  }
}
