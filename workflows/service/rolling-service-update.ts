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
import type { ServiceDescription } from '../../domain/services/state/description.ts';
import { operations, type InputOf } from '../../domain/operations.ts';
import { isRoll, queuedChangeHash } from '../../domain/plans/service/change.ts';
import { runOperation, type Proposal } from '../runtime/run-operation.ts';
import { inParallel } from '../runtime/parallel.ts';
import { updateServiceInPlace } from './adjust.ts';
import type { ServicesRecorder } from './record.ts';
import { commitRoll, prepareRoll, withRollPolicy } from './roll.ts';
import type { RollResult } from '../../domain/operations/services.ts';
import { deliverAndValidateManifests, involvesManifests } from '../compat/stateful-set-manifests.ts';
import { releaseApplication, type ServiceResult } from './application/release.ts';
import { hashWithLivePlans, type LivePlan } from '../../domain/applications/release.ts';
import type { ServiceReleasePlan } from '../../domain/plans/application/plan.ts';
import type { Operation } from '../runtime/operation.ts';
import type { RollPlan } from '../../domain/plans/service/roll.ts';
import { rollWithoutSplit } from '../compat/roll-without-split.ts';
import { GuardedRoll } from './guarded-roll.ts';
import { splitsTraffic } from './soak.ts';
import { planChange, readService, resultIfUpToDate, type ServiceChange } from './plan-change.ts';

type Input = InputOf<'RollingServiceUpdate'>;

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
  if (involvesManifests(plan)) await deliverAndValidateManifests(operation, plan);
  return isRoll(plan)
    ? rollService(operation, plan, found, recorder)
    : updateServiceInPlace(operation, plan, found, recorder);
}

/** Replaces the instances of a service. Traffic moves only to registered instances, and no instance stops while a router can reach it. */
export async function rollService(
  operation: Operation,
  planned: RollPlan,
  described: ServiceDescription,
  recorder: ServicesRecorder,
): Promise<RollResult> {
  const { plan, found } = await prepareRoll(operation, planned, described);
  if (!splitsTraffic(found)) return rollWithoutSplit(operation, plan, found, recorder);
  const roll = new GuardedRoll(operation, plan, found);
  await withRollPolicy(operation, plan, () =>
    roll.returningTrafficOnFailure(async () => {
      // Usually one stage starts all new instances. Without room for both versions, starts and stops alternate.
      for (const [index, stage] of roll.stages.entries()) {
        const number = plan.moves && index + 1;
        const finished =
          'start' in stage
            ? roll.startNewInstances(stage.start, number)
            : roll.stopOldInstances(stage.stop, number);
        await (index === 0 ? inParallel(finished, recorder.beginRoll(plan)) : finished);
      }
      await roll.moveAllTraffic();
      await roll.soak();
      await roll.checkMetricGate();
      await roll.drainOldInstances();
      await roll.waitIfPaused();
    }),
  );
  return commitRoll(operation, plan, recorder, roll);
}

async function releaseService(
  operation: Operation,
  { service, bucket }: Input,
  { releases }: ServiceReleasePlan,
  lives: readonly LivePlan[],
): Promise<RollResult> {
  const results: ServiceResult[] = [];
  for (const [at, plan] of releases.entries())
    results.push(...(await releaseApplication(operation, plan, lives[at] as LivePlan, bucket)));
  return (results.find(({ result }) => result.service === service) as ServiceResult).result;
}
