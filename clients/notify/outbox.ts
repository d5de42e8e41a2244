/**
 * What was noticed and who has yet to hear of it: one document in the zone store, so that a restart neither repeats nor loses
 * anything.
 */
import { z } from 'zod';
import { MINUTE } from '../../domain/durations.ts';
import type { Notification } from './notification.ts';
import { PATIENCE_MS } from './send.ts';
import type { Receiver } from './settings.ts';
import { ownValue } from '../../domain/own-value.ts';

export const OUTBOX = 'notifications/outbox.json';

/** Temporal may list an ending so much later than it happened; and what comes back within that time is no news. */
export const LATE_MS = 5 * MINUTE;
const LONGEST_REST_MS = 10 * MINUTE;
/** About a day. */
export const MOST_ATTEMPTS = 150;

const noticed = z.object({
  notification: z.custom<Notification>((one) => typeof one === 'object' && one !== null),
  /** By receiver: those who have not said yet that they have it, and when they are tried again. */
  to: z.record(z.string(), z.object({ attempts: z.number(), next: z.number() })),
});
export const outboxSchema = z.object({
  format: z.literal(1).optional(),
  /** When notifications began: what had ended before is no news. */
  began: z.string(),
  lookedAt: z.string(),
  events: z.record(z.string(), noticed),
});
export type Outbox = z.output<typeof outboxSchema>;

/** One notification for one receiver. */
export interface Letter {
  readonly key: string;
  readonly receiver: Receiver;
  readonly notification: Notification;
  readonly attempts: number;
}

/** Forgets what is over, but for endings that somebody has yet to hear of. */
export function forget(
  { events }: Outbox,
  lasting: ReadonlySet<string>,
  receivers: readonly Receiver[],
  now: number,
): void {
  for (const [key, { notification, to }] of Object.entries(events)) {
    for (const name of Object.keys(to)) if (!receivers.some((one) => one.name === name)) delete to[name];
    const { event, at } = notification;
    const isOwed = (event === 'done' || event === 'failed') && Object.keys(to).length > 0;
    if (!lasting.has(key) && !isOwed && Date.parse(at) < now - LATE_MS) delete events[key];
  }
}

/** Notes what is new for those who want to hear it. */
export function note(
  { events }: Outbox,
  key: string,
  notification: Notification,
  receivers: readonly Receiver[],
) {
  const wanted = receivers.filter((one) => wants(one, notification));
  events[key] = {
    notification,
    to: Object.fromEntries(wanted.map(({ name }) => [name, { attempts: 0, next: 0 }])),
  };
}

/**
 * What is to be sent now. It counts as tried from here on: whoever reads the outbox meanwhile leaves it alone until it could
 * be tried again.
 */
export function take({ events }: Outbox, receivers: readonly Receiver[], now: number): Letter[] {
  const awake = receivers.filter((one) => !isQuiet(one, now));
  return Object.entries(events).flatMap(([key, { notification, to }]) =>
    awake.flatMap((receiver): Letter[] => {
      const tried = ownValue(to, receiver.name);
      if (tried === undefined || tried.next > now) return [];
      const attempts = tried.attempts + 1;
      const rest = Math.min(1.5 * PATIENCE_MS * 2 ** tried.attempts, LONGEST_REST_MS);
      to[receiver.name] = { attempts, next: now + rest };
      return [{ key, receiver, notification, attempts }];
    }),
  );
}

/** Of what a schedule started nobody wants to hear each hour that it went well. */
function wants({ events, zones, types }: Receiver, { event, zone = '', operation }: Notification): boolean {
  if (event === 'test' || !events.includes(event)) return false;
  if (event === 'done' && operation?.actor?.startsWith('schedule:') === true) return false;
  return (zones?.includes(zone) ?? true) && (types?.includes(operation?.type ?? '') ?? true);
}

function isQuiet({ quietHours }: Receiver, now: number): boolean {
  if (quietHours === undefined) return false;
  const { from, to, timeZone } = quietHours;
  const clock = new Intl.DateTimeFormat('en-GB', {
    timeZone,
    hour: '2-digit',
    minute: '2-digit',
    hourCycle: 'h23',
  });
  const time = clock.format(now);
  return from < to ? from <= time && time < to : from <= time || time < to;
}
