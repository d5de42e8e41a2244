/**
 * Plans which schedules, retention rules and zone watch an upgrade copies to the new zone. What the old zone has now
 * is copied, whether its file or a command set it, unless the new zone's file changes that setting.
 */
import { withRules, type Retention } from '../../etcd/retention.ts';
import { isEqualJson } from '../../hash.ts';
import { drillId } from '../../etcd/drill-settings.ts';
import { type StoredSchedule, backupScheduleId } from '../../schedules.ts';
import type { ZoneSpec } from '../../zone/spec/spec.ts';
import { zoneName } from '../../zone/spec/zone-names.ts';
import type { ZoneManifest } from '../../zone/state/zone-manifest.ts';
import { changedCadence, changedDrill, changedRules } from './backup-settings.ts';
import type { StoredZoneWatchInput } from '../../zone/automation/watch.ts';

/** What runs unattended for a zone. */
export interface ZoneAutomation {
  readonly schedules: readonly StoredSchedule[];
  readonly rules: Retention;
  readonly watch: StoredZoneWatchInput | undefined;
}

/** The operations whose input refers to nothing of the old zone but its name. */
const PORTABLE_TYPES: readonly string[] = ['EtcdBackupRestore', 'CheckDrift', 'RecoveryDrill'];

/** Returns the settings to give the new zone. The watch still needs the new zone's `createdAt`. */
export function planCarryOver(
  { zone, spec: old, createdAt }: Pick<ZoneManifest, 'zone' | 'spec' | 'createdAt'>,
  { schedules, rules, watch }: ZoneAutomation,
  next: ZoneSpec,
): ZoneAutomation {
  const to = zoneName(next.zone);
  const change = { before: old.backups, after: next.backups };
  // A file without `backups` changes nothing: an upgrade never leaves the new zone without the old one's backups.
  const hasOwnSchedule = Boolean(changedCadence(change));
  const carriesWatch =
    watch?.createdAt === createdAt && isEqualJson(old.selfReplace ?? null, next.selfReplace ?? null);
  return {
    schedules: schedules
      .filter(({ id, type }) => PORTABLE_TYPES.includes(type) && id.endsWith(`-${zone}`))
      .filter(({ id }) => !(hasOwnSchedule && id === backupScheduleId(zone)))
      .filter(({ id }) => !(id === drillId(zone) && next.backups && changedDrill(change) !== undefined))
      .map((schedule) => {
        const id = `${schedule.id.slice(0, -zone.length)}${to}`;
        return { ...schedule, id, zone: to, input: { ...schedule.input, zone: to, actor: `schedule:${id}` } };
      }),
    rules: next.backups === undefined ? rules : withRules(rules, changedRules(change)),
    watch: carriesWatch ? { ...watch, zone: to } : undefined,
  };
}
