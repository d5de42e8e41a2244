import { MINUTE } from '../../domain/durations.ts';
import { ApplicationFailure } from '@temporalio/workflow';
import {
  backupFolder,
  type BackupOrigin,
  type ProofRecord,
  type SnapshotRecord,
} from '../../domain/etcd/backup.ts';
import { failedChecksText } from '../../domain/etcd/proof.ts';
import type { BackupApiServerSettings } from '../../domain/backups/recovery-set.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import type { Operation } from '../runtime/operation.ts';
import { deliverBackupKey, whileDeliveringKey } from './backup-key.ts';

export interface ZoneBackup {
  readonly bucket: string;
  readonly zone: string;
  readonly backup: string;
  /** The backup's snapshot record, if the caller has it. Default: it is read from the zone store. */
  readonly snapshot?: SnapshotRecord;
}

/** The zone or attached cluster to back up. */
export type BackupSource = BackupOrigin & { readonly attached?: true };

/** Throws `Conflict` unless the zone is active, or the cluster is attached. */
export async function requireBackupSource(
  operation: Operation,
  { bucket, zone }: Pick<ZoneBackup, 'bucket' | 'zone'>,
  attached: true | undefined,
): Promise<BackupSource> {
  if (!attached) return requireActiveZone(operation, bucket, zone);
  return {
    ...(await operation.read['backup.attachedOrigin']({ bucket, zone }, "reading the cluster's record")),
    attached,
  };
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
 * Proves a backup: restores it into a temporary etcd on the zone's border and compares the contents. If the backup has a
 * canary Secret, the border also reads that through an API server, with the key from the recovery set.
 *
 * @param limitMs overall timeout
 * @returns the proof; "partly proven" means that nothing differs but some checks could not be made
 * @throws {ApplicationFailure} `GateFailed`, listing the differences
 */
export async function verifyBackupByRestoring(
  operation: Operation,
  target: ZoneBackup,
  limitMs: number,
): Promise<ProofRecord> {
  const { bucket, zone, backup } = target;
  const folder = backupFolder(zone, backup);
  const apiServer = await prepareCanaryCheck(operation, target, limitMs);
  const input = { bucket, folder, backup, operation: operation.id, ...(apiServer && { apiServer }) };
  const prove = (): Promise<ProofRecord> =>
    operation.waitFor['etcd.prove'](input, {
      what: 'the backup to be restored into a temporary etcd and verified',
      giveUpMs: limitMs,
      attemptMs: limitMs,
      progressMs: Math.min(limitMs / 2, 15 * MINUTE),
      zone,
    });
  const proof = await (apiServer?.keyId === undefined
    ? prove()
    : whileDeliveringKey({ zone, folder }, prove));
  await operation.mutate['backup.proven'](
    { bucket, folder, proof },
    'recording the result of proving the backup',
  );
  if (proof.verdict !== 'not proven') return proof;
  throw ApplicationFailure.nonRetryable(
    `Backup "${backup}" is not proven: ${failedChecksText(proof.checks) || 'none of the checks of the restored data could run'}`,
    'GateFailed',
    { checks: proof.checks },
  );
}

/** True for the failure of a proof that ran and found damage, as opposed to one that could not run. */
export function isDamagedBackupFailure(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const [details] = (error instanceof ApplicationFailure && error.details) || [];
  const hasChecks = typeof details === 'object' && details !== null && 'checks' in details;
  return hasChecks || isDamagedBackupFailure(error.cause);
}

/** Has the backup's key delivered to the borders. Returns `undefined` if it has no canary Secret or no recovery set. */
async function prepareCanaryCheck(
  operation: Operation,
  { bucket, zone, backup, snapshot: known }: ZoneBackup,
  limitMs: number,
): Promise<BackupApiServerSettings | undefined> {
  const snapshot =
    known ??
    (await operation.read['backup.describe']({ bucket, zone, backup }, 'describing the backup')).snapshot;
  if (snapshot?.canary === undefined) return undefined;
  const folder = backupFolder(zone, backup);
  const settings = await operation.askOnFailure('key', () =>
    deliverBackupKey(operation, { zone, folder }, Math.min(limitMs / 4, 5 * MINUTE)),
  );
  return settings.serviceCidr === undefined ? undefined : settings;
}
