/** Sets up a worker's tracing, if it is enabled. */
import { isTracingEnabled } from '../connections/traced.ts';
import type { WorkerTracing } from './spans.ts';

/** No-op tracing. The sink must exist even with tracing off, because a client can still send a trace context. */
const UNTRACED: WorkerTracing = {
  sinks: { traces: { ended: { fn: () => undefined } } },
  activity: [],
  listeners: [],
  stop: () => Promise.resolve(),
};

export const createWorkerTracing = async (): Promise<WorkerTracing> =>
  isTracingEnabled() ? (await import('./spans.ts')).traceWorker() : UNTRACED;
