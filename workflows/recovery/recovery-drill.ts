/**
 * RecoveryDrill: rehearses the recovery of a zone in a temporary one, through child operations. It never locks the
 * original zone, and asks no question after its approval.
 *
 * 1. Pin the backup. It is unpinned after step 4, whatever the outcome.
 * 2. Create the temporary zone (CreateZone).
 * 3. Restore the Kubernetes objects in isolation (RestoreObjects), and start the services (ApplyServices).
 * 4. Check that the services answer through the zone's router, and then stay healthy for half a minute.
 * 5. Report whether the applications that have lost their AWS access become ready. They cannot fail the drill.
 * 6. Destroy the temporary zone (DestroyZone), also after a failure, an abort or the timeout.
 */
import {
  ApplicationFailure,
  CancellationScope,
  isCancellation,
  sleep,
  TemporalFailure,
} from '@temporalio/workflow';
import { formatDuration, MINUTE } from '../../domain/durations.ts';
import type { FailureType } from '../../domain/errors.ts';
import { reasonOf, truncateMiddle } from '../../domain/failures/failure.ts';
import { operations, type InputOf } from '../../domain/operations.ts';
import { isStartedBySchedule } from '../../domain/operations/definition.ts';
import type { DrillOutline, ServiceWithoutAws } from '../../domain/plans/recovery/drill.ts';
import type { RecoveryReport } from '../../domain/recovery/report.ts';
import { scheduleReadOnlyActivity } from '../runtime/activities.ts';
import { markOperationApproved } from '../runtime/approval.ts';
import { runChildOperation, runChildOperationNonCancellable } from '../runtime/child-operations.ts';
import { failureType, NO_ROLLBACK_FAILURE_TYPE } from '../runtime/failure-types.ts';
import type { Operation } from '../runtime/operation.ts';
import { storePlanAndReturnSummary } from '../runtime/plan.ts';
import { STATE_WRITE_ACTIVITY_OPTIONS } from '../runtime/retries.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { assertKeysOpen, rebuildZone, withBackupPinned } from './rebuild.ts';
import { InstanceHistory, pollUntilHealthyFor } from '../shared/instance-history.ts';

type Input = InputOf<'RecoveryDrill'>;

export const recoveryDrill = (raw: unknown): Promise<RecoveryReport> =>
  runOperation(operations.RecoveryDrill, raw, {
    async plan(operation, input) {
      const plan = await storePlanAndReturnSummary(operation, 'RecoveryDrill', input);
      await assertKeysOpen(operation, plan);
      if (isStartedBySchedule(input.actor)) markOperationApproved(operation);
      return { plan, hash: plan.hash, action: `rehearse the recovery of ${input.zone} in ${plan.zone}` };
    },

    async apply(operation, input, plan) {
      return operation.withFailurePolicy('roll-back', async () => {
        let report: RecoveryReport;
        try {
          report = await withBackupPinned(operation, plan, input.bucket, () =>
            withTimeout(input, () => rebuild(operation, plan, input)),
          );
          if (plan.withoutAws)
            report = { ...report, withoutAws: await checkWithoutAws(operation, plan.zone, plan.withoutAws) };
        } catch (error) {
          if (error instanceof TemporalFailure && !isKept(error))
            await destroyTemporaryZone(operation, plan.zone, input, error);
          throw error;
        }
        await destroyTemporaryZone(operation, plan.zone, input);
        return report;
      });
    },
  });

/** True if the user passed `--on-failure keep`, to inspect the temporary zone. */
const isKept = (error: TemporalFailure): boolean =>
  error instanceof ApplicationFailure && error.type === NO_ROLLBACK_FAILURE_TYPE;

async function rebuild(operation: Operation, plan: DrillOutline, input: Input): Promise<RecoveryReport> {
  const { zone, spec, creation } = plan;
  const facts = { ...plan.facts, drill: { of: input.zone, operation: operation.id } };
  const create = (): Promise<unknown> =>
    runChildOperation(operation, {
      type: 'CreateZone',
      id: `create-${zone}`,
      what: `create the temporary ${zone}`,
      input: { zone, spec, facts, approvedPlan: creation },
    });
  const report = await rebuildZone(operation, plan, { bucket: input.bucket, create, isolated: true });
  if (plan.services.length > 0) await soakServices(operation, plan);
  return report;
}

