/**
 * Releases an application as a whole, for ApplyServices and RollingServiceUpdate.
 *
 * 1. Have the border compare the manifests with the cluster. The user's approval covers the result.
 * 2. Open the release. Undo: put back every object that it has changed, and delete its trials.
 * 3. Run the hooks that come first, such as a migration. No undo.
 * 4. Start, try and hand over the new versions of all Deployments (`rollOut` in `rolling-service-update.ts`).
 * 5. Commit point: delete what the manifests no longer have, and record the revision of each service.
 */
import { ApplicationFailure, CancellationScope } from '@temporalio/workflow';
import {
  changesRecord,
  recordedServicesOf,
  type ReleasePlan,
} from '../../../domain/plans/application/plan.ts';
import {
  changesCluster,
  isIncomplete,
  startsNewPods,
  type LivePlan,
  type Release,
} from '../../../domain/applications/release.ts';
import { DEFAULT_DRAIN_SECONDS } from '../../../domain/discovery/values.ts';
import { MINUTE } from '../../../domain/durations.ts';
import type { PlannedStep } from '../../../domain/plan.ts';
import { formatServiceInstanceRange } from '../../../domain/services/state/instances.ts';
import { readRecordedServices } from '../../shared/services.ts';
import { scheduleMutation, scheduleReadOnlyActivity } from '../../runtime/activities.ts';
import type { Operation } from '../../runtime/operation.ts';
import { pollingOptions } from '../../runtime/retries.ts';
import { applyPlan } from '../../runtime/steps.ts';
import type { RollResult } from '../../../domain/operations/services.ts';
import { serviceWaitOptions, stepDeadlineMs, waitUntilPodsDrained } from '../waits.ts';
import { ReleaseRecorder, podsOf } from './record.ts';
import { DeploymentRollout } from './rollout.ts';
import { releaseWaitOptions } from './waits.ts';
import { requestForBorder } from '../../../domain/plans/application/batches.ts';
import type { CheckResult } from '../../../domain/services/health/check-results.ts';
import { runningText } from '../../../domain/services/spec/without-deployment.ts';
import { stayText } from '../../../domain/applications/way-back.ts';
import { withdrawnVersionsOf } from '../../../domain/plans/application/route-guard.ts';
import { warn } from './hooks.ts';

export interface ServiceResult {
  /** `rolled` if its pods were replaced or started. */
  readonly kind: 'rolled' | 'adjusted' | 'unchanged';
  readonly result: RollResult;
}

export interface ReleaseResult {
  readonly services: readonly ServiceResult[];
  readonly checks: readonly CheckResult[];
  /** A sentence for each object that was not put back, or has lost another writer's change. */
  readonly warnings?: readonly string[];
}

/** Changes nothing in the cluster, and so needs no approval. */
export async function compareWithCluster(operation: Operation, plan: ReleasePlan): Promise<LivePlan> {
  const { zone, options } = plan;
  const request = requestForBorder(plan);
  const { application, bundle } = request;
  if (operation.input.applications?.includes(application) === false)
    throw ApplicationFailure.nonRetryable(
      `Cannot release ${application}: the operation has not locked it; review the plan again`,
      'Conflict',
    );
  const summary = `delivering the manifests of ${application}`;
  if (bundle !== undefined)
    await scheduleMutation['manifests.deliver'](
      { zone, service: application, purpose: 'plan', wanted: bundle },
      operation,
      {
        ...pollingOptions(options.giveUpSeconds * 1_000),
        summary,
      },
    );
  const live = await operation.waitOrThrow['application.plan'](
    { request, operation: operation.id },
    {
      what: `the API server to compare ${application} with the cluster`,
      zone,
      attemptMs: 10 * MINUTE,
      giveUpMs: 10 * MINUTE,
    },
  );
  if (live.refusals.length === 0) return live;
  const reasons = live.refusals.map(({ label, reason }) => `${label}: ${reason}`).join('; ');
  throw ApplicationFailure.nonRetryable(
    `Cannot apply the manifests of "${application}": ${reasons}`,
    'InvalidInput',
  );
}

