import { once } from 'node:events';

/** Resolves on SIGTERM or SIGINT. Used by long-running commands. */
export async function waitForShutdownSignal(): Promise<void> {
  const listeners = new AbortController();
  const { signal } = listeners;
  try {
    await Promise.race([once(process, 'SIGTERM', { signal }), once(process, 'SIGINT', { signal })]);
  } finally {
    listeners.abort();
  }
}
