import type { V1Lease } from '@kubernetes/client-node';
import { setTimeout as sleep } from 'node:timers/promises';

/** Leaders renew theirs every 2 s and lose it after 15 s. */
const FRESH_MS = 30_000;
/** A leader renews its lease every two seconds. */
const RENEWED_MS = 2_500;

const renewedAt = (lease: V1Lease | undefined): number => new Date(lease?.spec?.renewTime ?? 0).getTime();

/** Whether a lease has a leader that is alive. Its time is that of another machine: where it is far from ours, a renewal is waited for. */
export async function isHeld(
  lease: V1Lease | undefined,
  again: () => Promise<V1Lease | undefined>,
): Promise<boolean> {
  if (renewedAt(lease) === 0) return false;
  if (Math.abs(Date.now() - renewedAt(lease)) < FRESH_MS) return true;
  await sleep(RENEWED_MS);
  return renewedAt(await again()) > renewedAt(lease);
}
