/** Polls an environment's operations and task queues, and sends a notification for each new event. */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { areCredentialsBad, type AwsClients } from '../../connections/aws.ts';
import { temporalUiLink } from '../../connections/contexts.ts';
import type { TemporalSession } from '../../connections/session.ts';
import { readTextWithEtag, writeTextIfUnchanged } from '../../connections/zone-store.ts';
import { truncate } from '../../domain/text/truncate.ts';
import { HOUR, MINUTE } from '../../domain/durations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import { listOperations } from '../../planning/runs/operations.ts';
import { waitForOperationEnd } from '../../planning/runs/outcome.ts';
import { checkTaskQueues } from '../runs/queues.ts';
import { explainedEvent } from './cause.ts';
import {
  autoscalingEvents,
  operationEvents,
  queueEvent,
  zoneWatchEvents,
  type DetectedEvent,
} from './events.ts';
import { MAX_TEXT_LENGTH, type Notification } from './notification.ts';
import {
  pruneOutbox,
  EVENT_DEDUPLICATION_WINDOW_MS,
  MAX_DELIVERY_ATTEMPTS,
  addToOutbox,
  OUTBOX_KEY,
  outboxSchema,
  claimDueDeliveries,
  type PendingDelivery,
  type Outbox,
} from './outbox.ts';
import { sendNotification } from './send.ts';
import type { NotificationReceiver } from './settings.ts';
import { listMonitoredClusters } from '../zones/monitored.ts';
import { BackupMonitor } from '../schedules/backup-monitor.ts';
import { isTemporalUnavailable } from '../../connections/temporal-unavailable.ts';
import { listZoneWatchStatuses } from '../../planning/zones/watch.ts';
import { listAutoscalingStatuses } from '../../planning/zones/autoscaling.ts';
import { listZoneManifests } from '../../planning/zones/zone-manifests.ts';
import { readAgeNotes } from '../../planning/zones/age.ts';

const POLL_MS = 5_000;
/** A shorter failure of the zone store or Temporal is not reported. */
const OUTAGE_MS = MINUTE;
/** Limit for listing operations. It is higher than any environment is expected to reach. */
const MAX_OPERATIONS = 10_000;

export interface NotifierOptions {
  readonly session: TemporalSession;
  readonly aws: Pick<AwsClients, 's3' | 'ec2'>;
  readonly receivers: readonly NotificationReceiver[];
  readonly log: (line: string) => void;
}

export class Notifier {
  readonly #options: NotifierOptions;
  #queues: readonly DetectedEvent[] = [];
  readonly #warnedAt = new Map<string, number>();
  #queuesAt = -Infinity;
  #backups: readonly DetectedEvent[] = [];
  #watches: readonly DetectedEvent[] = [];
  #outdated: { readonly at: number; readonly events: readonly DetectedEvent[] } | undefined;
  #failingSince: number | undefined;
  readonly #monitor: BackupMonitor;

  constructor(options: NotifierOptions) {
    this.#options = options;
    this.#monitor = new BackupMonitor(options.session.context);
  }

