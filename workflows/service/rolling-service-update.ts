/**
 * RollingServiceUpdate: brings one service to a new spec without dropping requests.
 *
 * A roll (`rollService`) replaces the instances:
 *
 * 1. Set the disruption budget and the placement. Undo: restore the previous ones.
 * 2. Create the new generation and update the service definition. Undo: restore the definition, then drain and
 *    delete the generation.
 * 3. Start the new instances in batches, and pause at each step of the canary.
 * 4. Move all traffic to them. The old instances keep running. After any failure, the traffic moves back first.
 * 5. Wait for the soak time and the metric gate, and until the old instances have no connections.
 * 6. Commit point: stop and delete the old generations, and record the revision.
 *
 * A service from manifests is a Deployment, and is released with its application: see `application/release.ts`.
 *
 * If no instance has to be replaced, `updateServiceInPlace` scales the running generation instead. `steps.ts` links each step
 * that has an undo to its resource handler.
 */
import { ApplicationFailure } from '@temporalio/workflow';
import type { ServiceDescription } from '../../activities/service/describe.ts';
import { operations, type InputOf } from '../../domain/operations.ts';
import { isEqualJson } from '../../domain/hash.ts';
import { isRoll, queuedChangeHash, specOfQueuedChange } from '../../domain/plans/service/change.ts';
import { formatServiceInstanceRange } from '../../domain/services/state/instances.ts';
import {
  correctedRecord,
  runningServiceOf,
  type RecordedService,
} from '../../domain/services/state/record.ts';
import { obtainPlanApproval } from '../runtime/approval.ts';
import { makePlan } from '../runtime/plan.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { inParallel } from '../runtime/parallel.ts';
import { updateServiceInPlace } from './adjust.ts';
import { createServicesRecorder, type ServicesRecorder } from './record.ts';
import { rollService, type RollResult } from './roll.ts';
import { deliverAndValidateManifests, involvesManifests } from '../compat/stateful-set-manifests.ts';
import { compareWithCluster, releaseApplication, type ServiceResult } from './application/release.ts';
import { hashWithLivePlans, type LivePlan } from '../../domain/applications/release.ts';
import type { ServiceReleasePlan } from '../../domain/plans/application/plan.ts';
import type { Operation } from '../runtime/operation.ts';

export const rollingServiceUpdate = (raw: unknown): Promise<RollResult> =>
  runOperation(operations.RollingServiceUpdate, raw, async (operation, input) => {
    const { zone, bucket, service } = input;
    const what = `roll ${service} of ${zone}`;
    if (input.queued) await obtainPlanApproval(operation, queuedChangeHash(zone, input), what);
    const named = { bucket, zone, services: [service] };
    const [zoneState, found] = await inParallel(
      operation.read['services.ground'](named, `reading the stored state of the services of ${zone}`),
      operation.read['service.look']({ service }, `describing ${service}`, zone),
    );
    assertNoAutoscalers(service, found);
    const recorder = createServicesRecorder(operation, input, zoneState.recorded);
    await syncRecordWithRunningServices(recorder, zoneState.recorded, { [service]: found });
    const running = runningServiceOf(found);
    const recorded = zoneState.recorded[service];
    const spec = specOfQueuedChange(input, recorded);
    const [current, ...others] = running.generations;
    const isUpToDate =
      others.length === 0 &&
      input.together === undefined &&
      !input.restart &&
      recorded?.committed === undefined &&
      isEqualJson(recorded?.spec, spec);
    // Nothing to do if the previous queued roll was rolled back to exactly the spec that this roll requests.
    if (input.queued && current && isUpToDate)
      return {
        service,
        version: current.version,
        instances: formatServiceInstanceRange(service, current),
        stopped: '',
        cut: [],
      };
    const plan = await makePlan(operation, 'RollingServiceUpdate', { ...input, spec, running });
    if ('releases' in plan) return releaseService(operation, plan, input, what);
    await obtainPlanApproval(operation, plan.hash, what);
    if (involvesManifests(plan)) await deliverAndValidateManifests(operation, plan);
    return isRoll(plan)
      ? rollService(operation, plan, found, recorder)
      : updateServiceInPlace(operation, plan, found, recorder);
  });

async function releaseService(
  operation: Operation,
  { releases, hash }: ServiceReleasePlan,
  { service, bucket }: InputOf<'RollingServiceUpdate'>,
  what: string,
): Promise<RollResult> {
  const lives: LivePlan[] = [];
  for (const plan of releases) lives.push(await compareWithCluster(operation, plan));
  await obtainPlanApproval(operation, hashWithLivePlans(hash, lives), what);
  const results: ServiceResult[] = [];
  for (const [at, plan] of releases.entries())
    results.push(...(await releaseApplication(operation, plan, lives[at] as LivePlan, bucket)));
  return (results.find(({ result }) => result.service === service) as ServiceResult).result;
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
