import { Context } from '@temporalio/activity';
import type { InputOf } from '../../domain/operations.ts';
import { BOUNDED_CONCURRENCY } from '../../domain/pagination.ts';
import { planners } from '../../domain/plans/planners.ts';
import { planKey, serializePlanSplittingUserData } from '../../domain/store/plan.ts';
import { replanUpdate, requestForRest } from '../../domain/plans/zone/replan-update.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { planStore, readPlan } from '../cloud/store/plans.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ActivitySettings } from '../settings.ts';
import { createCompatibilityChecks, createPlannerDependencies } from './plan-mutations.ts';
import { mapWrites } from '../runtime/map-writes.ts';

export interface ReplanRequest {
  readonly operation: string;
  readonly input: InputOf<'UpdateZone'>;
  /** The number of finished machine changes. Absent if the update has changed nothing yet. */
  readonly done?: number | undefined;
}

export const windowMutations = (
  clients: Pick<WorkerAwsClients, 's3' | 'route53' | 'ec2'>,
  { bucket, recheck }: Pick<ActivitySettings, 'bucket' | 'recheck'>,
) => ({
  /** Replaces the unfinished machine changes in an update's stored plan. Returns an index in the plan's `revisions`. */
  'update.replan': asActivity('plan the update again', async ({ operation, input, done }: ReplanRequest) => {
    const signal = Context.current().cancellationSignal;
    const store = planStore(clients.s3, bucket);
    const checks = createCompatibilityChecks(clients, bucket);
    const approved = await readPlan<'UpdateZone'>(store, operation, signal);
    await checks.beforePlanning('UpdateZone', input.zone);
    const fresh = await planners.UpdateZone(
      requestForRest(input, approved, done),
      createPlannerDependencies(clients, bucket),
    );
    await checks.afterPlanning(input.zone, fresh);
    await recheck?.('UpdateZone', input, fresh);
    const plan = replanUpdate(approved, fresh, done);
    const { text, texts } = serializePlanSplittingUserData(plan, { bucket, operation });
    await mapWrites(texts, ([key, userData]) => store.write(key, userData, signal), BOUNDED_CONCURRENCY);
    await store.overwrite(planKey(operation), text, signal);
    return approved.revisions?.length ?? 0;
  }),
});
