/** Plans what a change to the zone file's `backups` section does to the backup schedule and the retention rules. */
import { DEFAULT_RETENTION, RETENTION_RULES, type Retention } from '../../etcd/retention.ts';
import { isEqualJson } from '../../hash.ts';
import { cadenceText, type Cadence } from '../../schedules.ts';
import { cadenceOf, type BackupsSpec, type DrillSpec } from '../../zone/spec/backups.ts';
import type { Automation } from '../../zone/spec/settings-request.ts';

/** The `backups` section before and after a change. Either is absent if that zone file has none. */
export interface BackupsChange {
  readonly before?: BackupsSpec | undefined;
  readonly after?: BackupsSpec | undefined;
  /** These schedules are set even if their settings are unchanged. */
  readonly missing?: readonly Automation[];
}

/** Returns `undefined` if the section is unchanged and its schedules exist. */
export function diffBackups(
  before: BackupsSpec | undefined,
  after: BackupsSpec | undefined,
  missing: readonly Automation[] = [],
): BackupsChange | undefined {
  if (missing.some((what) => what !== 'watch')) return { before, after, missing };
  return isEqualJson(before ?? null, after ?? null) ? undefined : { before, after };
}

/** The new cadence of the backup schedule: `null` if the schedule is deleted, `undefined` if it is unchanged. */
export function changedCadence({ before, after, missing }: BackupsChange): Cadence | null | undefined {
  const was = before ? cadenceOf(before) : null;
  const is = after ? cadenceOf(after) : null;
  return isEqualJson(was, is) && !missing?.includes('backup schedule') ? undefined : is;
}

/** The new settings of the drill schedule: `null` if the schedule is deleted, `undefined` if it is unchanged. */
export function changedDrill({ before, after, missing }: BackupsChange): DrillSpec | null | undefined {
  const was = before?.drill ?? null;
  const is = after?.drill ?? null;
  return isEqualJson(was, is) && !missing?.includes('drill schedule') ? undefined : is;
}

/**
 * The retention rules to set. A rule that was deleted from the file returns to its default. A rule that the file never
 * had is left alone, because `etcd backup --keep-…` may have set it.
 */
export const changedRules = ({ before, after, missing }: BackupsChange): Partial<Retention> =>
  Object.fromEntries(
    RETENTION_RULES.filter(
      (rule) =>
        before?.keep?.[rule] !== after?.keep?.[rule] ||
        (missing?.includes('backup schedule') && after?.keep?.[rule] !== undefined),
    ).map((rule) => [rule, after?.keep?.[rule] ?? DEFAULT_RETENTION[rule] ?? 0]),
  );

/** Describes a change for a plan, one line each for the schedules and the retention rules. */
export function backupsChangeLines(change: BackupsChange): string[] {
  const cadence = changedCadence(change);
  const drill = changedDrill(change);
  const rules = Object.entries(changedRules(change)).map((rule) => rule.join(' '));
  return [
    ...(cadence === null ? ['the backup schedule is deleted; existing backups are kept'] : []),
    ...(cadence ? [`etcd is backed up ${cadenceText(cadence)}`] : []),
    ...(rules.length === 0 ? [] : [`retention keeps ${rules.join(', ')}`]),
    ...(drill === null ? ['the drill schedule is deleted'] : []),
    ...(drill
      ? [
          `a drill ${cadenceText(cadenceOf(drill))} pays for a temporary copy of the zone, whose workloads have their real secrets and can reach the internet`,
        ]
      : []),
  ];
}
