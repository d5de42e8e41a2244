/** The inputs and results in a recorded history. */
import { readFileSync } from 'node:fs';

export interface RecordedRun {
  /** Input of the workflow. */
  readonly input: unknown;
  /** Inputs of all completed calls of an activity, in order. */
  readonly inputsOf: <T>(activity: string) => T[];
  /** Input of its first call, which need not have completed: a lock request is cancelled once answered. @throws {Error} if there is none */
  readonly inputOf: <T>(activity: string) => T;
  readonly resultOf: <T>(activity: string) => T;
}

interface Payloads {
  readonly payloads?: readonly { readonly data?: string }[];
}

interface HistoryEvent {
  readonly eventId: string;
  readonly workflowExecutionStartedEventAttributes?: { readonly input: Payloads };
  readonly activityTaskScheduledEventAttributes?: {
    readonly activityType: { readonly name: string };
    readonly input: Payloads;
  };
  readonly activityTaskCompletedEventAttributes?: {
    readonly scheduledEventId: string;
    readonly result: Payloads;
  };
}

function decode(value: Payloads | undefined): unknown {
  const data = value?.payloads?.[0]?.data;
  return data ? JSON.parse(Buffer.from(data, 'base64').toString()) : undefined;
}

export function readRecordedRun(path: string): RecordedRun {
  const { events } = JSON.parse(readFileSync(path, 'utf8')) as { readonly events: readonly HistoryEvent[] };
  const scheduled = new Map(
    events.map((event) => [event.eventId, event.activityTaskScheduledEventAttributes]),
  );
  const calls = events.flatMap(({ activityTaskCompletedEventAttributes: completed }) => {
    const call = completed && scheduled.get(completed.scheduledEventId);
    return call
      ? [{ name: call.activityType.name, input: decode(call.input), result: decode(completed.result) }]
      : [];
  });
  const allCalls = [...scheduled.values()].flatMap((call) =>
    call ? [{ name: call.activityType.name, input: decode(call.input) }] : [],
  );
  const first = <Call extends { name: string }>(among: readonly Call[], activity: string): Call => {
    const call = among.find(({ name }) => name === activity);
    if (call === undefined) throw new Error(`Cannot find a call of "${activity}" in "${path}"`);
    return call;
  };
  return {
    input: decode(events[0]?.workflowExecutionStartedEventAttributes?.input),
    inputsOf: <T>(activity: string) =>
      calls.filter(({ name }) => name === activity).map(({ input }) => input as T),
    inputOf: <T>(activity: string) => first(allCalls, activity).input as T,
    resultOf: <T>(activity: string) => first(calls, activity).result as T,
  };
}
