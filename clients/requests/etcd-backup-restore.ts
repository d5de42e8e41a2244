import type { Backup } from '../../domain/etcd/catalogue.ts';
import { planRetention, rulesText, type Retention } from '../../domain/etcd/retention.ts';
import { withRules, type RetentionRecord } from '../../domain/etcd/retention-record.ts';
import { backupsOf, changeRetentionOf, retentionOf } from '../etcd/backups.ts';
import { duration, megabytes, table } from '../terminal/output.ts';
import { activeZone } from '../zones/find-zone.ts';
import { operationRequest, type OperationRequest, type ResultOf } from './request.ts';
import type { Sources } from './sources.ts';

export interface BackupOptions {
  /** Rules that the zone shall have from now on; it keeps those that are not said. */
  readonly rules?: Partial<Retention>;
  /** Interval of the schedule that it is for. */
  readonly everyMs?: number | undefined;
}

/**
 * A backup, with what would be kept and removed if it were proven now.
 *
 * @throws {ClientError} when there is no such zone, or it is not active
 */
export async function prepareEtcdBackup(
  { context }: Sources,
  name: string,
  { rules = {}, everyMs }: BackupOptions = {},
): Promise<OperationRequest<'EtcdBackupRestore'>> {
  const { zone, environment, domain } = await activeZone(name, context);
  const [backups, now] = await Promise.all([backupsOf(context, zone), retentionOf(context, zone)]);
  const isAsked = Object.keys(rules).length > 0;
  const next = isAsked ? withRules(now, rules) : now;
  const { keep, remove } = retentionAfterNext(backups, next);
  const often = everyMs === undefined ? 'once' : `every ${duration(everyMs)}`;
  const change = isAsked ? `, as you say (now ${rulesText(now.rules)})` : '';
  const rows = [
    ...keep.map(({ backup, because }) => [backup, 'stays', because.join(', ')]),
    ...remove.map((backup) => [backup, 'goes', 'no rule keeps it']),
  ];
  return operationRequest({
    type: 'EtcdBackupRestore',
    id: `backup-${zone}`,
    question: `Back up etcd of ${domain}?`,
    plan: `back up etcd of ${domain} ${often}, prove the backup, then keep ${rulesText(next.rules)}${change}:\n\n${table(['backup', '', 'because'], rows)}`,
    document: { zone, everyMs: everyMs ?? null, rules: next.rules, keep, remove },
    ...(remove.length === 0 ? {} : { takesAway: goingText(zone, remove) }),
    // Which backups go is decided once the new one is proven, so the plan that is approved is its rules.
    hash: JSON.stringify(next.rules),
    input: { environment, bucket: context.store.bucket, zone },
    ...(isAsked
      ? { provide: async () => void (await changeRetentionOf(context, zone, (all) => withRules(all, rules))) }
      : {}),
    done: backedUpText,
  });
}

const goingText = (zone: string, remove: readonly string[]): string =>
  [
    'Once it is proven, no rule keeps these any more:',
    ...remove.map((backup) => `  ${backup}`),
    `"zonewright etcd pin ${zone} <backup>" keeps one for good`,
  ].join('\n');

/** What would stay and go if another backup were proven now. */
export function retentionAfterNext(backups: readonly Backup[], record: RetentionRecord) {
  // It will be the latest, even if this computer's clock is behind.
  const at = Math.max(Date.now(), ...backups.map(({ startedAt }) => Date.parse(startedAt) + 1));
  const next = { backup: '(the new one)', state: 'proven' as const, startedAt: new Date(at).toISOString() };
  return planRetention([next, ...backups], record);
}

function backedUpText(result: ResultOf<'EtcdBackupRestore'>): string {
  const { backup, verdict, notCompared, snapshot, removed, notRemoved } = result;
  return [
    `${backup}: ${verdict}, ${megabytes(snapshot.bytes)}, ${snapshot.keys} keys, revision ${snapshot.lastRevision}`,
    ...(notCompared === '' ? [] : [`not compared: ${notCompared}`]),
    ...removed.map((one) => `removed ${one}`),
    ...(notRemoved === undefined ? [] : [`old backups were not removed: ${notRemoved}`]),
  ].join('\n');
}
