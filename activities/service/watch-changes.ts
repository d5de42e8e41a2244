/** Hears when something of services changes: their instances, what is announced, what routers say. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Context } from '@temporalio/activity';
import { BORDERS, NODE_ROUTERS, ROUTERS, SERVICES } from '../../domain/discovery/keys.ts';
import { SERVICE_LABEL } from '../../domain/discovery/values.ts';
import { NotYet } from '../../domain/errors.ts';
import { NAMESPACE } from '../../domain/services/kubernetes/objects.ts';
import { openEtcd } from '../cloud/etcd/client.ts';
import { watchList } from '../cloud/kubernetes/client.ts';
import { temporalNow } from '../runtime/clock.ts';
import type { ResourceHandler } from '../runtime/handler-types.ts';
import type { ServicesAccess } from './access.ts';

/** Waits follow one another: the next one hears by the same watch. */
const KEPT_MS = 3_000;
/** Between a watch that was lost and the next. */
const PAUSE_MS = 500;

const INSTANCES = `/api/v1/namespaces/${NAMESPACE}/pods?labelSelector=${SERVICE_LABEL}`;
/** The projector writes below its own prefix with each change that routers read. */
const WATCHED = [SERVICES, '/projector/', BORDERS, ROUTERS, NODE_ROUTERS] as const;

/** What was heard so far. */
export class Changes {
  #count = 0;
  readonly #waiting = new Set<() => void>();

  /** To be given to `after`: what changes since then is not missed. */
  get count(): number {
    return this.#count;
  }

  readonly note = (): void => {
    this.#count += 1;
    for (const wake of this.#waiting) wake();
  };

  /** Returns once more has changed than `count`, or after `ms`. @throws when the signal is aborted */
  async after(count: number, ms: number, signal: AbortSignal): Promise<void> {
    if (this.#count !== count) return;
    const heard = new AbortController();
    const wake = () => heard.abort();
    this.#waiting.add(wake);
    try {
      await sleep(ms, undefined, { signal: AbortSignal.any([signal, heard.signal]) });
    } catch (error) {
      if (signal.aborted) throw error;
    } finally {
      this.#waiting.delete(wake);
    }
  }
}

interface Heard {
  readonly changes: Changes;
  readonly stopping: AbortController;
  users: number;
  end?: NodeJS.Timeout;
}
const heard = new Map<string, Heard>();

/** Listens while `run` is at work, and for a moment longer. */
export async function listening<T>(
  access: ServicesAccess,
  run: (changes: Changes) => Promise<T>,
): Promise<T> {
  const name = JSON.stringify([access.kubernetes, access.discovery]);
  const one = heard.get(name) ?? listen(access);
  heard.set(name, one);
  one.users += 1;
  clearTimeout(one.end);
  try {
    return await run(one.changes);
  } finally {
    one.users -= 1;
    if (one.users === 0)
      one.end = setTimeout(() => {
        heard.delete(name);
        one.stopping.abort();
      }, KEPT_MS);
  }
}

function listen({ kubernetes, discovery }: ServicesAccess): Heard {
  const changes = new Changes();
  const stopping = new AbortController();
  const { signal } = stopping;
  void repeated(signal, () => watchList(kubernetes, INSTANCES, signal, changes.note));
  void repeated(signal, () => watchKeys(discovery, signal, changes.note));
  return { changes, stopping, users: 0 };
}

/** A watch ends now and then. Whoever waits looks by itself, too, so that nobody is told why. */
export async function repeated(signal: AbortSignal, watch: () => Promise<void>): Promise<void> {
  while (!signal.aborted) {
    await watch().catch(() => undefined);
    await sleep(PAUSE_MS, undefined, { signal }).catch(() => undefined);
  }
}

/** Returns when the connection is lost, or nobody listens any more. */
async function watchKeys(
  discovery: ServicesAccess['discovery'],
  signal: AbortSignal,
  onChange: () => void,
): Promise<void> {
  const client = await openEtcd(discovery);
  const watchers = WATCHED.map((prefix) => client.watch().prefix(prefix).watcher());
  try {
    await new Promise<void>((resolve, reject) => {
      // Whoever listened may have gone while members were dialled: that is not told again.
      if (signal.aborted) resolve();
      signal.addEventListener('abort', () => resolve(), { once: true });
      for (const watcher of watchers) {
        watcher.on('connected', onChange);
        watcher.on('data', onChange);
        watcher.on('disconnected', () => resolve());
        watcher.on('error', reject);
      }
    });
  } finally {
    // One that is not cancelled would connect anew for ever, and what has no connection does not say that it was.
    for (const watcher of watchers) watcher.cancel().catch(() => undefined);
    client.close();
  }
}

/** After this long an attempt fails with what it waits for, which people read there, and the next one goes on. */
const ATTEMPT_MS = 5_000;
/** Between two looks, however much changes; as long as a look takes where that is more, so that servers do other work, too. */
const KEEP_LOOKING_PAUSE_MS = 20;
/** So near to the deadline of a wait no other attempt begins: it would end without saying what was missing. */
const LAST_MS = 900;

/**
 * Looks whether something is so until it is: whenever something of services changes, and ever more seldom while nothing
 * does, since not everything is heard of. An attempt of its own for each look takes longer than what is waited for.
 *
 * @param look throws `NotYet` until it is so, with the longest pause before the next; only the words of the last are read
 * @throws {NotYet} the last of these, when the attempt has had its time
 */
export const keepLooking = <T>(access: ServicesAccess, look: (isLast: boolean) => Promise<T>): Promise<T> =>
  listening(access, async (changes) => {
    const { cancellationSignal: signal, info } = Context.current();
    const end = temporalNow() + (access.attemptMs ?? ATTEMPT_MS);
    const last = info.scheduledTimestampMs + info.scheduleToCloseTimeoutMs - LAST_MS;
    for (let quiet = KEEP_LOOKING_PAUSE_MS; ; quiet *= 2) {
      const { count } = changes;
      const began = temporalNow();
      const isLast = began >= Math.min(end, last);
      let longest: number;
      try {
        return await look(isLast);
      } catch (error) {
        if (!(error instanceof NotYet) || temporalNow() >= last + (isLast ? 0 : LAST_MS / 2)) throw error;
        if (isLast) throw new NotYet(error.message, KEEP_LOOKING_PAUSE_MS, error.details);
        longest = error.nextDelayMs;
      }
      const within = (ms: number) => Math.max(0, Math.min(ms, longest, Math.min(end, last) - temporalNow()));
      await sleep(within(Math.max(KEEP_LOOKING_PAUSE_MS, temporalNow() - began)), undefined, { signal });
      await changes.after(count, within(quiet), signal);
      if (changes.count !== count) quiet = KEEP_LOOKING_PAUSE_MS;
    }
  });

/** The same effect, waiting by many looks in one attempt. What it makes it makes only once it has nothing to wait for. */
export const lookingOn = <Plan, Ref>(
  access: ServicesAccess,
  effect: ResourceHandler<Plan, Ref>,
): ResourceHandler<Plan, Ref> => ({
  ...effect,
  create: (...args) => keepLooking(access, () => effect.create(...args)),
  complete: (ref, ...args) => keepLooking(access, async () => (await effect.complete?.(ref, ...args)) ?? ref),
  remove: (...args) => keepLooking(access, () => effect.remove(...args)),
});
