/** Asks a zone what its services run. The record in the zone store goes out of date when an operation is terminated. */
import { WorkflowFailedError, type Client } from '@temporalio/client';
import { ClientError } from '../../connections/errors.ts';
import { chunksOf } from '../../domain/pagination.ts';
import type { ApplyRequest } from '../../domain/plans/service/apply.ts';
import type { ZoneState } from '../../domain/services/state/zone-state.ts';
import {
  correctedRecord,
  runningServiceOf,
  type RunningService,
} from '../../domain/services/state/record.ts';
import type { RequestDependencies } from '../sources.ts';
import { runQueryWorkflow } from '../zones/inspect.ts';
import type { ServiceDescription } from '../../domain/services/state/description.ts';

type Descriptions = Record<string, ServiceDescription>;

/** Services per query. */
const BATCH = 20;

/** Leaves out the services that cannot be described, as when Temporal or the zone does not respond. */
export async function describeRunningServices(
  temporal: () => Promise<Client>,
  zone: string,
  names: readonly string[],
): Promise<Descriptions> {
  // A plan can be printed without Temporal. Starting the operation reports why it is unreachable.
  const client = await temporal().catch(() => undefined);
  const describe = async (services: readonly string[]): Promise<Descriptions | undefined> => {
    try {
      return (
        client && (await runQueryWorkflow<Descriptions>(client, 'LookAtGenerations', { zone, services }))
      );
    } catch (error) {
      if (error instanceof ClientError || error instanceof WorkflowFailedError) return undefined;
      throw error;
    }
  };
  return Object.assign({}, ...(await Promise.all(chunksOf(names, BATCH).map(describe)))) as Descriptions;
}

export type PlanningState = Pick<ApplyRequest, 'ground' | 'running'>;

/**
 * The state that the operation will plan from, once it has corrected the record. If the zone does not respond, the record is
 * used unchanged.
 */
export async function withRunningServices(
  { temporal }: RequestDependencies,
  state: ZoneState,
  names: readonly string[],
): Promise<PlanningState> {
  const recorded = { ...state.recorded };
  const running: Record<string, RunningService> = { ...recorded };
  for (const [service, found] of Object.entries(await describeRunningServices(temporal, state.zone, names))) {
    running[service] = runningServiceOf(found);
    const corrected = recorded[service] && correctedRecord(recorded[service], found);
    if (corrected) recorded[service] = corrected;
    else delete recorded[service];
  }
  return { ground: { ...state, recorded }, running };
}
