/**
 * Propagates an operation's trace context to its activities and its next run, and tells the worker when the run ends.
 * Unlike Temporal's OpenTelemetry interceptors, it awaits nothing and draws no random numbers, so the order of commands is
 * the same with and without tracing.
 */
import {
  ContinueAsNew,
  proxySinks,
  TemporalFailure,
  type Headers,
  type WorkflowInterceptorsFactory,
} from '@temporalio/workflow';
import { TRACE_HEADER, type TraceSinks } from '../../domain/tracing.ts';

interface WithHeaders {
  readonly headers: Headers;
}

export const interceptors: WorkflowInterceptorsFactory = () => {
  let trace: Headers = {};
  const propagate = <I extends WithHeaders, R>(input: I, next: (input: I) => R): R =>
    next({ ...input, headers: { ...input.headers, ...trace } });
  return {
    inbound: [
      {
        execute: (input, next) => {
          const sent = input.headers[TRACE_HEADER];
          if (sent === undefined) return next(input);
          trace = { [TRACE_HEADER]: sent };
          const result = next(input);
          reportEnd(result, trace);
          return result;
        },
      },
    ],
    outbound: [{ scheduleActivity: propagate, continueAsNew: propagate }],
  };
};

function reportEnd(result: Promise<unknown>, trace: Headers): void {
  const { traces } = proxySinks<TraceSinks>();
  result.then(
    () => traces.ended(trace),
    (error: unknown) => {
      if (error instanceof ContinueAsNew) traces.ended(trace);
      // Any other error is a bug that only fails the workflow task, so the run has not ended.
      else if (error instanceof TemporalFailure) traces.ended(trace, error.message);
    },
  );
}
