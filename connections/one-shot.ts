/** The interface of `workers/one-shot.ts`, which a command without `serve` loads by path. */
import type { TemporalSession } from './session.ts';

export interface OneShotWorkers {
  /** Rejects if a worker fails, and never resolves. */
  readonly failed: Promise<never>;
  stop(): Promise<void>;
}

export interface OneShotOptions {
  /** An attached cluster whose worker also runs. */
  readonly cluster?: string;
  /** Awaited before each attempt of an activity. The attempt fails if this does. */
  readonly beforeActivity?: () => Promise<void>;
  readonly report: (line: string) => void;
}

/** Returns once operations can start. */
export type StartOneShotWorkers = (
  session: TemporalSession,
  options: OneShotOptions,
) => Promise<OneShotWorkers>;