/** Opens the release, has `rollOut` replace and check the pods, and commits. */
export async function withRelease(
  operation: Operation,
  plan: ReleasePlan,
  live: LivePlan,
  bucket: string,
  rollOut: (rollout: DeploymentRollout) => Promise<CheckResult[]>,
): Promise<ReleaseResult> {
  const { zone, request, options } = plan;
  const services = recordedServicesOf(plan);
  if (!changesCluster(live) && (isIncomplete(live) || !changesRecord(plan)))
    return { services: resultOf(plan, live, {}), checks: [], ...warningsOf(plan, live) };
  const release: Release = {
    ...request,
    live,
    operation: operation.id,
    startedAt: new Date().toISOString(),
    ...(request.poolsScale && { newNodes: await possibleNewNodes(operation, plan, bucket) }),
  };
  const names = [
    ...services.map(({ service }) => service),
    ...request.removed.map(({ service }) => service),
    ...plan.superseded,
    ...(plan.ended ?? []),
  ];
  const recorded = await readRecordedServices(operation, { bucket, zone }, names);
  const recorder = new ReleaseRecorder(operation, { bucket, zone }, plan, live, recorded);
  const drainSeconds = Math.max(0, ...services.map(({ spec }) => spec.drain_seconds));
  operation.stepGiveUpMs = stepDeadlineMs({ options, spec: { drain_seconds: drainSeconds } });
  if (request.bundle !== undefined) {
    const { zone: _onBorder, ...wait } = releaseWaitOptions(
      plan,
      `a "pki" Temporal worker to deliver the manifests of ${request.application}`,
    );
    await operation.waitFor['manifests.deliver'](
      { zone, service: request.application, purpose: 'release', wanted: request.bundle },
      wait,
    );
  }
  reportNotesOfUndo(operation, plan);
  const rollout = new DeploymentRollout(operation, plan, live, release);
  const rollsBack = services.some(({ spec }) => spec.strategy?.on_failure === 'roll-back');
  const checks = await operation.withFailurePolicy(rollsBack ? 'roll-back' : undefined, async () => {
    await applyPlan(operation, rollout.traffic.splitSteps());
    await applyPlan(operation, [releaseStep(plan, live)]);
    await recorder.begin();
    return services.length > 0 ? rollOut(rollout) : [];
  });
  let notes: readonly string[] | undefined;
  await operation.passCommitPoint(`${request.application} is released`, async () => {
    for (const { service } of request.removed)
      await deregisterService(
        operation,
        plan,
        service,
        recorded[service]?.spec.drain_seconds ?? DEFAULT_DRAIN_SECONDS,
      );
    await stopNumberedInstances(operation, plan, live);
    notes = await operation.asStep(`settle ${request.application}`, () =>
      operation.waitFor['application.settle'](
        { release },
        releaseWaitOptions(plan, `the objects that ${request.application} no longer needs to go`),
      ),
    );
    await recorder.finish();
  });
  return { services: resultOf(plan, live, rollout.traffic.cut), checks, ...warningsOf(plan, live, notes) };
}

/** @throws {ApplicationFailure} if a rollback has left a part of the later version running */
function warningsOf(
  { request }: ReleasePlan,
  live: LivePlan,
  notes?: readonly string[],
): Pick<ReleaseResult, 'warnings'> {
  const warnings = [...live.stays.map((one) => `Not put back: ${stayText(one)}`), ...(notes ?? [])];
  if (!isIncomplete(live)) return warnings.length > 0 ? { warnings } : {};
  const first = `A part of the later version of ${request.application} still runs. Remove the cause, and apply the earlier manifests`;
  throw ApplicationFailure.nonRetryable([first, ...warnings].join('\n'), 'GateFailed');
}

/** Adds to the error of a failed or aborted release what its undo has left. */
function reportNotesOfUndo(operation: Operation, { zone, request: { application } }: ReleasePlan): void {
  operation.afterFailure(async ({ kept, undone, stuck }) => {
    if (!kept && (!undone.includes(releaseStepId(application)) || stuck.length > 0)) return;
    const notes = await CancellationScope.nonCancellable(() =>
      scheduleReadOnlyActivity['application.undone'](
        { application, operation: operation.id },
        { ...pollingOptions(MINUTE), summary: `reading what the undo of ${application} has left` },
        zone,
      ),
    );
    for (const note of notes) warn(operation, note);
  });
}

