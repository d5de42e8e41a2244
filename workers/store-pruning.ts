/** The background loop of the `aws` worker that deletes old versions of zone documents, and expired records. */
import type { S3Client } from '@aws-sdk/client-s3';
import { setTimeout as sleep } from 'node:timers/promises';
import { deleteS3ObjectVersions, listDatedObjectVersions } from '../activities/cloud/store/objects.ts';
import type { ContextFile } from '../domain/context.ts';
import { DAY, HOUR } from '../domain/durations.ts';
import { OPERATIONS_FOLDER } from '../domain/store/operation-text.ts';
import { expiredRecords, supersededVersions } from '../domain/store/pruning.ts';
import { writeLog } from './log.ts';

/** Prunes the zone store once, and returns the number of deleted versions. Several workers can run it at once. */
export async function pruneStore(
  s3: S3Client,
  { bucket, keepOldVersionsDays, keepRecordsDays }: ContextFile['store'],
  signal: AbortSignal,
  now: number = Date.now(),
): Promise<number> {
  const list = (folder: string) => listDatedObjectVersions(s3, bucket, folder, signal);
  const zones = await list('zones/');
  const records =
    keepRecordsDays === undefined
      ? []
      : expiredRecords([...zones, ...(await list(OPERATIONS_FOLDER))], keepRecordsDays, now);
  const replaced =
    keepOldVersionsDays === undefined ? [] : supersededVersions(zones, keepOldVersionsDays, now);
  // An object from before versioning was enabled has no version id. Deleting it by key would hide the current version.
  const versions = [...replaced, ...records].filter(({ versionId }) => versionId !== 'null');
  await deleteS3ObjectVersions(s3, bucket, versions, signal);
  return versions.length;
}

/** Prunes an hour after the start and then daily, until `signal` aborts. Does nothing unless the context sets a limit. */
export async function runStorePruningLoop(
  s3: S3Client,
  store: ContextFile['store'],
  signal: AbortSignal,
): Promise<void> {
  if (store.keepOldVersionsDays === undefined && store.keepRecordsDays === undefined) return;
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
