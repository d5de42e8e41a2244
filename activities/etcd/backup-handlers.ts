import { isDeepStrictEqual } from 'node:util';
import { HeadObjectCommand } from '@aws-sdk/client-s3';
import { ZonewrightError } from '../../domain/errors.ts';
import { backupFolder, backupKeys } from '../../domain/etcd/backup.ts';
import { readRetention } from '../../connections/backups/catalogue.ts';
import { REVISION_BUMP_METADATA_KEY, zoneStoreKeysOfMachine } from '../../domain/machine-config.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { s3BackupStore } from '../cloud/store/backups.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { undefinedIfNotFound } from '../cloud/aws/errors.ts';
import { COPY_PART_BYTES, copyS3ObjectVersion } from '../cloud/store/multipart-copy.ts';
import {
  attemptThatWroteObject,
  deleteS3ObjectVersion,
  tagsToMetadata,
  ownsObject,
  putObject,
  readObject,
  tagsOfMetadata,
  listObjectVersions,
  oldestVersionsFirst,
  deleteVersionUnlessLocked,
} from '../cloud/store/objects.ts';
import { listObjectsInSweepScope } from '../cloud/store/owned-objects.ts';
import { describeDifferences, toLeftoverResource } from '../cloud/aws/tags.ts';
import { abortUploads } from '../cloud/store/upload.ts';
import type { ResourceHandler } from '../runtime/handler-types.ts';
import type { StoreSettings } from '../store/document-handler.ts';
import { withSnapshotObject } from '../../connections/backups/snapshot-object.ts';

/**
 * Handler for a backup's folder in the zone store. It writes the first object, the claim, which names the operation
 * that owns the backup. The zone's own Temporal worker uploads the snapshot, and has no permission to delete.
 */
export const etcdBackupHandler = (
  { s3 }: Pick<WorkerAwsClients, 's3'>,
  { bucket: store }: StoreSettings,
): ResourceHandler<PlanOf<'etcd-backup'>, RefOf<'etcd-backup'>> => ({
  async describe({ bucket, folder, claim }, { owner, signal }) {
    const object = await readObject(s3, { bucket, key: backupKeys(folder).claim }, signal);
    if (!object || (await readObject(s3, { bucket, key: backupKeys(folder).rolledBack }, signal))) return [];
    const isClaim = isDeepStrictEqual(JSON.parse(object.text), claim);
    return [
      {
        ref: { id: folder },
        owned: ownsObject(owner, object),
        attempt: attemptThatWroteObject(object),
        mismatch: isClaim ? [] : ['the S3 object that reserves the backup folder differs from the plan'],
      },
    ];
  },

  async create({ bucket, folder, claim }, { tags, signal }) {
    const name = { bucket, key: backupKeys(folder).claim };
    await putObject(s3, name, JSON.stringify(claim), { ifNew: true }, { tags, signal });
    return { id: folder };
  },

  async remove({ id }, plan, { signal }) {
    const bucket = plan?.bucket ?? store;
    const [zone = '', , backup = ''] = id.split('/').slice(-4);
    const pin = (await readRetention(s3BackupStore(s3, bucket, signal), zone)).pins[backup];
    if (pin !== undefined)
      throw new ZonewrightError('Conflict', `Cannot remove backup "${backup}": ${pin.actor} has pinned it`);
    if (await removeBackup(s3, bucket, id, signal)) return;
    // The backup now counts as abandoned, and retention deletes it once Object Lock allows that.
    await putObject(s3, { bucket, key: backupKeys(id).rolledBack }, '{}', undefined, { signal });
  },

  /** Lists the backup of an operation, unless it is pinned. Lists none for a zone, because backups outlive it. */
  async leftovers(scope, { signal }) {
    if (!('operation' in scope) || scope.zone === undefined) return [];
    const { pins } = await readRetention(s3BackupStore(s3, store, signal), scope.zone);
    if (pins[scope.operation] !== undefined) return [];
    const folder = backupFolder(scope.zone, scope.operation);
    const versions = await listObjectVersions(s3, store, folder, signal);
    const isGone = versions.length === 0 || versions.some(({ key }) => key === backupKeys(folder).rolledBack);
    return isGone ? [] : [{ id: folder, ref: { id: folder }, operation: scope.operation }];
  },
});

