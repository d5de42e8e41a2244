/** The interface of `workers/one-shot.ts`, which a one-shot command loads by path. */
import type { TemporalSession } from './session.ts';

export interface OneShotWorkers {
  /** Rejects if a worker fails, and never resolves. */
  readonly failed: Promise<never>;
  stop(): Promise<void>;
}

/** Returns once operations on the cluster can start. */
export type StartOneShotWorkers = (session: TemporalSession, cluster: string) => Promise<OneShotWorkers>;
