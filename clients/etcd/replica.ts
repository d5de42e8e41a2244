/** Reads the copies of a zone's backups from the replica. It needs neither the zone store nor Temporal. */
import { GetObjectCommand, ListObjectVersionsCommand, NoSuchBucket } from '@aws-sdk/client-s3';
import pMap from 'p-map';
import { withReplicaAws, type AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import type { ReplicaSettings } from '../../domain/context.ts';
import { backupFolder, backupsPrefix } from '../../domain/etcd/backup.ts';
import {
  describeCopy,
  oldestVersion,
  replicaKeys,
  type ObjectVersion,
  type ReplicaCopy,
} from '../../domain/backups/replica.ts';
import { allPages } from '../../connections/pagination.ts';
import { BOUNDED_CONCURRENCY } from '../../domain/pagination.ts';
import { zoneNameSchema } from '../../domain/zone/spec/zone-names.ts';

type S3 = Pick<AwsClients, 's3'>;

/** @throws {ClientError} if the context has no replica */
export function requireReplica({ name, store }: ZonewrightContext): ReplicaSettings {
  if (store.replica !== undefined) return store.replica;
  throw new ClientError('usage', `Cannot use the replica: context "${name}" has none`, {
    expectation: '"store.replica" in the context file, with the bucket, region and KMS key of the replica',
  });
}

/** Returns the zone's name, given its name or domain. The zone's manifest may be lost, so it is not read. */
export function zoneNameOf({ environment }: ZonewrightContext, name: string): string {
  const suffix = `.${environment.domain}`;
  const zone = name.endsWith(suffix) ? name.slice(0, -suffix.length) : name;
  if (zoneNameSchema.safeParse(zone).success) return zone;
  throw new ClientError('usage', `Cannot find zone "${name}" in "${environment.domain}"`, {
    expectation: 'a zone name such as "zone03"',
  });
}

export interface ListedCopy extends ReplicaCopy {
  /** When the backup began, but no later than when the replica received it. */
  readonly startedAt: string;
}

/**
 * Lists a zone's copies, newest first.
 *
 * @param only the backups to look for (default: all)
 */
export async function listReplicaCopies(
  context: ZonewrightContext,
  zone: string,
  only?: readonly string[],
): Promise<ListedCopy[]> {
  const replica = requireReplica(context);
  const domain = `${zone}.${context.environment.domain}`;
  const prefix = backupsPrefix(zone);
  const copies = await withReplicaAws(context, replica, async (aws) => {
    const listed = (await listVersions(aws, replica, prefix)).filter(({ key }) =>
      key.includes('/', prefix.length),
    );
    const folders = Map.groupBy(listed, ({ key }) => key.slice(prefix.length).split('/')[0] ?? '');
    const read = async ([backup, versions]: [string, DatedVersion[]]): Promise<ListedCopy> => {
      const first = oldestVersion(versions, replicaKeys(backupFolder(zone, backup)).record);
      const text = first && (await (await openVersion(aws, replica.bucket, first)).transformToString());
      const copy = describeCopy({ zone, domain, backup }, text, versions);
      const claimed = copy.record === undefined ? [] : [Date.parse(copy.record.claim.startedAt)];
      // S3's dates are whole seconds.
      const stored = versions.map(({ storedAt }) => storedAt + 999);
      return { ...copy, startedAt: new Date(Math.min(...claimed, ...stored)).toISOString() };
    };
    return pMap(
      [...folders].filter(([backup]) => only?.includes(backup) ?? true),
      read,
      BOUNDED_CONCURRENCY,
    );
  });
  return copies.toSorted((a, b) => b.startedAt.localeCompare(a.startedAt));
}

interface DatedVersion extends ObjectVersion {
  readonly storedAt: number;
}

async function listVersions(
  { s3 }: S3,
  { bucket, region }: ReplicaSettings,
  Prefix: string,
): Promise<DatedVersion[]> {
  try {
    return await allPages<DatedVersion>(async (marker) => {
      const [KeyMarker, VersionIdMarker] = marker?.split('\n') ?? [];
      const page = await s3.send(
        new ListObjectVersionsCommand({ Bucket: bucket, Prefix, KeyMarker, VersionIdMarker }),
      );
      return {
        items: (page.Versions ?? []).map(({ Key = '', VersionId = 'null', LastModified }) => ({
          key: Key,
          versionId: VersionId,
          storedAt: LastModified?.getTime() ?? 0,
        })),
        next: page.IsTruncated ? `${page.NextKeyMarker}\n${page.NextVersionIdMarker}` : undefined,
      };
    });
  } catch (cause) {
    if (!(cause instanceof NoSuchBucket) && (cause as Error).name !== 'PermanentRedirect') throw cause;
    throw new ClientError('usage', `Cannot find the replica bucket "${bucket}" in "${region}"`, {
      cause,
      expectation: 'its name and region in "store.replica"; "zonewright aws setup --replica" creates it',
    });
  }
}

/** Starts to download one version of an object. */
export async function openVersion({ s3 }: S3, bucket: string, { key, versionId }: ObjectVersion) {
  const { Body } = await s3.send(new GetObjectCommand({ Bucket: bucket, Key: key, VersionId: versionId }));
  if (Body === undefined) throw new ClientError('refused', `Cannot read "${bucket}/${key}": it is empty`);
  return Body;
}

/** Which of the zone store's backups the replica lacks. */
export interface ReplicaCoverage {
  readonly bucket: string;
  /** The proven backups that have no complete copy. Absent if the replica could not be read. */
  readonly notCopied?: readonly string[];
  /** Why the replica could not be read. */
  readonly error?: string;
}
