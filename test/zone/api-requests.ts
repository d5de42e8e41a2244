/** Sends continuous requests to the Kubernetes API, for tests that stop a director. */
import type { LoadTestFailure } from '../../sandbox/load/load.ts';
import type { Requests } from '../request-loss.ts';
import { kubectl, type Machine } from '../system/machines.ts';

export interface ApiRequests extends Requests {
  readonly slowestMs: number;
}

/** Sends one request after the other from a border, until the returned function is called. */
export function startApiRequests(border: Machine): () => Promise<ApiRequests> {
  const began = Date.now();
  let isStopped = false;
  const send = async (): Promise<ApiRequests> => {
    const failures: LoadTestFailure[] = [];
    let sent = 0;
    let slowestMs = 0;
    while (!isStopped) {
      const sentMs = Date.now() - began;
      await kubectl(border, '--request-timeout=8s', 'get', '--raw', '/api/v1/namespaces/default').catch(
        (error: unknown) => failures.push({ error: String(error), sentMs, atMs: Date.now() - began }),
      );
      sent += 1;
      slowestMs = Math.max(slowestMs, Date.now() - began - sentMs);
    }
    return { sent, failed: failures.length, failures, slowestMs };
  };
  const requests = send();
  return () => {
    isStopped = true;
    return requests;
  };
}

/**
 * The failures allowed when a director loses power as the requests start: one request in the first 10 s. Either the API
 * proxy aborts a request that it had sent to that director, or etcd fails it during the leader election.
 */
export const DIRECTOR_OUTAGE = { fromMs: 0, untilMs: 10_000, maxFailures: 1 } as const;
