import { planDeletions, type BackupAssessment } from '../../domain/etcd/assessment.ts';
import { retentionRulesText, type Retention, type RetentionPlan } from '../../domain/etcd/retention.ts';
import { withRetentionRules } from '../../domain/etcd/retention-record.ts';
import type { ParsedShortInput, OperationResult } from '../../domain/operations.ts';
import { cadenceText } from '../../domain/schedules.ts';
import { assessZoneBackups, updateZoneBackupRetention } from '../etcd/backups.ts';
import { defined } from '../input/short-input.ts';
import { formatMegabytes, formatTable } from '../text/table.ts';
import { findBackupTarget } from '../etcd/backup-target.ts';
import type { OperationRequest } from '../request.ts';
import type { RequestDependencies, PlanningOptions } from '../sources.ts';
import { readableSecretsWarnings, type AttachedCluster } from '../../domain/attached-cluster.ts';

/**
 * Plans a backup, and shows which older backups retention would keep and delete once the new one is verified.
 *
 * @throws {ClientError} if the zone does not exist or is not active
 */
export async function prepare(
  { context }: RequestDependencies,
  {
    zone: name,
    keepLast,
    keepHourly,
    keepDaily,
    keepWeekly,
    keepMonthly,
    strict,
  }: ParsedShortInput<'EtcdBackupRestore'>,
  { cadence }: PlanningOptions,
): Promise<OperationRequest<'EtcdBackupRestore'>> {
  const rules = defined({
    last: keepLast,
    hourly: keepHourly,
    daily: keepDaily,
    weekly: keepWeekly,
    monthly: keepMonthly,
  });
  const { zone, environment, domain, createdAt, cluster } = await findBackupTarget(name, context);
  const assessment = await assessZoneBackups(context, { zone, createdAt });
  const now = assessment.record;
  const hasNewRules = Object.keys(rules).length > 0;
  const next = hasNewRules ? withRetentionRules(now, rules) : now;
  const { keep, remove } = previewRetentionAfterNextBackup(assessment, next.rules);
  const frequency = cadence === undefined ? 'once' : cadenceText(cadence);
  const change = hasNewRules ? `, as requested (currently ${retentionRulesText(now.rules)})` : '';
  const warnings = cluster === undefined ? [] : attachedClusterWarnings(cluster, context);
  const notices = [
    ...warnings.map((warning) => `warning: ${warning}`),
    ...(remove.length === 0 ? [] : [deletionWarning(zone, remove)]),
  ];
  const rows = [
    ...keep.map(({ backup, because }) => [backup, 'keep', because.join(', ')]),
    ...remove.map((backup) => [backup, 'delete', 'no retention rule keeps it']),
  ];
  return {
    type: 'EtcdBackupRestore',
    id: `backup-${zone}`,
    question: `Back up etcd of ${domain}?`,
    plan: `back up etcd of ${domain} ${frequency}, prove the backup, then keep ${retentionRulesText(next.rules)}${change}:\n\n${formatTable(['backup', '', 'because'], rows)}${warnings.map((warning) => `\n\nwarning: ${warning}`).join('')}`,
    document: {
      zone,
      ...cadence,
      everyMs: cadence?.everyMs ?? null,
      rules: next.rules,
      keep,
      remove,
      ...(cluster && { warnings }),
    },
    ...(notices.length === 0 ? {} : { takesAway: notices.join('\n') }),
    // The approval covers the retention rules, not a list of backups: that list is decided after the test restore.
    hash: JSON.stringify(next.rules),
    input: {
      environment,
      bucket: context.store.bucket,
      zone,
      ...(cluster && { attached: true }),
      ...(strict && { strict }),
    },
    ...(hasNewRules
      ? {
          provide: async () =>
            void (await updateZoneBackupRetention(context, zone, (all) => withRetentionRules(all, rules))),
        }
      : {}),
    done: backedUpText,
  };
}

const attachedClusterWarnings = (
  cluster: AttachedCluster,
  { store }: RequestDependencies['context'],
): string[] => [
  ...readableSecretsWarnings(cluster, store.bucket),
  ...(store.replica === undefined ? [] : ['backups of an attached cluster are not copied to the replica']),
];

const deletionWarning = (zone: string, remove: readonly string[]): string =>
  [
    'Once the new backup is proven, retention deletes these backups:',
    ...remove.map((backup) => `  ${backup}`),
    `To keep one, run "zonewright etcd pin ${zone} <backup>"`,
  ].join('\n');

/** Computes which backups retention would keep and delete if a new backup were proven now. */
export function previewRetentionAfterNextBackup(
  assessment: BackupAssessment,
  rules: Retention,
): RetentionPlan {
  const { backups, problems } = assessment;
  if (problems.some(({ kind }) => kind === 'not checked'))
    return { keep: backups.map(({ backup }) => ({ backup, because: ['retention cannot run'] })), remove: [] };
  // The new backup must sort last, even if the local clock is behind.
  const at = Math.max(Date.now(), ...backups.map(({ startedAt }) => Date.parse(startedAt) + 1));
  const next = { backup: '(the new one)', state: 'proven' as const, startedAt: new Date(at).toISOString() };
  return planDeletions(assessment, rules, [next]);
}

function backedUpText(result: OperationResult<'EtcdBackupRestore'>): string {
  const { backup, verdict, notCompared, snapshot, removed, notRemoved } = result;
  const { secretNotRead, missingFromRecoverySet = [] } = result;
  return [
    `${backup}: ${verdict}, ${formatMegabytes(snapshot.bytes)}, ${snapshot.keys} keys, revision ${snapshot.lastRevision}`,
    ...(notCompared === '' ? [] : [`not compared: ${notCompared}`]),
    ...(secretNotRead === undefined ? [] : [`no Secret was read: ${secretNotRead}`]),
    ...missingFromRecoverySet.map((key) => `warning: the recovery set lacks "${key}"`),
    ...(result.replica === undefined ? [] : [`copied to the replica "${result.replica}"`]),
    ...removed.map((one) => `removed ${one}`),
    ...[...(result.problems ?? []).map(({ text }) => text), ...(result.warnings ?? [])].map(
      (text) => `warning: ${text}`,
    ),
    ...(result.notPinged === undefined ? [] : [`warning: ${result.notPinged}`]),
    ...(result.locked === undefined ? [] : [`Object Lock still protects ${result.locked} expired backups`]),
    ...(notRemoved === undefined ? [] : [`old backups were not removed: ${notRemoved}`]),
  ].join('\n');
}
