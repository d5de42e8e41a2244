/**
 * OpenTelemetry tracing for workflows. The caller that starts a workflow sends its parent span in this header, whose
 * name all Temporal SDKs share.
 */
export const TRACE_HEADER = '_tracer-data';

/**
 * Returns the id of a workflow run's span: the last 16 hex digits of the run id. Any process can derive it. A random id
 * would be unsafe, because a query could shift the workflow's sequence of random numbers.
 */
export const spanIdOfRun = (runId: string): string => runId.replaceAll('-', '').slice(-16);

/** The sink through which a workflow reports to its Temporal worker. */
export type TraceSinks = {
  readonly traces: {
    /** @param headers the workflow's headers, which carry the parent span */
    ended(headers: Readonly<Record<string, object>>, error?: string): void;
  };
};
