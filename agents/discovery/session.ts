import type { Etcd3, Lease } from 'etcd3';
import { setTimeout as sleep } from 'node:timers/promises';

/** A connection to one etcd member. The first failure ends the session, with all its leases and watches. */
export interface EtcdSession {
  readonly client: Etcd3;
  /** Aborted, with the cause as its reason, when the connection, a lease or a watch is lost. */
  readonly signal: AbortSignal;
  /** Ends the session, so that a new one starts. */
  readonly fail: (reason: string, cause?: unknown) => void;
}

export interface EtcdSessionOptions {
  /** Prefix for log messages. */
  readonly name: string;
  readonly open: () => Promise<Etcd3>;
  readonly signal: AbortSignal;
  /** Initial delay between sessions. It doubles after each short session, up to ten times this value. */
  readonly pauseMs?: number;
}

/** Runs sessions one after another until aborted. A failure is logged and starts a new session. */
export async function runEtcdSessions(
  { name, open, signal, pauseMs = 200 }: EtcdSessionOptions,
  run: (session: EtcdSession) => Promise<void>,
): Promise<void> {
  let pause = pauseMs;
  let lastLogged = '';
  while (!signal.aborted) {
    const startedAt = Date.now();
    try {
      await runSession(await open(), signal, run);
    } catch (error) {
      if (signal.aborted) return;
      const message = (error as Error).message;
      // Log an outage once, not on every attempt.
      if (message !== lastLogged) console.error(`${name}: ${message}`);
      lastLogged = message;
    }
    pause = Date.now() - startedAt > 10_000 ? pauseMs : Math.min(pause * 2, pauseMs * 10);
    await sleep(pause, undefined, { signal }).catch(() => {});
  }
}

async function runSession(
  client: Etcd3,
  outer: AbortSignal,
  run: (session: EtcdSession) => Promise<void>,
): Promise<void> {
  const ending = new AbortController();
  const fail = (reason: string, cause?: unknown) => ending.abort(new Error(reason, { cause }));
  const stop = () => ending.abort(new Error('the agent is shutting down'));
  outer.addEventListener('abort', stop, { once: true });
  try {
    await run({ client, signal: ending.signal, fail });
  } finally {
    outer.removeEventListener('abort', stop);
    ending.abort(new Error('the session with the discovery etcd has ended'));
    client.close();
  }
}

/** Calls `onChange` once the watches are established, and after every change under one of the prefixes. */
export async function watchPrefixes(
  { client, fail, signal }: EtcdSession,
  prefixes: readonly string[],
  onChange: () => void,
): Promise<void> {
  await Promise.all(
    prefixes.map(async (prefix) => {
      const watcher = await client.watch().prefix(prefix).create();
      watcher.on('data', onChange);
      watcher.on('disconnected', () => fail(`etcd watch of ${prefix} was disconnected`));
      watcher.on('error', (error) => fail(`etcd watch of ${prefix} failed: ${error.message}`, error));
      signal.addEventListener('abort', () => void watcher.cancel().catch(() => {}), { once: true });
    }),
  );
  onChange();
}

/** Calls `onPut` with each value that is written to one key. */
export async function watchKey(
  { client, fail, signal }: EtcdSession,
  key: string,
  onPut: (value: string) => void,
): Promise<void> {
  const watcher = await client.watch().key(key).create();
  watcher.on('put', ({ value }) => onPut(value.toString()));
  watcher.on('error', (error) => fail(`etcd watch of ${key} failed: ${error.message}`, error));
  signal.addEventListener('abort', () => void watcher.cancel().catch(() => {}), { once: true });
}

/** Grants a lease and keeps it alive. Losing the lease ends the session. */
export async function grantAndKeepAliveEtcdLease(
  { client, fail, signal }: EtcdSession,
  seconds: number,
): Promise<Lease> {
  const lease = client.lease(seconds);
  await lease.grant();
  lease.on('lost', (error) => fail('the etcd lease was lost', error));
  lease.on('keepaliveFailed', () => fail('cannot renew the etcd lease'));
  // The lease is not revoked. Its keys remain for the rest of its TTL, and the next session takes them over.
  signal.addEventListener('abort', () => lease.release(), { once: true });
  return lease;
}
