/** What a one-shot command asks of `workers/one-shot.ts`, which it loads by path. */
import type { TemporalSession } from './session.ts';

export interface OneShotWorkers {
  /** Rejects if a worker fails, and never resolves. */
  readonly failed: Promise<never>;
  stop(): Promise<void>;
}

/** Returns once operations on the cluster can start. */
export type StartOneShotWorkers = (session: TemporalSession, cluster: string) => Promise<OneShotWorkers>;
