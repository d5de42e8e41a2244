/** Updates a restored cluster whose backup is older than a key rotation. */
import { MINUTE } from '../../domain/durations.ts';
import type { RestorePlan } from '../../domain/plans/etcd/restore.ts';
import type { Operation } from '../runtime/operation.ts';

/**
 * The backup holds the old CA and old tokens, and a pod may have started with them. The restore does not wait for the
 * restarted workloads, because one that cannot roll must not hold up a recovery.
 */
export async function catchUpWithRotation(
  operation: Operation,
  { zone, rotatedKeys = [] }: RestorePlan,
): Promise<void> {
  const wait = { giveUpMs: 10 * MINUTE, attemptMs: 5 * MINUTE, zone };
  if (rotatedKeys.includes('kubernetes-ca')) {
    await operation.waitFor['pki.published']({}, { ...wait, what: 'every namespace to have the current CA' });
    await operation.waitFor['pki.restartPods'](
      { rotation: operation.id, createdBefore: new Date().toISOString(), wait: false },
      { ...wait, what: 'the restart of pods that may know only an old CA' },
    );
  }
  if (rotatedKeys.includes('service-account'))
    await operation.waitFor['pki.reissueTokens'](
      { rotation: operation.id },
      { ...wait, what: 'the Secrets of service accounts to have new tokens' },
    );
  if (rotatedKeys.includes('kubernetes-ca') || rotatedKeys.includes('front-proxy-ca'))
    await operation.waitFor['pki.resetClientCas'](
      {},
      { ...wait, what: 'aggregated API servers to be told to refuse old CAs' },
    );
}