/**
 * Deletes a backup's objects. The record is deleted first, so a partly deleted backup is never listed as valid.
 *
 * @returns false if Object Lock protects any of the objects
 */
export async function removeBackup(
  s3: WorkerAwsClients['s3'],
  bucket: string,
  folder: string,
  signal: AbortSignal,
): Promise<boolean> {
  await abortUploads(s3, bucket, folder, signal);
  const { record, claim } = backupKeys(folder);
  const rank = (key: string): number => (key === record ? 0 : key === claim ? 2 : 1);
  const versions = oldestVersionsFirst(await listObjectVersions(s3, bucket, folder, signal));
  for (const { key, versionId } of versions.toSorted((a, b) => rank(a.key) - rank(b.key))) {
    if (!(await deleteVersionUnlessLocked(s3, { bucket, key }, versionId, signal))) return false;
  }
  return true;
}

type Plan = PlanOf<'snapshot-copy'>;

const keyOf = ({ roleId, instanceId, storePrefix }: Plan): string =>
  zoneStoreKeysOfMachine(`${roleId}:${instanceId}`, storePrefix).snapshot;

/**
 * Handler for the server-side copy of a snapshot into a machine's folder. S3 hashes a single-request copy, and the
 * hash must match the proven snapshot. A multipart copy has no overall hash; the machine verifies it before restoring.
 */
export const snapshotCopyHandler = (
  { s3 }: Pick<WorkerAwsClients, 's3'>,
  { bucket: store }: StoreSettings,
  partBytes = COPY_PART_BYTES,
): ResourceHandler<Plan, RefOf<'snapshot-copy'>> => ({
  async describe(plan, { owner, signal }) {
    const Key = keyOf(plan);
    const command = new HeadObjectCommand({ Bucket: plan.bucket, Key, ChecksumMode: 'ENABLED' });
    const head = await undefinedIfNotFound(s3.send(command, { abortSignal: signal }));
    if (head === undefined) return [];
    const tags = tagsOfMetadata(head.Metadata);
    return [
      {
        ref: { id: Key, versionId: head.VersionId ?? 'null' },
        owned: ownsObject(owner, { tags }),
        attempt: attemptThatWroteObject({ tags }),
        mismatch: describeDifferences({
          ...(plan.bytes > partBytes ? {} : { 'SHA-256': [hex(head.ChecksumSHA256), plan.sha256] }),
          bytes: [String(head.ContentLength), String(plan.bytes)],
          bump: [head.Metadata?.[REVISION_BUMP_METADATA_KEY], String(plan.bumpRevision)],
        }),
      },
    ];
  },

  async create(plan, { tags, signal }) {
    const { bucket, from, sha256, bytes, bumpRevision } = plan;
    const to = { bucket, key: keyOf(plan) };
    if (bytes > partBytes) await abortUploads(s3, bucket, to.key, signal);
    const metadata = { ...tagsToMetadata(tags), [REVISION_BUMP_METADATA_KEY]: String(bumpRevision) };
    const { versionId, ...copy } = await withSnapshotObject(bucket, from, ({ VersionId = 'null' }) =>
      copyS3ObjectVersion(s3, { bucket, key: from.key, versionId: VersionId, bytes }, to, {
        metadata,
        signal,
        partBytes,
      }),
    );
    const copied = hex(copy.sha256);
    if (copy.sha256 === undefined || copied === sha256) return { id: to.key, versionId };
    await deleteS3ObjectVersion(s3, to, versionId, signal);
    throw new ZonewrightError(
      'GateFailed',
      `Version ${from.versionId} of "${from.key}" has SHA-256 ${copied || 'unknown'}, expected ${sha256}`,
    );
  },

  async remove({ id, versionId }, plan, { signal }) {
    const bucket = plan?.bucket ?? store;
    await abortUploads(s3, bucket, id, signal);
    await deleteS3ObjectVersion(s3, { bucket, key: id }, versionId, signal);
  },

  async leftovers(scope, { signal }) {
    const isCopy = (key: string) => key.endsWith('/restore.db');
    const mine = await listObjectsInSweepScope(s3, store, 'machines/', isCopy, scope, signal);
    return mine.map(({ key, versionId, tags }) => toLeftoverResource({ id: key, versionId }, tags));
  },
});

const hex = (base64 = ''): string => Buffer.from(base64, 'base64').toString('hex');
