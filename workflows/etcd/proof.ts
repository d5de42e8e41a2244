import { MINUTE } from '../../domain/durations.ts';
import { ApplicationFailure } from '@temporalio/workflow';
import { backupFolder, type BackupOrigin, type ProofRecord } from '../../domain/etcd/backup.ts';
import { failedChecksText } from '../../domain/etcd/proof.ts';
import { manifestKey } from '../../domain/zone/state/manifest.ts';
import type { Operation } from '../runtime/operation.ts';

export interface ZoneBackup {
  readonly bucket: string;
  readonly zone: string;
  readonly backup: string;
}

/** Reads the zone's identity from its manifest. Throws `Conflict` unless the zone is active. */
export async function requireActiveZone(
  operation: Operation,
  bucket: string,
  zone: string,
): Promise<BackupOrigin> {
  const name = { bucket, key: manifestKey(zone) };
  const found = await operation.read['manifest.summary'](name, 'reading the manifest');
  if (found.state === 'active') {
    return { zone, domain: found.domain, zoneCreatedAt: found.createdAt };
  }
  throw ApplicationFailure.nonRetryable(
    `Cannot back up zone "${zone}": it is ${found.state}, expected it to be active`,
    'Conflict',
  );
}

/**
 * Proves a backup: restores it into a scratch etcd on the zone's border and compares the contents.
 *
 * @param limitMs overall timeout
 * @returns the proof; "partly proven" means that nothing differs but some checks could not be made
 * @throws {ApplicationFailure} `GateFailed`, listing the differences
 */
export async function verifyBackupByRestoring(
  operation: Operation,
  { bucket, zone, backup }: ZoneBackup,
  limitMs: number,
): Promise<ProofRecord> {
  const folder = backupFolder(zone, backup);
  const input = { bucket, folder, backup, operation: operation.id };
  const proof = await operation.waitFor['etcd.prove'](input, {
    what: 'the backup to be restored into a scratch etcd and verified',
    giveUpMs: limitMs,
    attemptMs: limitMs,
    progressMs: Math.min(limitMs / 2, 15 * MINUTE),
    zone,
  });
  await operation.mutate['backup.proven'](
    { bucket, folder, proof },
    'recording the result of proving the backup',
  );
  // A border that runs release 0.1.0 reports "proven" even if it skipped some checks.
  if (proof.verdict === 'proven' && proof.checks.some(({ outcome }) => outcome === 'not compared'))
    return { ...proof, verdict: 'partly proven' };
  if (proof.verdict !== 'not proven') return proof;
  throw ApplicationFailure.nonRetryable(
    `Backup "${backup}" is not proven: ${failedChecksText(proof.checks) || 'none of the checks of the restored data could run'}`,
    'GateFailed',
    { checks: proof.checks },
  );
}
