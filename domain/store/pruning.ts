/** Selects what to delete from the zone store where a lifecycle rule, which matches only a fixed prefix, cannot. */
import { DAY } from '../durations.ts';
import { OPERATIONS_FOLDER } from './operation-text.ts';

export interface StoredVersion {
  readonly key: string;
  readonly versionId: string;
  readonly modifiedAt: Date;
}

/** The documents of a zone that operations keep rewriting. Nothing reads their old versions. */
const REWRITTEN =
  /^zones\/[^/]+\/(manifest\.json|services\.json|revisions\/[^/]+\.json|backups\/retention\.json)$/;

const ACCESS_RECORD = /^zones\/[^/]+\/access\/[^/]+\.json$/;
const OPERATION_RECORD = /\/\d+\.json$/;
/** A machine's user data, which a zone's manifest can refer to long after the operation. */
const USER_DATA = /\/[0-9a-f]{64}\.txt$/;

/**
 * Returns the versions of rewritten zone documents that were replaced over `days` ago.
 *
 * @param versions in S3's order: the versions of a key from newest to oldest
 */
export function supersededVersions(
  versions: readonly StoredVersion[],
  days: number,
  now: number,
): StoredVersion[] {
  const byKey = Map.groupBy(
    versions.filter(({ key }) => REWRITTEN.test(key)),
    ({ key }) => key,
  );
  return [...byKey.values()].flatMap((all) =>
    all.filter((_, n) => n > 0 && all[n - 1]!.modifiedAt.getTime() < now - days * DAY),
  );
}

/**
 * Returns the access records, and the objects of ended operations, that are older than `days`. An operation without a
 * record may still be running, so its objects stay. Records come last, so that an interrupted deletion is resumed.
 */
export function expiredRecords(
  versions: readonly StoredVersion[],
  days: number,
  now: number,
): StoredVersion[] {
  const isOld = ({ modifiedAt }: StoredVersion): boolean => modifiedAt.getTime() < now - days * DAY;
  const isRecord = ({ key }: StoredVersion): boolean => OPERATION_RECORD.test(key);
  const byOperation = Map.groupBy(
    versions.filter((one) => one.key.startsWith(OPERATIONS_FOLDER)),
    ({ key }) => key.slice(0, key.lastIndexOf('/')),
  );
  const ended = [...byOperation.values()].filter((all) => all.some(isRecord) && all.every(isOld)).flat();
  return [
    ...versions.filter((one) => ACCESS_RECORD.test(one.key) && isOld(one)),
    ...ended.filter((one) => !isRecord(one) && !USER_DATA.test(one.key)),
    ...ended.filter(isRecord),
  ];
}

/** Longer than a plan waits for its approval. Until then, only the operation refers to its Kubernetes manifests. */
const UNNAMED_MANIFESTS_DAYS = 7;

/**
 * The documents that can refer to sealed Kubernetes manifests: the latest version of records and revisions, and every
 * version of a backup's documents.
 */
export function documentsNamingManifests(versions: readonly StoredVersion[]): StoredVersion[] {
  const records = versions.filter(({ key }) => /^zones\/[^/]+\/(services|revisions\/[^/]+)\.json$/.test(key));
  const latest = records.filter((one, at) => records[at - 1]?.key !== one.key);
  return [...latest, ...versions.filter(({ key }) => key.endsWith('/recovery.json'))];
}

/**
 * Returns the sealed Kubernetes manifests that no document refers to. Also returns the old S3 versions of the manifests that
 * stay, because each plan uploads them again.
 *
 * @param versions in S3's order
 * @param named the digests in `documentsNamingManifests`
 */
export function unneededManifests(
  versions: readonly StoredVersion[],
  named: ReadonlySet<string>,
  now: number,
): StoredVersion[] {
  return [...Map.groupBy(versions, ({ key }) => key)].flatMap(([key, all]) => {
    const digest = /([0-9a-f]{64})\.(sealed|receipt)$/.exec(key)?.[1];
    if (digest === undefined) return [];
    const isRecent = all.some(({ modifiedAt }) => modifiedAt.getTime() >= now - UNNAMED_MANIFESTS_DAYS * DAY);
    return isRecent || named.has(digest) ? all.slice(1) : all;
  });
}
