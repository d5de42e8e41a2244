/** Derives the events to notify from the current state of operations, watches and task queues. */
import { unplacedPodsText, type AutoscalingStatus } from '../../domain/autoscaling/watch.ts';
import { PREEMPTION_REASON } from '../../domain/lock/urgency.ts';
import { isStartedByZoneWatch } from '../../domain/operations/definition.ts';
import { watchAlerts } from '../../domain/zone/automation/watch-alerts.ts';
import type { ZoneWatchStatus } from '../../domain/zone/automation/watch.ts';
import type { OperationSummary } from '../../planning/runs/operations.ts';
import type { QueueStatus } from '../runs/queues.ts';
import type { Notification, NotificationEvent } from './notification.ts';

/** An event derived from Temporal's current state. The outbox tracks whether it has been reported. */
export interface DetectedEvent extends Pick<
  Notification,
  'text' | 'about' | 'zone' | 'question' | 'operation' | 'queue'
> {
  /** Identifies the event for as long as it lasts. */
  readonly key: string;
  readonly event: NotificationEvent;
}

/** The states that are reported as failures. Aborted and cancelled operations are not: a user ended them. */
const FAILED: readonly string[] = ['failed', 'terminated', 'timed out'];

/**
 * Derives an operation's current events.
 *
 * @param began when notifications were first enabled; operations that ended earlier are ignored
 */
export function operationEvents(operation: OperationSummary, began: string): DetectedEvent[] {
  const { failure, ...summary } = operation;
  const one = operationEvent(summary, began);
  if (one === undefined || !isRepair(operation)) return one ? [one] : [];
  // A repair is tried again every few minutes. Each kind of failure is reported once an hour.
  if (one.event === 'failed' && failure !== undefined) {
    const kind = failure.replaceAll(/[\w-]*\d[\w-]*/g, '#');
    return [{ ...one, key: `${operation.id} failed ${operation.endedAt?.slice(0, 13)} ${kind}` }];
  }
  if (one.event !== 'done') return [one];
  const text = `${operation.zone}: ${operation.id} has repaired a machine (${operation.reason})`;
  return [one, { ...one, key: `${one.key} repaired`, event: 'repaired', text }];
}

/** The pool watch has the same actor, but its scale-downs are routine. */
const isRepair = ({ id, type, actor = '' }: OperationSummary): boolean =>
  isStartedByZoneWatch(actor) &&
  ['NodeReplace', 'NodeRemove', 'NodeJoin'].includes(type) &&
  !/^(scale-|spot-join-)/.test(id);

function operationEvent(
  { said: reported, ...operation }: Omit<OperationSummary, 'failure'>,
  began: string,
): DetectedEvent | undefined {
  const { operation: id, zone, state, endedAt } = operation;
  const name = zone === undefined ? operation.type : `${operation.type} of ${zone}`;
  const detected = (key: string, event: NotificationEvent, what: string): DetectedEvent => ({
    key: `${id} ${key}`,
    event,
    text: `${name} ${what}`,
    operation,
    ...(zone === undefined ? {} : { zone }),
  });
  if (endedAt !== undefined) {
    if (endedAt < began) return undefined;
    const why =
      isStartedByZoneWatch(operation.actor ?? '') && operation.reason ? ` (${operation.reason})` : '';
    if (state === 'done') return detected('ended', 'done', `is done${why}`);
    const wasPreempted = reported?.decisions.some(({ reason }) => reason === PREEMPTION_REASON);
    return FAILED.includes(state) || wasPreempted
      ? detected('ended', 'failed', `has ended: ${state}${why}`)
      : undefined;
  }
  const { question } = reported ?? {};
  if (question) {
    return { ...detected(`asked ${question.askedAt}`, 'question', `asks: ${question.text}`), question };
  }
  // Use the operation's own status: the state in Temporal's list may still reflect a question that was just answered.
  if (reported?.state !== 'blocked') return undefined;
  return detected('blocked', 'blocked', `is stuck: ${reported.headline}`);
}

/** Pods that get no node, and a watch that cannot see its zone. A failed join is reported as an operation. */
export const autoscalingEvents = ({ zone, unplaced, error }: AutoscalingStatus): DetectedEvent[] =>
  [
    ...unplaced
      .filter(({ cause }) => cause !== 'join-failed')
      .map((one) => [one.workload, unplacedPodsText(one)]),
    ...(error === undefined ? [] : [['error', error]]),
  ].map(([key, text]) => ({
    key: `autoscaling ${zone} ${key}`,
    event: 'blocked',
    zone,
    text: `Autoscaling of ${zone}: ${text}`,
  }));

export const zoneWatchEvents = (zone: string, status: ZoneWatchStatus, now: number): DetectedEvent[] =>
  watchAlerts(status, now).map(({ key, event, text }) => ({
    key: `watch ${zone} ${key}`,
    event,
    zone,
    text: `${zone}: ${text}`,
  }));

export function queueEvent({ polled, zone, ...queue }: QueueStatus): DetectedEvent | undefined {
  if (polled) return undefined;
  const name = [
    `"${queue.queue}"`,
    ...(queue.version === undefined ? [] : [`(version ${queue.version})`]),
  ].join(' ');
  return {
    key: `no worker ${name}`,
    event: 'no-worker',
    queue,
    text: `No Temporal worker is polling task queue ${name}`,
    ...(zone === undefined ? {} : { zone }),
  };
}
