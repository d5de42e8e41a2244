import { drillId } from '../../domain/etcd/drill-settings.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { backupScheduleId } from '../../domain/schedules.ts';
import { findSchedule, type ScheduleClient } from './schedules.ts';
import type { Automation } from '../../domain/zone/spec/settings-request.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { watchesOf } from '../../domain/plans/zone/watches.ts';

/** The part of Temporal's client that is used here. */
interface Client {
  readonly schedule: ScheduleClient;
  readonly workflow: {
    getHandle(id: string): { describe(): Promise<{ readonly status: { readonly name: string } }> };
  };
}

interface MissingAutomation {
  readonly missing: Automation[];
  readonly warnings: readonly string[];
}

/** Finds the schedules and the watch that a zone's file asks for and Temporal lacks. A failure becomes a warning. */
export async function findMissingAutomation(
  temporal: () => Promise<Client>,
  { zone, spec }: ZoneManifest,
): Promise<MissingAutomation> {
  const lacks = async (id: string): Promise<boolean> =>
    !(await findSchedule((await temporal()).schedule, id));
  const { backups } = spec;
  const missing: Automation[] = [];
  try {
    if (backups && (await lacks(backupScheduleId(zone)))) missing.push('backup schedule');
    if (backups?.drill && (await lacks(drillId(zone)))) missing.push('drill schedule');
    for (const { name, workflowId } of watchesOf(zone, spec))
      if (!(await isRunning(await temporal(), workflowId))) missing.push(name);
  } catch (error) {
    return {
      missing: [],
      warnings: [`cannot check the schedules and the watch of ${zone}: ${reasonOf(error)}`],
    };
  }
  const warnings = missing.map(
    (what) =>
      `${zone} has no ${what}, although its zone file asks for one; "zonewright zone update" brings it back`,
  );
  return { missing, warnings };
}

async function isRunning(client: Client, workflowId: string): Promise<boolean> {
  try {
    return (await client.workflow.getHandle(workflowId).describe()).status.name === 'RUNNING';
  } catch (error) {
    if ((error as Error).name === 'WorkflowNotFoundError') return false;
    throw error;
  }
}
