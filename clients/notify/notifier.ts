/** Looks at an environment again and again, and tells what is new. */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { AwsClients } from '../../connections/aws.ts';
import { uiLink } from '../../connections/contexts.ts';
import type { Session } from '../../connections/session.ts';
import { readSeen, writeOver } from '../../connections/zone-store.ts';
import { cut } from '../../domain/text/truncate.ts';
import { MINUTE } from '../../domain/durations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { readStored } from '../../domain/store/formats.ts';
import { listOperations, type OperationSummary } from '../operations/operations.ts';
import { endOf } from '../operations/outcome.ts';
import { lookAtQueues, type QueueSeen } from '../operations/queues.ts';
import { listManifests } from '../zones/manifests.ts';
import type { Event, Notification } from './notification.ts';
import {
  forget,
  LATE_MS,
  MOST_ATTEMPTS,
  note,
  OUTBOX,
  outboxSchema,
  take,
  type Letter,
  type Outbox,
} from './outbox.ts';
import { send } from './send.ts';
import type { Receiver } from './settings.ts';

const EVERY_MS = 5_000;
/** No environment has more at once. */
const MOST = 10_000;
/** A sentence is read on a telephone. */
const TEXT = 500;

export interface NotifierOptions {
  readonly session: Session;
  readonly aws: Pick<AwsClients, 's3'>;
  readonly receivers: readonly Receiver[];
  readonly log: (line: string) => void;
}

export class Notifier {
  readonly #options: NotifierOptions;
  #queues: readonly Happening[] = [];
  #queuesAt = -Infinity;

  constructor(options: NotifierOptions) {
    this.#options = options;
  }

