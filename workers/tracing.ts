/** Sets up a worker's tracing, if it is enabled. */
import { isTracingEnabled } from '../connections/traced.ts';
import type { WorkerTracing } from './spans.ts';

/** A client can trace an operation whose workers do not, so the sink must exist even then. */
const UNTRACED: WorkerTracing = {
  sinks: { traces: { ended: { fn: () => undefined } } },
  activity: [],
  listeners: [],
  stop: () => Promise.resolve(),
};

export const tracingOfWorker = async (): Promise<WorkerTracing> =>
  isTracingEnabled() ? (await import('./spans.ts')).traceWorker() : UNTRACED;
