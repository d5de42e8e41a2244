/** The beginning and the end of a roll. `rolling-service-update.ts` has the steps in between. */
import { TemporalFailure } from '@temporalio/workflow';
import { MINUTE } from '../../domain/durations.ts';
import type { ServiceDescription } from '../../domain/services/state/description.ts';
import { formatServiceInstanceRange } from '../../domain/services/state/instances.ts';
import type { Generation } from '../../domain/services/state/record.ts';
import type { RollPlan } from '../../domain/plans/service/roll.ts';
import { scheduleReadOnlyActivity } from '../runtime/activities.ts';
import type { Operation } from '../runtime/operation.ts';
import { inParallel } from '../runtime/parallel.ts';
import { SHORT_ACTIVITY_OPTIONS } from '../runtime/retries.ts';
import { registeredCount } from './instances.ts';
import type { ServicesRecorder } from './record.ts';
import { serviceWaitOptions, stepDeadlineMs } from './waits.ts';
import { deleteReplacedDeployment } from './application/deletions.ts';
import type { RollResult } from '../../domain/operations/services.ts';
import type { CheckResult } from '../../domain/services/health/check-results.ts';

/** Sets the roll's deadlines and the guard of its rollback. */
export function prepareRoll(operation: Operation, plan: RollPlan, found: ServiceDescription): void {
  operation.stepGiveUpMs = stepDeadlineMs(plan);
  // Otherwise no guard is needed: the undo waits for a working old instance before it stops the new instances.
  if (plan.old.length > 0 && registeredCount(found.generations) === 0)
    operation.guardRollback(() => whyNewInstancesAreNeeded(plan));
}

/** Runs `steps` under the service's `on_failure`. A pause waits if it could leave the service without instances. */
export function withRollPolicy<T>(operation: Operation, plan: RollPlan, steps: () => Promise<T>): Promise<T> {
  const run = (): Promise<T> => operation.withFailurePolicy(plan.onFailure, steps);
  const stopsAllFirst = plan.least <= 0 && plan.moves?.[0] !== undefined && 'stop' in plan.moves[0];
  return stopsAllFirst
    ? operation.stops.withoutPause(`all instances of ${plan.service} stop before the new ones start`, run)
    : run();
}

/** A roll that repairs a broken service has nothing to return to. */
async function whyNewInstancesAreNeeded({ zone, service, next }: RollPlan): Promise<string | undefined> {
  const options = {
    ...SHORT_ACTIVITY_OPTIONS,
    scheduleToCloseTimeout: MINUTE,
    summary: `describing ${service}`,
  };
  const lost = `The rollback would stop ${formatServiceInstanceRange(service, next)}`;
  try {
    const { generations } = await scheduleReadOnlyActivity['service.look']({ service }, options, zone);
    const working = generations.filter(({ announced }) => announced > 0);
    return working.length > 0 && working.every(({ generation }) => generation === next.generation)
      ? `${lost}, but no old instance of ${service} is healthy`
      : undefined;
  } catch (error) {
    if (!(error instanceof TemporalFailure)) throw error;
    return `${lost}, but the health of the old instances is unknown`;
  }
}

/** Commits a roll: stops the instances on standby, deletes the old generations and records the new one. */
export async function commitRoll(
  operation: Operation,
  plan: RollPlan,
  recorder: ServicesRecorder,
  { standby, cut }: { readonly standby: readonly Generation[]; readonly cut: readonly string[] },
  checks: readonly CheckResult[],
): Promise<RollResult> {
  const { zone, service, next, old, budget, moves } = plan;
  await operation.passCommitPoint(
    `${formatServiceInstanceRange(service, next)} have taken over`,
    async () => {
      const text = standby.map((one) => formatServiceInstanceRange(service, one)).join(', ');
      if (standby.length > 0)
        await operation.asStep(`stop ${text}`, () =>
          operation.waitFor['service.retire'](
            { service, going: standby },
            serviceWaitOptions(plan, `${text} to stop`),
          ),
        );
      const stopped = old.map(({ generation }) => generation);
      // A roll in several stages leaves annotations on the new generation, so have those cleared too.
      const stays = moves ? { stays: next.generation } : {};
      const what = {
        service,
        stopped,
        minAvailable: budget.after,
        ...stays,
      };
      const settled = operation.asStep(`settle ${service}`, () =>
        operation.mutate['service.settle'](what, `deleting the stopped generations of ${service}`, zone),
      );
      await inParallel(settled, recorder.finish(plan));
      if (plan.replaces) await deleteReplacedDeployment(operation, plan);
    },
  );
  return {
    service,
    version: next.version,
    cut,
    checks,
    instances: formatServiceInstanceRange(service, next),
    stopped: old.map((one) => formatServiceInstanceRange(service, one)).join(', '),
  };
}
