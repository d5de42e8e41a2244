/** Watches service pods, registrations and router reports, so that waits can check again as soon as they change. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Context } from '@temporalio/activity';
import {
  BORDERS_PREFIX,
  NODE_ROUTER_REPORTS_PREFIX,
  ROUTER_REPORTS_PREFIX,
  SERVICES_PREFIX,
} from '../../domain/discovery/keys.ts';
import { SERVICE_LABEL } from '../../domain/discovery/values.ts';
import { NotYet } from '../../domain/errors.ts';
import { SERVICES_NAMESPACE } from '../../domain/services/kubernetes/objects.ts';
import { connectToRespondingEtcdVoters } from '../cloud/etcd/client.ts';
import { watchKubernetesCollection } from '../cloud/kubernetes/client.ts';
import { temporalNow } from '../runtime/clock.ts';
import type { ResourceHandler } from '../runtime/handler-types.ts';
import type { ServicesAccess } from './access.ts';
import {
  currentPodsResourceVersion,
  InstancePodWatch,
  type InstancePod,
  type PodSelection,
} from './instance-pods.ts';

/** How long an unused watch on pods and discovery keys stays open, so that the next activity can reuse it. */
const IDLE_MS = 3_000;
/** Pause before reconnecting a lost watch. */
const RECONNECT_MS = 500;

const INSTANCES = `/api/v1/namespaces/${SERVICES_NAMESPACE}/pods?labelSelector=${SERVICE_LABEL}`;
/** The discovery etcd prefixes to watch. A key under `/projector/` changes whenever the routers' data does. */
const WATCHED = [
  SERVICES_PREFIX,
  '/projector/',
  BORDERS_PREFIX,
  ROUTER_REPORTS_PREFIX,
  NODE_ROUTER_REPORTS_PREFIX,
] as const;

/** Counts change events and wakes up waiters. */
export class ChangeCounter {
  #count = 0;
  readonly #waiting = new Set<() => void>();

  /** The number of changes so far. Read it before a check and pass it to `after`, so that no change is missed. */
  get count(): number {
    return this.#count;
  }