const releaseStepId = (application: string): string => `applications/${application}`;

/** A trial waits for half of `--give-up`, which leaves the other half for releasing without new nodes. */
async function possibleNewNodes(
  operation: Operation,
  { zone, options }: ReleasePlan,
  bucket: string,
): Promise<NonNullable<Release['newNodes']>> {
  const pools = await operation.read['pools.belowMaximum'](
    { bucket, zone },
    'checking whether a pool can grow',
  );
  return { pools, waitMs: (options.giveUpSeconds * 1_000) / 2 };
}

function releaseStep(plan: ReleasePlan, live: LivePlan): PlannedStep {
  const { zone } = plan;
  const { application, deployments, namespace } = plan.request;
  // The step creates the namespace of each entry, and undoes only the entries with a hash.
  const names =
    namespace === undefined ? deployments : [{ service: application, name: application, namespace }];
  const hashes = new Map(
    live.deployments.filter(startsNewPods).map(({ service, hash }) => [service, { hash }]),
  );
  return {
    step: releaseStepId(application),
    kind: 'application-release',
    name: `${zone}-${application}`,
    summary: `opening the release of ${application}`,
    plan: {
      application,
      deployments: [
        ...names.map((one) => ({
          service: one.service,
          name: one.name,
          namespace: one.namespace,
          ...hashes.get(one.service),
        })),
        ...withdrawnVersionsOf(plan, live),
      ],
    },
  };
}

async function deregisterService(
  operation: Operation,
  { zone, options }: ReleasePlan,
  service: string,
  drainSeconds: number,
): Promise<void> {
  await operation.asStep(`remove ${service}`, async () => {
    const instances = await operation.read['service.instances']({ service }, `describing ${service}`, zone);
    await operation.mutate['service.undefine'](
      { service },
      `removing ${service} from the HAProxy routers`,
      zone,
    );
    await waitUntilPodsDrained(
      operation,
      { zone, service, options },
      instances.map(({ instance }) => instance),
      drainSeconds,
    );
  });
}

/** Ends the StatefulSets of the services that have become Deployments. */
async function stopNumberedInstances(
  operation: Operation,
  { zone, options }: ReleasePlan,
  live: LivePlan,
): Promise<void> {
  for (const { service, numbered } of live.deployments.filter((one) => one.numbered.length > 0)) {
    const text = numbered.map((one) => formatServiceInstanceRange(service, one)).join(', ');
    await operation.asStep(`stop ${text}`, async () => {
      await operation.waitFor['service.retire'](
        { service, going: numbered },
        serviceWaitOptions({ zone, service, options }, `${text} to stop`),
      );
      const stopped = numbered.map(({ generation }) => generation);
      await operation.mutate['service.settle'](
        { service, stopped },
        `deleting the StatefulSets of ${service}`,
        zone,
      );
    });
  }
}

function resultOf(
  { services, withoutDeployment }: ReleasePlan,
  live: LivePlan,
  cut: DeploymentRollout['traffic']['cut'],
): ServiceResult[] {
  const changesObjects = live.changes.length + live.deletions.length > 0 || live.isUnfinished;
  if (withoutDeployment) {
    const { service, spec, version, isRecorded } = withoutDeployment;
    const instances = runningText(service, { spec, generations: [] });
    const kind = isRecorded && !changesObjects ? 'unchanged' : 'adjusted';
    return [{ kind, result: { service, version, instances, stopped: '', cut: [] } }];
  }
  return services.map(({ service, version, isRecorded }, at) => {
    const change = live.deployments[at] as LivePlan['deployments'][number];
    const isRolled = startsNewPods(change);
    const stopped =
      isRolled && change.formerCount > 0
        ? formatServiceInstanceRange(service, podsOf(version, change.formerCount))
        : '';
    const instances = formatServiceInstanceRange(service, podsOf(version, change.count));
    const kind = isRolled
      ? 'rolled'
      : change.method === 'none' && isRecorded && !changesObjects
        ? 'unchanged'
        : 'adjusted';
    return { kind, result: { service, version, instances, stopped, cut: cut[service] ?? [] } };
  });
}
