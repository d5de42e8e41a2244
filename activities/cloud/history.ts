/** What the history of an operation says of it, for one that cannot say so itself any more. */
import { defaultPayloadConverter, type Payload } from '@temporalio/common';
import type { temporal } from '@temporalio/proto';
import type { OperationInput } from '../../domain/operations/row.ts';
import type { StepView } from '../../domain/explain.ts';
import { reasonSuffix } from '../../domain/people.ts';
import { printable } from '../../domain/printable.ts';

type Event = temporal.api.history.v1.IHistoryEvent;
type Payloads = temporal.api.common.v1.IPayloads | null | undefined;

const first = <T>(payloads: Payloads): T | undefined => {
  const [payload] = payloads?.payloads ?? [];
  return payload && defaultPayloadConverter.fromPayload<T>(payload as Payload);
};

const timeOf = ({ eventTime }: Event): string =>
  new Date(Number(eventTime?.seconds ?? 0) * 1_000).toISOString();

/** What it was started with. */
export const inputIn = (events: readonly Event[]): Partial<OperationInput> =>
  first(events[0]?.workflowExecutionStartedEventAttributes?.input) ?? {};

/** Who terminated it and why. */
export function endIn(events: readonly Event[]): string {
  const terminated = events.at(-1)?.workflowExecutionTerminatedEventAttributes;
  if (!terminated) return 'it took longer than it may';
  return `terminated by ${printable(terminated.identity || 'somebody')}${reasonSuffix(terminated.reason ?? '')}`;
}

/** Its steps as far as they came. One that was asked for and never answered may have taken effect: it is `left`. */
export function stepsIn(events: readonly Event[]): StepView[] {
  const steps = new Map<string, StepView>();
  const scheduled = new Map<string, { readonly step: string; readonly verb: string }>();
  for (const event of events) {
    const asked = event.activityTaskScheduledEventAttributes;
    if (asked) {
      const [, verb = ''] = asked.activityType?.name?.split('.') ?? [];
      const step = first<{ owner?: { step?: string } } | null>(asked.input)?.owner?.step;
      if (step === undefined || !['create', 'delete'].includes(verb)) continue;
      scheduled.set(String(event.eventId), { step, verb });
      if (verb === 'create')
        steps.set(step, { step, summary: step, state: 'left', startedAt: timeOf(event) });
    }
    const answered = event.activityTaskCompletedEventAttributes;
    const about = answered && scheduled.get(String(answered.scheduledEventId));
    const view = about && steps.get(about.step);
    if (!view) continue;
    const made = first<{ id?: string } | null>(answered.result)?.id;
    const state = about.verb === 'create' ? 'done' : 'undone';
    steps.set(about.step, {
      ...view,
      state,
      endedAt: timeOf(event),
      ...(made === undefined ? {} : { made }),
    });
  }
  return [...steps.values()];
}
