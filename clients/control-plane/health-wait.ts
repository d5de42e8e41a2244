/** Waits for the control plane's machine to become healthy, for as long as it makes progress. */
import { setTimeout as sleep } from 'node:timers/promises';
import { ClientError } from '../../connections/errors.ts';
import type { ControlPlaneStatus } from '../../domain/control-plane/results.ts';
import { MINUTE } from '../../domain/durations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { UPGRADE_REFUSAL } from '../../domain/release.ts';

export interface WatchedMachine {
  readStatus(): Promise<ControlPlaneStatus>;
  readLog(): Promise<readonly string[]>;
  progress(line: string): void;
}

const POLL_MS = 3_000;
/** For each step of the start. A volume from a snapshot fetches each block at its first read, so all steps can be slow. */
const GIVE_UP_MS = 10 * MINUTE;
const MAX_RESTARTS = 3;
const LOG_LINES_IN_ERROR = 25;

/** The problems that every start passes through. Other problems can have ever new texts, so they show no progress. */
const START_STEP = /^(the instance is pending|the machine has not reported yet|\S+ is starting)$/;
/** Captures the name of the process of `serve` that has written a line of the machine's log. */
const PROCESS_LINE = /^\S+ \[serve\] \[([\w-]+)\] /;

/** Each event of the start extends the deadline only once, so problems that alternate cannot extend it for ever. */
class StartDeadline {
  readonly #events = new Set<string>();
  #steps: readonly string[] = [];
  #at = performance.now() + GIVE_UP_MS;

  get hasPassed(): boolean {
    return performance.now() >= this.#at;
  }

  observe(problems: readonly string[], log: readonly string[]): void {
    const steps = problems.filter((problem) => START_STEP.test(problem));
    const known = this.#events.size;
    for (const step of steps) this.#events.add(`began: ${step}`);
    for (const step of this.#steps) if (!steps.includes(step)) this.#events.add(`ended: ${step}`);
    for (const name of log.flatMap((line) => PROCESS_LINE.exec(line)?.[1] ?? []))
      this.#events.add(`logged: ${name}`);
    this.#steps = steps;
    if (this.#events.size > known) this.#at = performance.now() + GIVE_UP_MS;
  }
}

/** @throws {ClientError} if the upgrade rule refuses its release, the instance ends, its servers keep exiting, or it makes no progress for ten minutes */
export async function waitForHealth(
  machine: WatchedMachine,
  pollMs: number = POLL_MS,
): Promise<ControlPlaneStatus> {
  const deadline = new StartDeadline();
  for (let shown = ''; ; await sleep(pollMs)) {
    const status = await machine.readStatus().catch((error: unknown) => {
      // A failed request to AWS says nothing about the new release.
      if (deadline.hasPassed) throw error;
      machine.progress(`waiting: ${reasonOf(error)}`);
    });
    if (status === undefined) continue;
    if (status.healthy) return status;
    const problems = status.problems.join('; ');
    if (problems.startsWith(UPGRADE_REFUSAL)) throw new ClientError('refused', problems);
    if (problems !== shown) machine.progress(`waiting: ${problems}`);
    shown = problems;
    // Until `serve` is ready, only the log tells which of its processes have started.
    const log = status.problems.includes('serve is starting') ? await machine.readLog().catch(() => []) : [];
    deadline.observe(status.problems, log);
    const hasEnded = ['stopped', 'terminated'].includes(status.instanceState);
    if (!hasEnded && status.restarts < MAX_RESTARTS && !deadline.hasPassed) continue;
    for (const line of (await machine.readLog()).slice(-LOG_LINES_IN_ERROR)) machine.progress(line);
    throw new ClientError('failed', `The control plane is not healthy: ${problems}`);
  }
}
