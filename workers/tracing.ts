/** What a worker does for traces, where somebody wants them. */
import { isTraced } from '../connections/traced.ts';
import type { WorkerTracing } from './spans.ts';

/** Whoever starts an operation may trace it where its workers do not: what it tells them is for nobody. */
const UNTRACED: WorkerTracing = {
  sinks: { traces: { ended: { fn: () => undefined } } },
  activity: [],
  listeners: [],
  stop: () => Promise.resolve(),
};

export const tracingOfWorker = async (): Promise<WorkerTracing> =>
  isTraced() ? (await import('./spans.ts')).traceWorker() : UNTRACED;
