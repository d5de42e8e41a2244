/** Hears when something of services changes: their instances, what is announced, what routers say. */
import { setTimeout as sleep } from 'node:timers/promises';
import { BORDERS, NODE_ROUTERS, ROUTERS, SERVICES } from '../../domain/discovery/keys.ts';
import { SERVICE_LABEL } from '../../domain/discovery/values.ts';
import { NAMESPACE } from '../../domain/services/objects.ts';
import { openEtcd } from '../cloud/etcd.ts';
import { watchList } from '../cloud/kubernetes.ts';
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
