/**
 * OpenTelemetry tracing for workflows. The caller that starts a workflow sends its parent span in this header, whose
 * name all Temporal SDKs share.
 */
export const TRACE_HEADER = '_tracer-data';

/**
 * The id of a run's span: the last 16 hexadecimal digits of the run id. Any process can derive it, and workflows need
 * no random numbers for it, whose sequence a query could shift.
 */
export const spanOfRun = (runId: string): string => runId.replaceAll('-', '').slice(-16);

/** The sink through which a workflow reports to its Temporal worker. */
export type TraceSinks = {
  readonly traces: {
    /** @param headers the workflow's headers, which carry the parent span */
    ended(headers: Readonly<Record<string, object>>, error?: string): void;
  };
};