  /** Polls until `signal` is aborted, and returns after the current poll has finished. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.pollOrReport();
      await sleep(POLL_MS, undefined, { signal }).catch(() => undefined);
    }
  }

  /** Polls once. Reports bad credentials immediately, and other failures after `OUTAGE_MS`. Never rejects. */
  async pollOrReport(now: number = Date.now()): Promise<void> {
    try {
      await this.poll(now);
      this.#failingSince = undefined;
    } catch (error) {
      this.#options.log(`cannot poll for operation events: ${reasonOf(error)}`);
      this.#failingSince ??= now;
      if (areCredentialsBad(error) || now - this.#failingSince >= OUTAGE_MS)
        await this.#reportOutage(error, now);
    }
  }

  /** Reports at most once an hour. It bypasses the outbox, because the outbox is in the zone store, which may be down. */
  async #reportOutage(error: unknown, now: number): Promise<void> {
    const what = areCredentialsBad(error)
      ? 'The AWS credentials do not work'
      : isTemporalUnavailable(error)
        ? 'Temporal does not answer'
        : `The bucket "${this.#outboxLocation.bucket}" cannot be used`;
    const text = `${what}, so backups and repairs may have stopped: ${reasonOf(error)}`;
    const notification = await this.#notificationOf(
      { key: '', event: 'failed', text },
      new Date(now).toISOString(),
    );
    for (const receiver of this.#options.receivers) {
      if (!receiver.events.includes('failed') || now - (this.#warnedAt.get(receiver.name) ?? 0) < HOUR)
        continue;
      if (await this.#deliver({ key: '', receiver, notification, attempts: 1 }))
        this.#warnedAt.set(receiver.name, now);
    }
  }

  /** Polls once: records new events in the outbox and sends the deliveries that are due. */
  async poll(now = Date.now()): Promise<void> {
    const { aws, receivers } = this.#options;
    const stored = await this.#read();
    const at = new Date(now).toISOString();
    const outbox = stored?.outbox ?? { began: at, lookedAt: at, events: {} };
    const before = JSON.stringify(outbox.events);
    const currentEvents = await this.#detectEvents(outbox, now);
    pruneOutbox(outbox, new Set(currentEvents.map(({ key }) => key)), receivers, now);
    const fresh = currentEvents.filter(({ key }) => outbox.events[key] === undefined);
    for (const one of fresh) addToOutbox(outbox, one.key, await this.#notificationOf(one, at), receivers);
    const deliveries = claimDueDeliveries(outbox, receivers, now);
    if (stored !== undefined && JSON.stringify(outbox.events) === before) return;
    const text = JSON.stringify({ format: 1, ...outbox, lookedAt: at });
    // If another notifier wrote the outbox first, that process sends the notifications.
    if (!(await writeTextIfUnchanged(aws, this.#outboxLocation, text, stored?.etag))) return;
    const settled = await Promise.all(
      deliveries.map(async (one) => ((await this.#deliver(one)) ? [one] : [])),
    );
    await this.#markDelivered(settled.flat());
  }

  async #detectEvents({ began, lookedAt }: Outbox, now: number): Promise<DetectedEvent[]> {
    const since = new Date(Date.parse(lookedAt) - EVENT_DEDUPLICATION_WINDOW_MS);
    const operations = await listOperations(this.#options.session.client, { since, limit: MAX_OPERATIONS });
    if (now - this.#queuesAt >= MINUTE) {
      this.#queuesAt = now;
      this.#queues = await this.#unserved().catch((error: unknown) => {
        this.#options.log(`cannot check the task queues: ${reasonOf(error)}`);
        return this.#queues;
      });
      this.#backups = await this.#backupEvents(now);
      this.#watches = await this.#watchEvents(now);
    }
    return [
      ...operations.flatMap((one) => operationEvents(one, began)),
      ...this.#queues,
      ...this.#backups,
      ...this.#watches,
      ...(await this.#outdatedEvents(now)),
    ];
  }

  async #watchEvents(now: number): Promise<DetectedEvent[]> {
    const { client } = this.#options.session;
    const [pools, zones] = await Promise.all([
      listAutoscalingStatuses(client),
      listZoneWatchStatuses(client),
    ]);
    return [
      ...pools.flatMap(autoscalingEvents),
      ...[...zones].flatMap(([zone, status]) => zoneWatchEvents(zone, status, now)),
    ];
  }

  /** Checks once an hour. Each finding is sent once, because its event lasts until the zone is updated. */
  async #outdatedEvents(now: number): Promise<readonly DetectedEvent[]> {
    const { aws, receivers } = this.#options;
    if (!receivers.some(({ events }) => events.includes('outdated'))) return [];
    if (this.#outdated && now - this.#outdated.at < HOUR) return this.#outdated.events;
    const events: DetectedEvent[] = [];
    for (const { zone, state, spec, imageId } of await listZoneManifests(
      aws,
      this.#outboxLocation.bucket,
      () => {},
    ))
      for (const note of state === 'active' ? await readAgeNotes(aws, { spec, imageId }, now) : [])
        events.push({ key: `outdated ${zone} ${note}`, event: 'outdated', zone, text: `${zone}: ${note}` });
    this.#outdated = { at: now, events };
    return events;
  }

  async #unserved(): Promise<DetectedEvent[]> {
    const { session, aws } = this.#options;
    const clusters = await listMonitoredClusters(aws, session.context.store.bucket, ({ message }) =>
      this.#options.log(message),
    );
    const zones = clusters.map(({ zone }) => zone);
    return (await checkTaskQueues(session.client, zones)).flatMap((one) => queueEvent(one) ?? []);
  }

  /** Overdue backups, and open problems. */
  async #backupEvents(now: number): Promise<DetectedEvent[]> {
    const common = { event: 'failed', about: 'backups' } as const;
    await this.#monitor.refresh(this.#options.aws, now);
    return [
      ...this.#monitor.overdue(now).map((one) => ({ ...common, ...one, key: `overdue ${one.zone ?? ''}` })),
      ...this.#monitor.stopped(now).map((one) => ({ ...common, ...one, key: `stopped ${one.zone ?? ''}` })),
      ...this.#monitor
        .problems(now)
        .map(({ zone, kind, backup = zone, text }) => ({ ...common, zone, text, key: `${kind} ${backup}` })),
    ];
  }

  async #notificationOf({ key: _key, ...detected }: DetectedEvent, at: string): Promise<Notification> {
    const { client, context } = this.#options.session;
    const { event, operation } = detected;
    const { text, details } = await explainedEvent(client, detected, this.#options.log);
    const link = operation && temporalUiLink(context, operation);
    const error =
      event === 'failed' && operation
        ? (await waitForOperationEnd(client, operation.id, operation.runId)).failure
        : undefined;
    return {
      id: randomUUID(),
      at,
      environment: context.environment.name,
      ...detected,
      text: truncate(error === undefined ? text : `${text}: ${error.message}`, MAX_TEXT_LENGTH),
      ...(details === undefined ? {} : { details }),
      ...(link === undefined ? {} : { link }),
      ...(error === undefined ? {} : { error }),
    };
  }

  /** Sends one notification. Returns true if no retry is needed: it succeeded, or this was the last attempt. */
  async #deliver({ receiver, notification, attempts }: PendingDelivery): Promise<boolean> {
    const { log } = this.#options;
    try {
      await sendNotification(receiver, notification);
      log(`notified "${receiver.name}": ${notification.text}`);
      return true;
    } catch (error) {
      const isLast = attempts >= MAX_DELIVERY_ATTEMPTS;
      const then = isLast ? 'giving up' : 'will retry';
      log(`cannot notify "${receiver.name}": ${reasonOf(error)}; ${then}: ${notification.text}`);
      return isLast;
    }
  }

  async #markDelivered(deliveries: readonly PendingDelivery[]): Promise<void> {
    while (deliveries.length > 0) {
      const stored = await this.#read();
      if (stored === undefined) return;
      for (const { key, receiver } of deliveries) delete stored.outbox.events[key]?.to[receiver.name];
      if (
        await writeTextIfUnchanged(
          this.#options.aws,
          this.#outboxLocation,
          JSON.stringify(stored.outbox),
          stored.etag,
        )
      )
        return;
    }
  }

  async #read(): Promise<{ readonly outbox: Outbox; readonly etag: string } | undefined> {
    const { bucket, key } = this.#outboxLocation;
    const stored = await readTextWithEtag(this.#options.aws, bucket, key);
    return (
      stored && {
        outbox: parseStoredJsonText(outboxSchema, stored.text, `"${bucket}/${key}"`),
        etag: stored.etag,
      }
    );
  }

  get #outboxLocation() {
    return { bucket: this.#options.session.context.store.bucket, key: OUTBOX_KEY };
  }
}