const SOAK_SECONDS = 30;
const GIVE_UP_SECONDS = 300;

/** A real recovery does not wait for this, so it is not part of the reported recovery time. */
function soakServices(operation: Operation, { zone, services }: DrillOutline): Promise<void> {
  const histories = services.map(({ service }) => new InstanceHistory({ zone, service }));
  return operation.asStep('watch services', () =>
    pollUntilHealthyFor(histories, `the instances of ${zone}`, SOAK_SECONDS, GIVE_UP_SECONDS),
  );
}

/** Their pods have been starting since the objects were restored. */
const READY_WITHOUT_AWS_MS = 3 * MINUTE;

/** Counts towards neither the recovery time nor the drill's timeout. */
function checkWithoutAws(
  operation: Operation,
  zone: string,
  services: readonly ServiceWithoutAws[],
): Promise<NonNullable<RecoveryReport['withoutAws']>> {
  const check = async ({ service, ...deployment }: ServiceWithoutAws) => {
    const objects = [{ apiVersion: 'apps/v1', kind: 'Deployment', ...deployment }];
    const then = 'the drill reports that, and continues';
    const until = (what: string, giveUpMs: number) =>
      operation.waitOrThrow['objects.ready'](
        { objects },
        { what: `${service} to ${what}`, zone, giveUpMs, then },
      );
    try {
      await until('become ready', READY_WITHOUT_AWS_MS);
      // A pod without a readiness probe is ready until it exits.
      await sleep(SOAK_SECONDS * 1_000, { summary: `watching ${service}` });
      await until('be ready again', 10_000);
      return { service };
    } catch (error) {
      if (!(error instanceof TemporalFailure) || failureType(error) !== 'GaveUp') throw error;
      return { service, problem: truncateMiddle(reasonOf(error), 200) };
    }
  };
  return operation.asStep('check applications without AWS', () => Promise.all(services.map(check)));
}

/** Cancels `body` when the drill's time is up. A child operation that is cancelled rolls itself back first. */
async function withTimeout<T>(
  { zone, timeoutMs, limitMs = Infinity }: Input,
  body: () => Promise<T>,
): Promise<T> {
  const ms = Math.min(timeoutMs, Math.floor(limitMs / 2));
  const outer = CancellationScope.current();
  const scope = new CancellationScope({ cancellable: true, timeout: ms });
  try {
    return await scope.run(body);
  } catch (cause) {
    const isTimeout = scope.consideredCancelled && !outer.consideredCancelled;
    if (!isTimeout || !(cause instanceof TemporalFailure)) throw cause;
    // Without `cause`, because the runtime would report a failure that a cancellation caused as an abort.
    throw ApplicationFailure.nonRetryable(
      `The drill of ${zone} did not finish within ${formatDuration(ms)}`,
      'GaveUp' satisfies FailureType,
    );
  }
}

/**
 * Destroys the temporary zone if it exists and this drill created it. The manifest decides that, and not the outcome
 * of CreateZone, which can fail and still leave a zone.
 *
 * @param failure the failure that is ending the drill, if any
 */
async function destroyTemporaryZone(
  operation: Operation,
  zone: string,
  { bucket }: Input,
  failure?: TemporalFailure,
): Promise<void> {
  try {
    const options = { ...STATE_WRITE_ACTIVITY_OPTIONS, summary: `checking whether ${zone} exists` };
    const exists = await CancellationScope.nonCancellable(() =>
      scheduleReadOnlyActivity['drill.hasZone']({ bucket, zone, operation: operation.id }, options),
    );
    if (!exists) return;
    await runChildOperationNonCancellable(operation, {
      type: 'DestroyZone',
      id: `destroy-${zone}`,
      what: `destroy the temporary ${zone}`,
      input: { zone, bucket },
    });
  } catch (error) {
    if (!(error instanceof TemporalFailure)) throw error;
    operation.commit(`${zone} still exists`);
    const before =
      failure === undefined || isCancellation(failure) ? '' : ` (the drill had failed: ${reasonOf(failure)})`;
    throw ApplicationFailure.nonRetryable(
      `Cannot destroy the temporary ${zone}; run "zonewright zone destroy ${zone}". DestroyZone failed: ${reasonOf(error)}${before}`,
      'Leftover' satisfies FailureType,
    );
  }
}