  /** Returns once it is told to end and nothing is under way. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.look().catch((error: unknown) => this.#options.log(`cannot look: ${reasonOf(error)}`));
      await sleep(EVERY_MS, undefined, { signal }).catch(() => undefined);
    }
  }

  /** One look: notes what is new, and tells whoever is due. */
  async look(now = Date.now()): Promise<void> {
    const { aws, receivers } = this.#options;
    const seen = await this.#read();
    const at = new Date(now).toISOString();
    const outbox = seen?.outbox ?? { began: at, lookedAt: at, events: {} };
    const before = JSON.stringify(outbox.events);
    const happenings = await this.#happenings(outbox, now);
    forget(outbox, new Set(happenings.map(({ key }) => key)), receivers, now);
    const fresh = happenings.filter(({ key }) => outbox.events[key] === undefined);
    for (const one of fresh) note(outbox, one.key, await this.#notificationOf(one, at), receivers);
    const letters = take(outbox, receivers, now);
    if (seen !== undefined && JSON.stringify(outbox.events) === before) return;
    const text = JSON.stringify({ format: 1, ...outbox, lookedAt: at });
    // Where another process was quicker, it tells what there is to tell.
    if (!(await writeOver(aws, this.#place, text, seen?.etag))) return;
    const settled = await Promise.all(letters.map(async (one) => ((await this.#tell(one)) ? [one] : [])));
    await this.#settle(settled.flat());
  }

  async #happenings({ began, lookedAt }: Outbox, now: number): Promise<Happening[]> {
    const since = new Date(Date.parse(lookedAt) - LATE_MS);
    const operations = await listOperations(this.#options.session.client, { since, limit: MOST });
    if (now - this.#queuesAt >= MINUTE) {
      this.#queuesAt = now;
      this.#queues = await this.#unserved().catch((error: unknown) => {
        this.#options.log(`cannot look at queues: ${reasonOf(error)}`);
        return this.#queues;
      });
    }
    return [...operations.flatMap((one) => ofOperation(one, began) ?? []), ...this.#queues];
  }

  async #unserved(): Promise<Happening[]> {
    const { session, aws } = this.#options;
    const manifests = await listManifests(aws, session.context.store.bucket, ({ message }) =>
      this.#options.log(message),
    );
    const zones = manifests.filter(({ state }) => state === 'active').map(({ zone }) => zone);
    return (await lookAtQueues(session.client, zones)).flatMap((one) => ofQueue(one) ?? []);
  }

  async #notificationOf({ key: _key, ...happening }: Happening, at: string): Promise<Notification> {
    const { client, context } = this.#options.session;
    const { event, operation, text } = happening;
    const link = operation && uiLink(context, operation);
    const error =
      event === 'failed' && operation
        ? (await endOf(client, operation.id, operation.runId)).failure
        : undefined;
    return {
      id: randomUUID(),
      at,
      environment: context.environment.name,
      ...happening,
      text: cut(error === undefined ? text : `${text}: ${error.message}`, TEXT),
      ...(link === undefined ? {} : { link }),
      ...(error === undefined ? {} : { error }),
    };
  }

  /** @returns true when nobody need try it again */
  async #tell({ receiver, notification, attempts }: Letter): Promise<boolean> {
    const { log } = this.#options;
    try {
      await send(receiver, notification);
      log(`told "${receiver.name}": ${notification.text}`);
      return true;
    } catch (error) {
      const isLast = attempts >= MOST_ATTEMPTS;
      const then = isLast ? 'given up' : 'will be tried again';
      log(`cannot tell "${receiver.name}": ${reasonOf(error)}; ${then}: ${notification.text}`);
      return isLast;
    }
  }

  async #settle(letters: readonly Letter[]): Promise<void> {
    while (letters.length > 0) {
      const seen = await this.#read();
      if (seen === undefined) return;
      for (const { key, receiver } of letters) delete seen.outbox.events[key]?.to[receiver.name];
      if (await writeOver(this.#options.aws, this.#place, JSON.stringify(seen.outbox), seen.etag)) return;
    }
  }

  async #read(): Promise<{ readonly outbox: Outbox; readonly etag: string } | undefined> {
    const { bucket, key } = this.#place;
    const seen = await readSeen(this.#options.aws, bucket, key);
    return seen && { outbox: readStored(outboxSchema, seen.text, `"${bucket}/${key}"`), etag: seen.etag };
  }

  get #place() {
    return { bucket: this.#options.session.context.store.bucket, key: OUTBOX };
  }
}

// What there is to tell, derived from what Temporal lists: nothing here remembers anything.

export interface Happening extends Pick<Notification, 'text' | 'zone' | 'question' | 'operation' | 'queue'> {
  /** Tells it from all others, as long as it lasts. */
  readonly key: string;
  readonly event: Event;
}

/** Who aborts or cancels one knows it. */
const FAILED: readonly string[] = ['failed', 'terminated', 'timed out'];

/**
 * What is to be told of an operation.
 *
 * @param began when notifications did: what had ended before is no news
 */
function ofOperation({ said, ...operation }: OperationSummary, began: string): Happening | undefined {
  const { operation: id, zone, state, endedAt } = operation;
  const name = zone === undefined ? operation.type : `${operation.type} of ${zone}`;
  const happening = (key: string, event: Event, what: string): Happening => ({
    key: `${id} ${key}`,
    event,
    text: `${name} ${what}`,
    operation,
    ...(zone === undefined ? {} : { zone }),
  });
  if (endedAt !== undefined) {
    if (endedAt < began) return undefined;
    if (state === 'done') return happening('ended', 'done', 'is done');
    return FAILED.includes(state) ? happening('ended', 'failed', `has ended: ${state}`) : undefined;
  }
  const { question } = said ?? {};
  if (question) {
    return { ...happening(`asked ${question.askedAt}`, 'question', `asks: ${question.text}`), question };
  }
  // Its own words: the state that Temporal lists may still be that of a question which was answered just now.
  if (said?.state !== 'blocked') return undefined;
  return happening('blocked', 'blocked', `is stuck: ${said.headline}`);
}

function ofQueue({ polled, zone, ...queue }: QueueSeen): Happening | undefined {
  if (polled) return undefined;
  const name = [
    `"${queue.queue}"`,
    ...(queue.version === undefined ? [] : [`(version ${queue.version})`]),
  ].join(' ');
  return {
    key: `no worker ${name}`,
    event: 'no-worker',
    queue,
    text: `No worker takes up what comes to ${name}`,
    ...(zone === undefined ? {} : { zone }),
  };
}
