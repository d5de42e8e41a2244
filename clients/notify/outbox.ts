/**
 * The outbox: detected events and their pending deliveries. It is one document in the zone store, so that a restart
 * neither repeats nor loses notifications.
 */
import { z } from 'zod';
import { isStartedByZoneWatch } from '../../domain/operations/definition.ts';
import { MINUTE, DAY } from '../../domain/durations.ts';
import type { Notification } from './notification.ts';
import { DELIVERY_TIMEOUT_MS } from './send.ts';
import type { NotificationReceiver } from './settings.ts';
import { ownProperty } from '../../domain/input/parse.ts';
import { timeOfDayMs, wallClock } from '../../domain/local-time.ts';

export const OUTBOX_KEY = 'notifications/outbox.json';

/**
 * The longest expected delay before an ended operation appears in Temporal's workflow list. An event that recurs within
 * this time is not reported again.
 */
export const EVENT_DEDUPLICATION_WINDOW_MS = 5 * MINUTE;
const MAX_BACKOFF_MS = 10 * MINUTE;
/** How often to try delivering a notification. With backoff, the attempts span about a day. */
export const MAX_DELIVERY_ATTEMPTS = 150;

const outboxEntrySchema = z.object({
  notification: z.custom<Notification>((one) => typeof one === 'object' && one !== null),
  /** Pending deliveries, keyed by receiver name, each with the time of its next attempt. */
  to: z.record(z.string(), z.object({ attempts: z.number(), next: z.number() })),
});
export const outboxSchema = z.object({
  format: z.literal(1).optional(),
  /** When notifications were first enabled. Operations that ended earlier are ignored. */
  began: z.string(),
  lookedAt: z.string(),
  events: z.record(z.string(), outboxEntrySchema),
});
export type Outbox = z.output<typeof outboxSchema>;

/** One notification for one receiver. */
export interface PendingDelivery {
  readonly key: string;
  readonly receiver: NotificationReceiver;
  readonly notification: Notification;
  readonly attempts: number;
}

/** Removes events that are over, except those about the end of an operation that still have pending deliveries. */
export function pruneOutbox(
  { events }: Outbox,
  activeKeys: ReadonlySet<string>,
  receivers: readonly NotificationReceiver[],
  now: number,
): void {
  for (const [key, { notification, to }] of Object.entries(events)) {
    for (const name of Object.keys(to)) if (!receivers.some((one) => one.name === name)) delete to[name];
    const { event, at } = notification;
    const isUndelivered = ['done', 'failed', 'repaired'].includes(event) && Object.keys(to).length > 0;
    if (!activeKeys.has(key) && !isUndelivered && Date.parse(at) < now - EVENT_DEDUPLICATION_WINDOW_MS)
      delete events[key];
  }
}

/** Adds an event, with a pending delivery for each receiver that subscribes to it. */
export function addToOutbox(
  { events }: Outbox,
  key: string,
  notification: Notification,
  receivers: readonly NotificationReceiver[],
) {
  const wanted = receivers.filter((one) => subscribesTo(one, notification));
  events[key] = {
    notification,
    to: Object.fromEntries(wanted.map(({ name }) => [name, { attempts: 0, next: 0 }])),
  };
}

/**
 * Returns the deliveries that are due and counts them as attempted, so that other notifiers skip them until their next
 * retry time.
 */
export function claimDueDeliveries(
  { events }: Outbox,
  receivers: readonly NotificationReceiver[],
  now: number,
): PendingDelivery[] {
  const awake = receivers.filter((one) => !isQuiet(one, now));
  return Object.entries(events).flatMap(([key, { notification, to }]) =>
    awake.flatMap((receiver): PendingDelivery[] => {
      const tried = ownProperty(to, receiver.name);
      if (tried === undefined || tried.next > now) return [];
      const attempts = tried.attempts + 1;
      const backoffMs = Math.min(1.5 * DELIVERY_TIMEOUT_MS * 2 ** tried.attempts, MAX_BACKOFF_MS);
      to[receiver.name] = { attempts, next: now + backoffMs };
      return [{ key, receiver, notification, attempts }];
    }),
  );
}

/** Whether a receiver's filters match a notification. Successful scheduled operations are routine and never match. */
export function subscribesTo(
  { events, zones, clusters, types }: NotificationReceiver,
  { event, zone, operation, about }: Notification,
): boolean {
  // An automatic restore loses writes, so receivers of failures learn about it even if it succeeds.
  const isLoss =
    event === 'done' && operation?.type === 'EtcdRestore' && isStartedByZoneWatch(operation.actor ?? '');
  if (event === 'test' || !(events.includes(event) || (isLoss && events.includes('failed')))) return false;
  if (event === 'done' && operation?.actor?.startsWith('schedule:') === true) return false;
  const names = [...(zones ?? []), ...(clusters ?? [])];
  const isOfAllZones = about === 'backups' && zone === undefined;
  const type = about === 'backups' ? 'EtcdBackupRestore' : operation?.type;
  return (
    (names.length === 0 || isOfAllZones || names.includes(zone ?? '')) &&
    (types?.includes(type ?? '') ?? true)
  );
}

function isQuiet({ quietHours }: NotificationReceiver, now: number): boolean {
  if (quietHours === undefined) return false;
  const from = timeOfDayMs(quietHours.from);
  const to = timeOfDayMs(quietHours.to);
  const time = wallClock(quietHours.timeZone)(now) % DAY;
  return from < to ? from <= time && time < to : from <= time || time < to;
}
