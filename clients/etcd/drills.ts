/** Reads the outcomes of a zone's recovery drills from their operation records. */
import { withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { drillId } from '../../domain/etcd/drill-settings.ts';
import { recoveryReportSchema, recoveryTimeText, type RecoveryReport } from '../../domain/recovery/report.ts';
import { printable } from '../../domain/text/printable.ts';
import { formatTime } from '../../domain/text/time.ts';
import { operationSummaryFromRecord, readOperationRecords } from '../runs/records.ts';

export interface DrillSummary {
  readonly operation: string;
  /** `done`, `failed` or `aborted`. */
  readonly state: string;
  readonly startedAt: string;
  readonly error?: string;
  /** Present if the drill passed. */
  readonly result?: RecoveryReport;
}

/** Returns the latest drill and, if that did not pass, the latest one that did. */
export const readLatestDrills = (context: ZonewrightContext, zone: string): Promise<DrillSummary[]> =>
  withAws(context, async (aws) => {
    const drills: DrillSummary[] = [];
    for await (const record of readOperationRecords(aws, context.store.bucket, { idPrefix: drillId(zone) })) {
      const { operation, state, startedAt } = operationSummaryFromRecord(record);
      const result = recoveryReportSchema.safeParse(record['result']).data;
      if (result !== undefined) return [...drills, { operation, state, startedAt, result }];
      if (drills.length === 0) drills.push({ operation, state, startedAt, error: record.error ?? '' });
    }
    return drills;
  });

export function drillLines(zone: string, drills: readonly DrillSummary[]): string[] {
  if (drills.length === 0)
    return [`Drill: none yet; "zonewright etcd drill ${zone}" measures the recovery time`];
  return drills.map(({ operation, state, startedAt, error = '', result }) => {
    const ending = state === 'failed' ? `failed: ${printable(error.split('\n')[0] ?? '')}` : state;
    const unready =
      result?.withoutAws?.flatMap(({ service, problem }) => (problem === undefined ? [] : service)) ?? [];
    const note = unready.length === 0 ? '' : `; not ready without access to AWS: ${unready.join(', ')}`;
    const outcome = result ? `recovered in ${recoveryTimeText(result)}${note}` : ending;
    return `Drill ${operation}, ${formatTime(startedAt)}: ${outcome}`;
  });
}
