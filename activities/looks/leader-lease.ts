import type { V1Lease } from '@kubernetes/client-node';
import { setTimeout as sleep } from 'node:timers/promises';

/** Leaders renew theirs every 2 s and lose it after 15 s. */
const FRESH_MS = 30_000;
/** A leader renews its lease every two seconds. */
const RENEWED_MS = 2_500;

const renewedAt = (lease: V1Lease | undefined): number => new Date(lease?.spec?.renewTime ?? 0).getTime();
/** A leader that steps down writes the time and no name. */
const holderOf = (lease: V1Lease | undefined): string | undefined => lease?.spec?.holderIdentity || undefined;

/**
 * Who holds a lease and is alive; `undefined` where nobody is. Its time is that of another machine: where it is far from ours, a
 * renewal is waited for, which may be a successor's.
 */
export async function leaderOf(read: () => Promise<V1Lease | undefined>): Promise<string | undefined> {
  const lease = await read();
  if (renewedAt(lease) === 0) return undefined;
  if (Math.abs(Date.now() - renewedAt(lease)) < FRESH_MS) return holderOf(lease);
  await sleep(RENEWED_MS);
  const later = await read();
  return renewedAt(later) > renewedAt(lease) ? holderOf(later) : undefined;
}
