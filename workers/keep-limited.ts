import { setTimeout as sleep } from 'node:timers/promises';
import { reasonOf } from '../domain/failures/failure.ts';
import { writeLog } from './log.ts';

const INTERVAL_MS = 60_000;

/**
 * Enforces the services' storage quota in the discovery etcd, once a minute. It runs on every border, outside any
 * operation, because only borders may revoke etcd permissions.
 *
 * @param limit enforces the quota, and returns the services that are over it
 * @param report updates the metric of those services; `undefined` if metrics are off
 */
export async function runEtcdQuotaEnforcementLoop(
  limit: () => Promise<Readonly<Record<string, string>>>,
  report: ((services: readonly string[]) => void) | undefined,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    try {
      const overfull = await limit();
      report?.(Object.keys(overfull));
    } catch (error) {
      writeLog({ level: 'WARN', message: "cannot enforce the services' etcd quota", error: reasonOf(error) });
    }
    await sleep(INTERVAL_MS, undefined, { signal, ref: false }).catch(() => undefined);
  }
}
