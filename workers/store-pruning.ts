/**
 * The background loop of the `aws` worker that deletes old versions of zone documents, expired records, and unused
 * Kubernetes manifests.
 */
import { GetObjectCommand, type S3Client } from '@aws-sdk/client-s3';
import { setTimeout as sleep } from 'node:timers/promises';
import { deleteS3ObjectVersions, listDatedObjectVersions } from '../activities/cloud/store/objects.ts';
import type { ContextFile } from '../domain/context.ts';
import { DAY, HOUR } from '../domain/durations.ts';
import { OPERATIONS_FOLDER } from '../domain/store/operation-text.ts';
import {
  expiredRecords,
  supersededVersions,
  documentsNamingManifests,
  unneededManifests,
  type StoredVersion,
} from '../domain/store/pruning.ts';
import { writeLog } from './log.ts';
import { BUNDLES_FOLDER } from '../domain/services/spec/deployment.ts';

/** Prunes the zone store once, and returns the number of deleted versions. Several workers can run it at once. */
export async function pruneStore(
  s3: S3Client,
  { bucket, keepOldVersionsDays, keepRecordsDays }: ContextFile['store'],
  signal: AbortSignal,
  now: number = Date.now(),
): Promise<number> {
  const list = (folder: string) => listDatedObjectVersions(s3, bucket, folder, signal);
  const manifests = await list(BUNDLES_FOLDER);
  const zones = await list('zones/');
  const named =
    manifests.length === 0
      ? new Set<string>()
      : await digestsIn(s3, bucket, documentsNamingManifests(zones), signal);
  const records =
    keepRecordsDays === undefined
      ? []
      : expiredRecords([...zones, ...(await list(OPERATIONS_FOLDER))], keepRecordsDays, now);
  const replaced =
    keepOldVersionsDays === undefined ? [] : supersededVersions(zones, keepOldVersionsDays, now);
  // An object from before versioning was enabled has no version id, and some stores can delete it only by key.
  const versions = [...replaced, ...records, ...unneededManifests(manifests, named, now)].filter(
    ({ versionId }) => versionId !== 'null',
  );
  await deleteS3ObjectVersions(s3, bucket, versions, signal);
  return versions.length;
}

/** Searches the text, so that a document of any release counts. If a document cannot be read, nothing is deleted. */
async function digestsIn(
  s3: S3Client,
  Bucket: string,
  documents: readonly StoredVersion[],
  abortSignal: AbortSignal,
): Promise<Set<string>> {
  const digests = new Set<string>();
  for (const { key: Key, versionId: VersionId } of documents) {
    const { Body } = await s3.send(new GetObjectCommand({ Bucket, Key, VersionId }), { abortSignal });
    for (const [digest] of (await Body?.transformToString())?.matchAll(/[0-9a-f]{64}/g) ?? [])
      digests.add(digest);
  }
  return digests;
}

/** Prunes an hour after the start and then daily, until `signal` aborts. */
export async function runStorePruningLoop(
  s3: S3Client,
  store: ContextFile['store'],
  signal: AbortSignal,
): Promise<void> {
  for (let delay = HOUR; await sleep(delay, true, { signal, ref: false }).catch(() => false); delay = DAY) {
    try {
      const deleted = await pruneStore(s3, store, signal);
      writeLog({ level: 'INFO', message: `pruned the zone store: deleted ${deleted} object versions` });
    } catch (error) {
      if (!signal.aborted)
        writeLog({ level: 'WARN', message: 'cannot prune the zone store', error: String(error) });
    }
  }
}
