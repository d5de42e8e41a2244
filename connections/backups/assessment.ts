/** Reads what the assessment of a zone's backups needs from the zone store, and stores what it finds. */
import {
  attachedClusterKey,
  attachedClusterSchema,
  isAttachedClusterName,
} from '../../domain/attached-cluster.ts';
import {
  assessBackups,
  planDeletions,
  type BackupAssessment,
  type BackupFacts,
} from '../../domain/etcd/assessment.ts';
import { HOUR } from '../../domain/durations.ts';
import type { Backup } from '../../domain/etcd/catalogue.ts';
import { retentionRecordSchema, type RetentionRecord } from '../../domain/etcd/retention-record.ts';
import { mergeRetentionRules, type Retention } from '../../domain/etcd/retention.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import { skipUnreadable } from '../state/unreadable.ts';
import { readBackups, readRetention, updateRetentionRecord, type BackupStore } from './catalogue.ts';
import { notCheckedProblem, type BackupProblem } from '../../domain/etcd/problems.ts';

export interface AssessmentRequest extends Pick<
  BackupFacts,
  'zone' | 'now' | 'createdAt' | 'keyIds' | 'proven'
> {
  /** The time on a second clock, if that is earlier. A fast clock must not make a running backup look abandoned. */
  readonly earliestNow?: number;
}

async function readClusterIdentity(
  store: BackupStore,
  zone: string,
): Promise<Pick<BackupFacts, 'createdAt' | 'recordedKeyId' | 'encryption'>> {
  const key = attachedClusterKey(zone);
  const object = isAttachedClusterName(zone) ? await store.read(key) : undefined;
  if (object === undefined) return {};
  const {
    attachedAt,
    keyId,
    snapshotsEncrypted,
    encryptedSince: since,
  } = parseStoredJsonText(attachedClusterSchema, object.text, `"${key}"`);
  return {
    createdAt: attachedAt,
    recordedKeyId: keyId,
    ...(snapshotsEncrypted && { encryption: { since } }),
  };
}

/** A lifecycle rule expires an object after one day at the earliest. */
const RENEWAL_MS = 12 * HOUR;

/** Writes an attached cluster's record again, so that a rule which expires the bucket's old objects does not stop the backups. */
async function renewClusterRecord(store: BackupStore, { zone, now }: AssessmentRequest): Promise<void> {
  if (!isAttachedClusterName(zone)) return;
  const key = attachedClusterKey(zone);
  const isOld = (await store.list(key)).some(
    (one) => one.key === key && now - one.modifiedAt.getTime() > RENEWAL_MS,
  );
  const object = isOld ? await store.read(key) : undefined;
  if (object !== undefined) await store.write(key, object.text, object.etag);
}

/** Assesses the backups without storing anything. An unreadable record is a problem, but must not stop a restore. */
export async function readAssessment(
  store: BackupStore,
  request: AssessmentRequest,
): Promise<BackupAssessment> {
  const { zone, now } = request;
  const unread: BackupProblem[] = [];
  const report = ({ message }: Error): void => void unread.push(notCheckedProblem(zone, message));
  // The record comes first, so that the listing has every backup that the record names.
  const [record = retentionRecordSchema.parse({ format: 1 }), identity] = await Promise.all([
    skipUnreadable(readRetention(store, zone), report),
    skipUnreadable(readClusterIdentity(store, zone), report),
  ]);
  const assessment = assessBackups({
    ...request,
    ...identity,
    record,
    backups: await readBackups(store, zone, now),
  });
  return { ...assessment, problems: [...unread, ...assessment.problems] };
}

/**
 * Assesses the backups, and stores the findings with their pins.
 *
 * @param change returns the record to store. It is called again after a concurrent write.
 */
export async function recordAssessment(
  store: BackupStore,
  request: AssessmentRequest,
  change: (assessment: BackupAssessment) => RetentionRecord = ({ record }) => record,
): Promise<BackupAssessment> {
  const { zone, now, earliestNow = now } = request;
  let assessment!: BackupAssessment;
  await updateRetentionRecord(store, zone, async (record) => {
    const [backups, identity] = await Promise.all([
      readBackups(store, zone, earliestNow),
      readClusterIdentity(store, zone),
    ]);
    assessment = assessBackups({ ...request, ...identity, record, backups });
    return change(assessment);
  });
  return assessment;
}

export interface Expiry {
  readonly assessment: BackupAssessment;
  readonly removed: readonly string[];
  /** The expired backups that Object Lock still protects. */
  readonly locked: readonly string[];
}

/**
 * Deletes the backups that nothing keeps, oldest first. The findings and the selection are stored before the first deletion;
 * from then on, the selected backups cannot be pinned.
 *
 * @param remove returns false if Object Lock protects the backup
 */
export async function expireBackups(
  store: BackupStore,
  { alsoKeep, ...request }: AssessmentRequest & { readonly alsoKeep?: Retention | undefined },
  remove: (backup: Backup) => Promise<boolean>,
): Promise<Expiry> {
  let expired: readonly Backup[] = [];
  const assessment = await recordAssessment(store, request, (found) => {
    const { record, backups } = found;
    const rules = alsoKeep === undefined ? record.rules : mergeRetentionRules(record.rules, alsoKeep);
    const names = planDeletions(found, rules).remove;
    expired = backups.filter(({ backup }) => names.includes(backup)).toReversed();
    const still = record.removing.filter((name) => backups.some(({ backup }) => backup === name));
    return { ...record, removing: [...new Set([...still, ...names])] };
  });
  // Credentials that only take backups may be unable to write the record.
  const notRenewed = await renewClusterRecord(store, request).then(
    () => [],
    ({ message }: Error) => [
      `cannot renew "${attachedClusterKey(request.zone)}", which a lifecycle rule could delete: ${message}`,
    ],
  );
  const removed: string[] = [];
  const left = (): string[] => expired.map(({ backup }) => backup).filter((name) => !removed.includes(name));
  try {
    for (const one of expired) if (await remove(one)) removed.push(one.backup);
  } finally {
    // A backup that could not be deleted can be pinned again.
    const names = new Set(left());
    if (names.size > 0)
      await updateRetentionRecord(store, request.zone, (record) => ({
        ...record,
        removing: record.removing.filter((name) => !names.has(name)),
      }));
  }
  const warnings = [...assessment.warnings, ...notRenewed];
  return { assessment: { ...assessment, warnings }, removed, locked: left() };
}
