/** Reads what a service runs, and plans its change from that state. */
import { ApplicationFailure } from '@temporalio/workflow';
import type { ServiceDescription } from '../../domain/services/state/description.ts';
import type { InputOf } from '../../domain/operations.ts';
import { isEqualJson } from '../../domain/hash.ts';
import { specOfQueuedChange } from '../../domain/plans/service/change.ts';
import { formatServiceInstanceRange } from '../../domain/services/state/instances.ts';
import {
  correctedRecord,
  runningServiceOf,
  type RecordedService,
} from '../../domain/services/state/record.ts';
import { makePlan } from '../runtime/plan.ts';
import { inParallel } from '../runtime/parallel.ts';
import { createServicesRecorder, type ServicesRecorder } from './record.ts';
import type { RollResult } from '../../domain/operations/services.ts';
import { compareWithCluster } from './application/release.ts';
import type { LivePlan } from '../../domain/applications/release.ts';
import type { Operation } from '../runtime/operation.ts';
import type { PlannerResult } from '../../domain/plans/planners.ts';

type Input = InputOf<'RollingServiceUpdate'>;

interface ServiceState {
  readonly found: ServiceDescription;
  readonly recorded: RecordedService | undefined;
  readonly recorder: ServicesRecorder;
}

export interface ServiceChange extends ServiceState {
  readonly plan: PlannerResult<'RollingServiceUpdate'>;
  /** For each release of an application in the plan, what it does to the cluster. */
  readonly lives: readonly LivePlan[];
}

export async function readService(operation: Operation, input: Input): Promise<ServiceState> {
  const { zone, bucket, service } = input;
  const named = { bucket, zone, services: [service] };
  const [zoneState, found] = await inParallel(
    operation.read['services.ground'](named, `reading the stored state of the services of ${zone}`),
    operation.read['service.look']({ service }, `describing ${service}`, zone),
  );
  assertNoAutoscalers(service, found);
  const recorder = createServicesRecorder(operation, input, zoneState.recorded);
  await syncRecordWithRunningServices(recorder, zoneState.recorded, { [service]: found });
  return { found, recorded: zoneState.recorded[service], recorder };
}

export async function planChange(
  operation: Operation,
  input: Input,
  state: ServiceState,
): Promise<ServiceChange> {
  const spec = specOfQueuedChange(input, state.recorded);
  const running = runningServiceOf(state.found);
  const plan = await makePlan(operation, 'RollingServiceUpdate', { ...input, spec, running });
  const lives: LivePlan[] = [];
  if ('releases' in plan)
    for (const release of plan.releases) lives.push(await compareWithCluster(operation, release));
  return { ...state, plan, lives };
}

/** A queued roll has nothing to do if the roll before it was rolled back to exactly the requested spec. */
export function resultIfUpToDate(input: Input, { found, recorded }: ServiceState): RollResult | undefined {
  const [current, ...others] = runningServiceOf(found).generations;
  const isUpToDate =
    others.length === 0 &&
    input.together === undefined &&
    !input.restart &&
    recorded?.committed === undefined &&
    isEqualJson(recorded?.spec, specOfQueuedChange(input, recorded));
  if (!current || !isUpToDate) return undefined;
  const instances = formatServiceInstanceRange(input.service, current);
  return { service: input.service, version: current.version, instances, stopped: '', cut: [] };
}

/** Updates the zone's `services.json` to match the running services. A client makes the same correction for its plan. */
export async function syncRecordWithRunningServices(
  recorder: ServicesRecorder,
  recorded: Readonly<Record<string, RecordedService>>,
  running: Readonly<Record<string, ServiceDescription>>,
): Promise<void> {
  const wrong = Object.entries(running).flatMap(([service, found]) => {
    const known = recorded[service];
    const right = known && correctedRecord(known, found);
    return right === undefined || right === known ? [] : [[service, right] as const];
  });
  if (wrong.length > 0) await recorder.note(Object.fromEntries(wrong));
}

/** Throws if a HorizontalPodAutoscaler targets the service, because it would change the instance count during a roll. */
export function assertNoAutoscalers(service: string, { autoscalers }: ServiceDescription): void {
  if (autoscalers.length === 0) return;
  throw ApplicationFailure.nonRetryable(
    `Cannot roll "${service}": HorizontalPodAutoscaler ${autoscalers.map((name) => `"${name}"`).join(', ')} scales its instances; remove it and set num_instances, or add it to the manifests of a service with "from"`,
    'GateFailed',
  );
}
