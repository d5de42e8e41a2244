/**
 * Hands the trace that an operation was started in to its activities and to its next run, and tells the worker when the run
 * has ended. It awaits nothing and draws nothing, so commands come in the same order with a trace and without: the
 * interceptors that Temporal has for OpenTelemetry do both.
 */
import {
  ContinueAsNew,
  proxySinks,
  TemporalFailure,
  type Headers,
  type WorkflowInterceptorsFactory,
} from '@temporalio/workflow';
import { TRACE_HEADER, type TraceSinks } from '../../domain/tracing.ts';

interface Sent {
  readonly headers: Headers;
}

export const interceptors: WorkflowInterceptorsFactory = () => {
  let trace: Headers = {};
  const handOn = <I extends Sent, R>(input: I, next: (input: I) => R): R =>
    next({ ...input, headers: { ...input.headers, ...trace } });
  return {
    inbound: [
      {
        execute: (input, next) => {
          const sent = input.headers[TRACE_HEADER];
          if (sent === undefined) return next(input);
          trace = { [TRACE_HEADER]: sent };
          const result = next(input);
          tellEnd(result, trace);
          return result;
        },
      },
    ],
    outbound: [{ scheduleActivity: handOn, continueAsNew: handOn }],
  };
};

function tellEnd(result: Promise<unknown>, trace: Headers): void {
  const { traces } = proxySinks<TraceSinks>();
  result.then(
    () => traces.ended(trace),
    (error: unknown) => {
      if (error instanceof ContinueAsNew) traces.ended(trace);
      // After a bug the run goes on with the next attempt of its task.
      else if (error instanceof TemporalFailure) traces.ended(trace, error.message);
    },
  );
}
