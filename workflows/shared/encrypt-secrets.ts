/**
 * Turns on the encryption of Secrets in an existing zone, as part of UpdateZone. No step is undone. After a failure
 * the zone serves as before, and the next update continues.
 *
 * 1. Create the key, and record in the manifest that encryption has started.
 * 2. UpdateZone replaces each director with one that can read encrypted Secrets.
 * 3. Tell all directors to write them too, and wait until each does.
 * 4. Rewrite the stored Secrets, and remove their old revisions from the database of every etcd member.
 */
import { ApplicationFailure } from '@temporalio/workflow';
import type { RewrittenSecrets } from '../../activities/etcd/secret-mutations.ts';
import { MINUTE } from '../../domain/durations.ts';
import type { SecretsEncryptionPlan } from '../../domain/plans/zone/encrypt-secrets.ts';
import { defragmentEtcd } from './defragment.ts';
import { createManifestEditor } from './zone-manifest.ts';
import type { Operation } from '../runtime/operation.ts';
import { applyPlan } from '../runtime/steps.ts';

interface ZoneInStore {
  readonly bucket: string;
  readonly zone: string;
}

/** Step 1. It runs before the new spec is recorded, so that no zone has the setting without the key. */
export async function startEncryptingSecrets(
  operation: Operation,
  place: ZoneInStore,
  { key }: SecretsEncryptionPlan,
): Promise<void> {
  const manifest = createManifestEditor(operation, place, key);
  await manifest.hold();
  await applyPlan(operation, key, { ledger: manifest });
  await operation.passCommitPoint('the zone has its key for Secrets', async () => {
    await manifest.written();
    await manifest.recordSecretsEncryption('started');
  });
}

/** Steps 3 and 4, which a restore and a key rotation also run. The operation must hold the manifest. */
export async function finishEncryptingSecrets(operation: Operation, place: ZoneInStore): Promise<void> {
  const { bucket, zone } = place;
  const directors = await operation.passCommitPoint('the directors encrypt new Secrets', () =>
    operation.mutate['secrets.switch']({ bucket, zone }, 'telling the directors to encrypt Secrets'),
  );
  const key = directors[0]?.key;
  for (const { machine, address } of directors)
    await operation.waitFor['secrets.probe'](
      { address, key },
      { what: `the API server of ${machine} to encrypt Secrets`, giveUpMs: 10 * MINUTE, zone },
    );
  await encryptStoredSecrets(operation, zone, key);
  await createManifestEditor(operation, place).recordSecretsEncryption('finished');
}

/** The first pass rewrites, the second verifies, and the third allows for a write that was in flight. */
const MAX_PASSES = 3;

/** Step 4, after which a snapshot contains no unencrypted Secret. Every API server must write encrypted Secrets. */
async function encryptStoredSecrets(
  operation: Operation,
  zone: string,
  key: string | undefined,
): Promise<void> {
  const summary = 'encrypting the stored Secrets';
  await operation.asStep(
    'secrets',
    async () => {
      for (let pass = 0; pass < MAX_PASSES; pass++)
        if ((await rewriteSecrets(operation, zone, key)) === 0) return;
      throw ApplicationFailure.nonRetryable(
        `Cannot encrypt the Secrets of zone "${zone}": unencrypted ones keep appearing in etcd`,
        'GateFailed',
      );
    },
    summary,
  );
  await defragmentEtcd(operation, zone, 'kubernetes', { force: true, compact: true });
}

/** Rewrites every Secret that is unencrypted or has another key than `key`, and returns how many there were. */
async function rewriteSecrets(operation: Operation, zone: string, key: string | undefined): Promise<number> {
  let total = 0;
  let from: string | undefined = '';
  while (from !== undefined) {
    const { rewritten, next }: RewrittenSecrets = await operation.waitFor['secrets.rewrite'](
      { from, key },
      { what: 'the stored Secrets to be encrypted', attemptMs: 5 * MINUTE, giveUpMs: 15 * MINUTE, zone },
    );
    total += rewritten;
    from = next;
  }
  return total;
}