  readonly note = (): void => {
    this.#count += 1;
    for (const wake of this.#waiting) wake();
  };

  /** Waits until the count differs from `count`, for at most `ms`. Throws if the signal is aborted. */
  async after(count: number, ms: number, signal: AbortSignal): Promise<void> {
    if (this.#count !== count) return;
    const watches = new AbortController();
    const wake = () => watches.abort();
    this.#waiting.add(wake);
    try {
      await sleep(ms, undefined, { signal: AbortSignal.any([signal, watches.signal]) });
    } catch (error) {
      if (signal.aborted) throw error;
    } finally {
      this.#waiting.delete(wake);
    }
  }
}

interface SharedWatch {
  readonly changes: ChangeCounter;
  readonly stopping: AbortController;
  users: number;
  end?: NodeJS.Timeout;
}
const watches = new Map<string, SharedWatch>();

type Watched = 'discovery' | 'discovery and pods';

/** Runs `run` with a shared watch, which stays open briefly afterwards. */
async function withChangeEvents<T>(
  access: ServicesAccess,
  watched: Watched,
  run: (changes: ChangeCounter) => Promise<T>,
): Promise<T> {
  const name = JSON.stringify([access.kubernetes, access.discovery, watched]);
  const one = watches.getOrInsertComputed(name, () => listen(access, watched));
  one.users += 1;
  clearTimeout(one.end);
  try {
    return await run(one.changes);
  } finally {
    one.users -= 1;
    if (one.users === 0)
      one.end = setTimeout(() => {
        watches.delete(name);
        one.stopping.abort();
      }, IDLE_MS);
  }
}

function listen({ kubernetes, discovery }: ServicesAccess, watched: Watched): SharedWatch {
  const changes = new ChangeCounter();
  const stopping = new AbortController();
  const { signal } = stopping;
  if (watched === 'discovery and pods')
    void restartWatchUntilAborted(signal, async () => {
      // Without a resource version, the watch would begin by sending every service pod of the zone.
      const from = await currentPodsResourceVersion({ access: kubernetes, signal });
      await watchKubernetesCollection(
        kubernetes,
        `${INSTANCES}&resourceVersion=${from}`,
        signal,
        changes.note,
      );
    });
  void restartWatchUntilAborted(signal, () => watchKeys(discovery, signal, changes.note));
  return { changes, stopping, users: 0 };
}

/** Restarts a watch whenever it ends. Errors are ignored, because waiters also poll. */
export async function restartWatchUntilAborted(
  signal: AbortSignal,
  watch: () => Promise<void>,
): Promise<void> {
  while (!signal.aborted) {
    await watch().catch(() => undefined);
    await sleep(RECONNECT_MS, undefined, { signal }).catch(() => undefined);
  }
}

/** Watches the discovery keys until the connection is lost or the signal is aborted. */
async function watchKeys(
  discovery: ServicesAccess['discovery'],
  signal: AbortSignal,
  onChange: () => void,
): Promise<void> {
  const client = await connectToRespondingEtcdVoters(discovery);
  const watchers = WATCHED.map((prefix) => client.watch().prefix(prefix).watcher());
  try {
    await new Promise<void>((resolve, reject) => {
      // The signal may have been aborted while connecting, in which case the event does not fire again.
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
    // An uncancelled watcher reconnects forever. Do not await: without a connection, `cancel` never resolves.
    for (const watcher of watchers) watcher.cancel().catch(() => undefined);
    client.close();
  }
}

/** How long one activity attempt polls. It then fails, which shows users what it waits for, and the next continues. */
const ATTEMPT_MS = 5_000;
/** Minimum pause between checks. After a slower check the pause is as long as the check, to limit server load. */
const MIN_PAUSE_MS = 20;
/** No new attempt starts this close to the activity's deadline, because it would time out without a wait reason. */
const DEADLINE_MARGIN_MS = 900;

/**
 * Repeats `check` within one attempt until it succeeds, which is much faster than one attempt per check. It runs on
 * every change event and also polls with exponential backoff, because not every change produces an event.
 *
 * @param check throws `NotYet`, with the maximum pause, until it succeeds. Only the last call's message is shown.
 * @throws {NotYet} from the last check, when the attempt's time is up
 */
export const retryCheckOnServiceChanges = <T>(
  access: ServicesAccess,
  check: (isLast: boolean) => Promise<T>,
): Promise<T> =>
  withChangeEvents(access, 'discovery and pods', (changes) => retryCheck(access, changes, check));

/** Like {@link retryCheckOnServiceChanges}, for a check that waits only for registrations and routers. */
export const retryCheckOnRoutingChanges = <T>(access: ServicesAccess, check: () => Promise<T>): Promise<T> =>
  withChangeEvents(access, 'discovery', (changes) => retryCheck(access, changes, check));

/** For a check that reads only the API server. Each registration in the zone would otherwise cause another round of reads. */
export const pollCheck = <T>(access: ServicesAccess, check: () => Promise<T>): Promise<T> =>
  retryCheck(access, new ChangeCounter(), check);

/** Like {@link retryCheckOnServiceChanges}, for a check of the selected pods. They are listed once and then watched. */
export async function retryCheckOnPodChanges<T>(
  access: ServicesAccess,
  selection: PodSelection,
  check: (pods: readonly InstancePod[], isLast: boolean) => T | Promise<T>,
): Promise<T> {
  const changes = new ChangeCounter();
  const done = new AbortController();
  const signal = AbortSignal.any([Context.current().cancellationSignal, done.signal]);
  const watch = new InstancePodWatch({ access: access.kubernetes, signal }, selection, changes.note);
  try {
    return await retryCheck(access, changes, async (isLast) => check(await watch.read(), isLast));
  } finally {
    done.abort();
  }
}

async function retryCheck<T>(
  access: ServicesAccess,
  changes: ChangeCounter,
  check: (isLast: boolean) => Promise<T>,
): Promise<T> {
  const { cancellationSignal: signal, info } = Context.current();
  const end = temporalNow() + (access.attemptMs ?? ATTEMPT_MS);
  const last = info.scheduledTimestampMs + info.scheduleToCloseTimeoutMs - DEADLINE_MARGIN_MS;
  for (let backoffMs = MIN_PAUSE_MS; ; backoffMs *= 2) {
    const { count } = changes;
    const began = temporalNow();
    const isLast = began >= Math.min(end, last);
    let longest: number;
    try {
      return await check(isLast);
    } catch (error) {
      if (!(error instanceof NotYet) || temporalNow() >= last + (isLast ? 0 : DEADLINE_MARGIN_MS / 2))
        throw error;
      if (isLast) throw new NotYet(error.message, MIN_PAUSE_MS, error.details);
      longest = error.nextDelayMs;
    }
    const within = (ms: number) => Math.max(0, Math.min(ms, longest, Math.min(end, last) - temporalNow()));
    await sleep(within(Math.max(MIN_PAUSE_MS, temporalNow() - began)), undefined, { signal });
    await changes.after(count, within(backoffMs), signal);
    if (changes.count !== count) backoffMs = MIN_PAUSE_MS;
  }
}

/** Wraps a handler so that `create` and `remove` wait within an attempt. They must be safe to repeat after throwing `NotYet`. */
export const withRetryOnServiceChanges = <Plan, Ref>(
  access: ServicesAccess,
  handler: ResourceHandler<Plan, Ref>,
): ResourceHandler<Plan, Ref> => ({
  ...handler,
  create: (...args) => retryCheckOnRoutingChanges(access, () => handler.create(...args)),
  remove: (...args) => retryCheckOnServiceChanges(access, () => handler.remove(...args)),
});
