/**
 * RollingServiceUpdate: brings one service to a new spec without dropping requests.
 *
 * `rollOut` has the steps for both kinds of workload: a service's StatefulSets (`rollService`), and the Deployments of an
 * application from Kubernetes manifests (`releaseApplication`).
 *
 * 1. Start the new pods in batches, and pause at each step of the canary. Undo: drain and delete them, and put back the
 *    service definition and every changed object.
 * 2. Move the traffic to them. The old pods keep running. After any failure, the traffic moves back first.
 * 3. Wait for the soak time and the metric gate, and until the old pods have no connections.
 * 4. A Deployment adopts its new pods, and replaces the remaining old ones. Undo: restore its pod template.
 * 5. Commit point, if every check of the plan has a result: delete what is old, and record the revision.
 *
 * If no instance has to be replaced, `updateServiceInPlace` scales the running generation instead. `steps.ts` links each step
 * that has an undo to its resource handler.
 */
import type { ServiceDescription } from '../../domain/services/state/description.ts';
import { operations, type InputOf } from '../../domain/operations.ts';
import { isRoll, queuedChangeHash } from '../../domain/plans/service/change.ts';
import { runOperation, type Proposal } from '../runtime/run-operation.ts';
import { updateServiceInPlace } from './adjust.ts';
import type { ServicesRecorder } from './record.ts';
import { commitRoll, prepareRoll, withRollPolicy } from './roll.ts';
import type { RollResult } from '../../domain/operations/services.ts';
import { withRelease, type ReleaseResult, type ServiceResult } from './application/release.ts';
import { hashWithLivePlans, type LivePlan } from '../../domain/applications/release.ts';
import type { ReleasePlan, ServiceReleasePlan } from '../../domain/plans/application/plan.ts';
import type { Operation } from '../runtime/operation.ts';
import type { RollPlan } from '../../domain/plans/service/roll.ts';
import { StatefulSetRoll } from './stateful-set-roll.ts';
import { planChange, readService, resultIfUpToDate, type ServiceChange } from './plan-change.ts';
import type { CheckResult } from '../../domain/services/health/check-results.ts';
import { unservedField } from '../../domain/applications/unserved.ts';
import type { RolloutChecks } from './checks.ts';
import type { Workload } from './workload.ts';

type Input = InputOf<'RollingServiceUpdate'>;
type CheckedWorkload = Workload & { readonly checks: RolloutChecks };

export const rollingServiceUpdate = (raw: unknown): Promise<RollResult> =>
  runOperation(operations.RollingServiceUpdate, raw, {
    async plan(operation, input): Promise<Proposal<ServiceChange | undefined>> {
      await operation.authorization.checkRelease(input);
      const action = `roll ${input.service} of ${input.zone}`;
      // The plan of a queued roll depends on the roll before it, so the user approves the request instead.
      if (input.queued) return { plan: undefined, hash: queuedChangeHash(input.zone, input), action };
      const change = await planChange(operation, input, await readService(operation, input));
      return { plan: change, hash: hashWithLivePlans(change.plan.hash, change.lives), action };
    },

    async apply(operation, input, change) {
      if (change) return changeService(operation, input, change);
      const state = await readService(operation, input);
      return (
        resultIfUpToDate(input, state) ??
        changeService(operation, input, await planChange(operation, input, state))
      );
    },
  });

async function changeService(
  operation: Operation,
  input: Input,
  { plan, lives, found, recorder }: ServiceChange,
): Promise<RollResult> {
  if ('releases' in plan) return releaseService(operation, input, plan, lives);
  return isRoll(plan)
    ? rollService(operation, plan, found, recorder)
    : updateServiceInPlace(operation, plan, found, recorder);
}

/** The new pods and their requests are watched during every step. */
async function rollOut(workload: CheckedWorkload): Promise<CheckResult[]> {
  const { checks } = workload;
  await workload.run(async () => {
    await workload.startPods((canary) => checks.tryCanary(canary));
    await workload.shiftTraffic();
    await checks.soak();
    await workload.together(async () => {
      await checks.metricGates();
      await workload.drainOldPods();
      await checks.waitIfPaused();
    });
    await workload.handOver?.();
    return resultsOf(workload);
  });
  // The routes may have been judged once more.
  return resultsOf(workload);
}

function resultsOf(workload: CheckedWorkload): CheckResult[] {
  workload.recordResults();
  return workload.checks.requireResults();
}

/** Replaces the instances of a service. Traffic moves only to registered instances, and no instance stops while a router can reach it. */
export async function rollService(
  operation: Operation,
  plan: RollPlan,
  found: ServiceDescription,
  recorder: ServicesRecorder,
): Promise<RollResult> {
  prepareRoll(operation, plan, found);
  const roll = new StatefulSetRoll(operation, plan, found, recorder);
  const checks = await withRollPolicy(operation, plan, () => rollOut(roll));
  return commitRoll(operation, plan, recorder, roll, checks);
}

export const releaseApplication = (
  operation: Operation,
  plan: ReleasePlan,
  live: LivePlan,
  bucket: string,
): Promise<ReleaseResult> => withRelease(operation, plan, live, bucket, rollOut);

async function releaseService(
  operation: Operation,
  { service, bucket }: Input,
  { releases }: ServiceReleasePlan,
  lives: readonly LivePlan[],
): Promise<RollResult> {
  const results: ReleaseResult[] = [];
  for (const [at, plan] of releases.entries())
    results.push(await releaseApplication(operation, plan, lives[at] as LivePlan, bucket));
  const own = results.flatMap(({ services }) => services).find(({ result }) => result.service === service);
  const warnings = results.flatMap((one) => one.warnings ?? []);
  return {
    ...(own as ServiceResult).result,
    checks: results.flatMap(({ checks }) => checks),
    ...(warnings.length > 0 && { warnings }),
    ...unservedField(lives),
  };
}
