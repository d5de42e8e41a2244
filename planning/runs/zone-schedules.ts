/** Describes a zone's schedules for the plans of `zone destroy`, `wipe` and `upgrade`. */
import { withAws } from '../../connections/aws.ts';
import { readObjectText } from '../../connections/zone-store.ts';
import { retentionRulesText } from '../../domain/etcd/retention.ts';
import { findZoneSchedules } from '../../connections/state/schedules.ts';
import { cadenceText, scheduleText, backupScheduleId } from '../../domain/schedules.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import type { ZoneAutomation } from '../../domain/plans/zone/carry-over.ts';
import { storedZoneWatchInputSchema, zoneWatchStoreKey } from '../../domain/zone/automation/watch.ts';
import { cadenceOf } from '../../domain/zone/spec/backups.ts';
import { formatAutoReplaceSettings } from '../../domain/zone/spec/machine-fields.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { zoneName } from '../../domain/zone/spec/zone-names.ts';
import { readZoneBackupRetention } from '../etcd/backups.ts';
import type { RequestDependencies } from '../sources.ts';
import { autoReplaceRulesText } from '../zones/watch.ts';

/** Lists the ids of a zone's schedules, or returns `undefined` if Temporal does not respond. */
export const tryListScheduleIds = (
  { temporal }: RequestDependencies,
  zone: string,
): Promise<string[] | undefined> =>
  temporal()
    .then(async (client) => (await findZoneSchedules(client.schedule, zone)).map(({ id }) => id))
    .catch(() => undefined);

export const deletedSchedulesText = (ids: readonly string[] | undefined): string =>
  `deletes schedules: ${ids === undefined ? 'all that the zone has' : ids.join(', ') || 'none'}; its backups are kept`;

export async function readZoneAutomation(
  { context, temporal }: RequestDependencies,
  zone: string,
): Promise<ZoneAutomation> {
  const key = zoneWatchStoreKey(zone);
  const [schedules, { rules }, watch] = await Promise.all([
    temporal().then((client) => findZoneSchedules(client.schedule, zone)),
    readZoneBackupRetention(context, zone),
    withAws(context, (aws) => readObjectText(aws, context.store.bucket, key)),
  ]);
  return {
    schedules,
    rules,
    watch:
      watch === undefined
        ? undefined
        : parseStoredJsonText(storedZoneWatchInputSchema, watch, `watch "${key}"`),
  };
}

/** Describes what an upgrade gives the new zone, from the old zone or from its own file. */
export function carryOverLines(
  from: string,
  { schedules, rules, watch }: ZoneAutomation,
  next: ZoneSpec,
): string[] {
  const to = zoneName(next.zone);
  const ownBackups =
    next.backups === undefined
      ? `Backups: ${to} has no backup schedule, like ${from}; add "backups" to its zone file`
      : `Backups: ${cadenceText(cadenceOf(next.backups))}, as the zone file says`;
  return [
    ...(schedules.length === 0
      ? []
      : [`Schedules: carried over from ${from}: ${schedules.map(scheduleText).join(', ')}`]),
    ...(schedules.some(({ id }) => id === backupScheduleId(to)) ? [] : [ownBackups]),
    `Retention: ${retentionRulesText(rules)}; existing backups and pins stay with ${from}`,
    watch === undefined
      ? `Watch: ${formatAutoReplaceSettings(next.selfReplace)}`
      : `Watch: carried over from ${from}: ${autoReplaceRulesText(watch)}`,
  ];
}
