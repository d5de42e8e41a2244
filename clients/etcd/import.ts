/**
 * Imports a backup from the replica into the context's zone store, sealed under the context's own KMS key. It runs in
 * the client, because Temporal and its workers may be lost too, and so that no worker needs to decrypt the replica.
 * Every step can be repeated.
 */
import { hash } from 'node:crypto';
import { withAws, withReplicaAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { readDocument, writeObjectText } from '../../connections/zone-store.ts';
import { backupFolder, backupKeys } from '../../domain/etcd/backup.ts';
import { zoneDocuments } from '../../domain/backups/import-documents.ts';
import { rewrapRecoverySet } from '../../connections/backups/rewrap.ts';
import {
  manifestOfRecoverySet,
  recoverySetSchema,
  type RecoverySet,
} from '../../domain/backups/recovery-set.ts';
import { replicaKeys, type CopyRecord } from '../../domain/backups/replica.ts';
import { withBackupPinned } from '../../domain/etcd/retention-record.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import { SECRETS_KMS_KEY_ALIAS } from '../../domain/store/keys.ts';
import { manifestKey, zoneManifestSchema } from '../../domain/zone/state/zone-manifest.ts';
import { verifyAwsAccount } from '../../planning/account/account.ts';
import { tryKey } from '../../planning/secrets/sealing.ts';
import { chooseBackup, updateZoneBackupRetention } from '../../planning/etcd/backups.ts';
import { listReplicaCopies, openVersion, requireReplica, zoneNameOf, type ListedCopy } from './replica.ts';
import { putBackDocuments, rewrap } from './import-documents.ts';
import { assertChecksum, refusal, type Import } from './import-job.ts';
import { copySnapshot, intactSnapshotVersion } from './import-snapshot.ts';

export interface ImportOptions {
  /** Also put back the zone's own documents, and repair those that are sealed under a lost key. */
  readonly zoneState: boolean;
  readonly actor: string;
}

export interface ImportedBackup {
  readonly zone: string;
  readonly backup: string;
  readonly state: 'proven' | 'partly proven';
  /** The documents that the zone store lacked and now has. */
  readonly restored: readonly string[];
  /** The documents that were sealed under a lost KMS key, and are now sealed under the current one. */
  readonly resealed: readonly string[];
  /** The documents that the zone store already had, and that were left as they are. */
  readonly kept: readonly string[];
  /** What the import could not bring back. */
  readonly warnings: readonly string[];
}

/** @throws {ClientError} before anything is written, if the copy or a KMS key is unusable */
export async function importBackup(
  context: ZonewrightContext,
  name: string,
  selector: string,
  options: ImportOptions,
): Promise<ImportedBackup> {
  const zone = zoneNameOf(context, name);
  const record = await chooseCopy(context, zone, selector);
  const { bucket } = context.store;
  const folder = backupFolder(zone, record.claim.backup);
  return withAws(context, (aws) =>
    withReplicaAws(context, requireReplica(context), (replica) =>
      runImport({ context, aws, bucket, replica, record, folder }, options),
    ),
  );
}

async function chooseCopy(context: ZonewrightContext, zone: string, selector: string): Promise<CopyRecord> {
  const isFit = ({ state }: ListedCopy): boolean => state === 'proven';
  const wanted = { isFit, what: 'proven copy', listedBy: `zonewright etcd backups ${zone} --replica` };
  const { backup, record, problem } = chooseBackup(
    await listReplicaCopies(context, zone),
    selector,
    zone,
    wanted,
  );
  if (record === undefined || problem !== undefined) throw refusal(backup, problem ?? 'it has no record');
  return record;
}

async function runImport(job: Import, { zoneState, actor }: ImportOptions): Promise<ImportedBackup> {
  const { context, aws, bucket, record, folder } = job;
  const { zone, backup } = record.claim;
  const accountId = await verifyAwsAccount(aws, context);
  const keyProblem = await tryKey(aws, SECRETS_KMS_KEY_ALIAS);
  if (keyProblem !== undefined)
    throw refusal(
      backup,
      `the KMS key "${SECRETS_KMS_KEY_ALIAS}" of context "${context.name}" is ${keyProblem}`,
      'a usable key; "zonewright aws setup" creates a missing one',
    );
  const copied = await readCopiedSet(job);
  if (zoneState) await assertSameZone(job, copied, accountId);
  const set =
    copied && (await rewrapRecoverySet(copied, (ciphertext, place) => rewrap(job, ciphertext, place)));
  const versionId = (await intactSnapshotVersion(job)) ?? (await copySnapshot(job));
  // The backup may be older than anything that the zone's retention rules keep.
  await updateZoneBackupRetention(context, zone, (retention) => {
    const removing = retention.removing.filter((one) => one !== backup);
    const pin = retention.pins[backup] ?? {
      actor,
      reason: 'imported from the replica',
      at: new Date().toISOString(),
    };
    return withBackupPinned({ ...retention, removing }, backup, pin);
  });
  const keys = backupKeys(folder);
  const write = (key: string, document: object) =>
    writeObjectText(aws, bucket, key, JSON.stringify(document));
  const { claim, snapshot, proof } = record;
  await write(keys.claim, claim);
  if (set) await write(keys.recoverySet, set);
  // The proof holds for the new object version, because its bytes have the checksum that was proven.
  await write(keys.proof(`${proof.operation}-imported`), {
    ...proof,
    object: { ...proof.object, versionId },
  });
  await write(keys.record, { ...snapshot, versionId });
  const state = proof.verdict === 'proven' ? 'proven' : 'partly proven';
  if (set) return { zone, backup, state, ...(await putBackDocuments(job, set, zoneState)) };
  const warnings = ['The backup has no recovery set, so it can be restored only into its own zone'];
  return { zone, backup, state, restored: [], resealed: [], kept: [], warnings };
}

async function readCopiedSet({ context, replica, record, folder }: Import): Promise<RecoverySet | undefined> {
  const { claim, recoverySet } = record;
  if (recoverySet === undefined) return undefined;
  const key = replicaKeys(folder).recoverySet;
  const body = await openVersion(replica, requireReplica(context).bucket, { key, ...recoverySet });
  const text = await body.transformToString();
  assertChecksum(claim.backup, 'recovery set', hash('sha256', text), recoverySet.sha256);
  const set = parseStoredJsonText(recoverySetSchema, text, `"${key}" in the replica`);
  if (set.backup === claim.backup && set.zone === claim.zone && set.zoneCreatedAt === claim.zoneCreatedAt)
    return set;
  throw refusal(claim.backup, `its recovery set belongs to backup "${set.backup}" of "${set.domain}"`);
}

/** A running zone's machines and IAM roles name its bucket, so its documents are of use only in the same place. */
async function assertSameZone(
  { context, aws, bucket, record }: Import,
  set: RecoverySet | undefined,
  accountId: string,
): Promise<void> {
  const { zone, backup, zoneCreatedAt } = record.claim;
  const instead = `no --zone-state, and then "zonewright zone create --from-backup"`;
  if (set === undefined) throw refusal(backup, 'it has no recovery set, which --zone-state needs');
  const manifest = manifestOfRecoverySet(set);
  const placeText = (...parts: string[]): string =>
    `bucket "${parts[0]}" in ${parts[1]} of account ${parts[2]}`;
  const original =
    zoneDocuments(set)
      .find(({ sealed }) => sealed)
      ?.sealed?.place.split('/')[0] ?? bucket;
  const was = placeText(manifest.facts?.bucket ?? original, manifest.region, manifest.accountId);
  if (was !== placeText(bucket, context.aws.region, accountId))
    throw refusal(backup, `the machines of ${zone} use ${was}`, `a context with that bucket; or ${instead}`);
  const current = await readDocument(aws, { bucket, key: manifestKey(zone) }, zoneManifestSchema, 'manifest');
  if (current !== undefined && current.createdAt !== zoneCreatedAt)
    throw refusal(
      backup,
      `the zone store has another zone named ${zone}, created at ${current.createdAt}`,
      instead,
    );
  if (current !== undefined && current.state !== 'active')
    throw refusal(backup, `${zone} is ${current.state}`, instead);
}
