/**
 * RestoreObjects: restores Kubernetes objects from a proven backup into a running zone.
 *
 * 1. Check the backup, and have the border compare it with the zone. That comparison is the plan.
 * 2. If the plan overwrites anything, take and prove a safety backup. Undo, until it is proven: delete it.
 * 3. Have the border write the objects. There is no undo: restoring the safety backup brings back what was overwritten.
 * 4. If the zone refused objects, ask whether to try them again, continue without them or stop.
 *
 * Steps 1 and 3 each copy another zone's backup for the border, and delete the copy however they end.
 */
import { ApplicationFailure } from '@temporalio/workflow';
import type { WriteOutcome } from '../../activities/objects/write.ts';
import { truncateMiddle } from '../../domain/failures/failure.ts';
import { skippedCount, type ObjectRestorePlan } from '../../domain/plans/etcd/restore-objects.ts';
import type { ObjectSource } from '../../domain/objects/source.ts';
import { objectListText, type ObjectList, type RestoreObjectsResult } from '../../domain/objects/summary.ts';
import { operations, type InputOf } from '../../domain/operations.ts';
import { exemptBackupFromRollback } from './etcd-backup-restore.ts';
import { requireBackupSource } from './proof.ts';
import type { Operation, OperationWaitOptions } from '../runtime/operation.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { checkSource, withBackupOnBorder } from './object-source.ts';
import { pinForRestore, pinSafetyBackup, takeProvenSafetyBackup } from './restore-safety.ts';

type Input = InputOf<'RestoreObjects'>;

export const restoreObjects = (raw: unknown): Promise<RestoreObjectsResult> =>
  runOperation(operations.RestoreObjects, raw, {
    async plan(operation, input) {
      const source = await checkSource(input);
      const plan = await makePlanOnBorder(operation, input, source);
      const action = `create ${plan.created.count} and overwrite ${plan.overwritten.count} objects in ${input.zone}, from ${input.backup}`;
      return { plan: { plan, source }, hash: plan.hash, action };
    },

    async apply(operation, input, { plan, source }) {
      const { zone, sourceZone = zone, backup, namespace } = input;
      // A new zone's source is pinned by the parent operation, or has just been taken.
      if (!input.isNewZone)
        await pinForRestore(
          operation,
          { bucket: input.bucket, zone: sourceZone, backup },
          'objects were restored from it',
        );
      const safety =
        plan.overwritten.count === 0 || input.isNewZone
          ? undefined
          : await takeSafetyBackup(operation, input, source);
      const wayBack = safety === undefined ? '' : ` (backup ${safety} has their previous state)`;
      operation.commit(`some objects may have been restored${wayBack}`);
      const outcome = await writeUntilAccepted(operation, input, source, plan);
      return {
        zone,
        sourceZone,
        backup,
        ...(namespace === undefined ? {} : { namespace }),
        ...outcome,
        unchanged: plan.unchanged.count,
        skipped: skippedCount(plan),
        ...(safety === undefined ? {} : { safety }),
      };
    },
  });

/** An attached cluster has no border: its own Temporal worker does the work. */
const onBorder = (
  { zone, limitMs }: Input,
  { attached }: ObjectSource,
  task: string,
): OperationWaitOptions => ({
  what: `${attached ? 'the Temporal worker' : 'the border'} to ${task}`,
  zone,
  giveUpMs: limitMs,
  attemptMs: limitMs,
});

/** A failure ends the operation without a question, as it does for every other plan. */
const makePlanOnBorder = (
  operation: Operation,
  input: Input,
  source: ObjectSource,
): Promise<ObjectRestorePlan> =>
  withBackupOnBorder(input, source, (backup) =>
    operation.waitOrThrow['objects.plan'](
      { ...backup, zone: input.zone },
      { ...onBorder(input, source, `compare the backup with ${input.zone}`), then: 'the operation fails' },
    ),
  );

/** Returns the backup's name. Retention does not run, since it could delete the backup that is being restored. */
async function takeSafetyBackup(
  operation: Operation,
  { zone, bucket, limitMs }: Input,
  { attached }: ObjectSource,
): Promise<string | undefined> {
  const origin = await requireBackupSource(operation, { bucket, zone }, attached);
  const backup = await takeProvenSafetyBackup(operation, origin, bucket, limitMs);
  exemptBackupFromRollback(operation);
  await pinSafetyBackup(operation, { zone, bucket });
  return backup;
}

/** @throws {ApplicationFailure} `GateFailed` if the zone refuses objects, unless the user does without them */
async function writeUntilAccepted(
  operation: Operation,
  input: Input,
  source: ObjectSource,
  { writes }: ObjectRestorePlan,
): Promise<WriteOutcome> {
  const write = (): Promise<WriteOutcome> =>
    withBackupOnBorder(input, source, (backup) =>
      operation.waitOrThrow['objects.restore'](
        { ...backup, operation: operation.id, writes },
        onBorder(input, source, 'restore the objects'),
      ),
    );
  for (let round = 1; ; round++) {
    const outcome = await operation.askOnFailure('objects', () =>
      operation.asStep('objects', write, 'restoring the objects'),
    );
    if (outcome.failed.count === 0) return outcome;
    if ((await askAboutRefusals(operation, outcome.failed, round)) === 'continue') return outcome;
  }
}

async function askAboutRefusals(operation: Operation, failed: ObjectList, round: number): Promise<string> {
  const problem = `Cannot restore ${failed.count} of the objects: ${objectListText(failed, '; ')}`;
  operation.status.step('objects', { state: 'failed', error: problem });
  const choice =
    operation.onFailure === 'ask'
      ? await operation.ask({
          id: `refused-objects-${round}`,
          text: `${truncateMiddle(problem, 1_400)}. Try them again, continue without them, or stop?`,
          choices: ['retry', 'continue', 'stop'],
          default: 'stop',
        })
      : 'stop';
  if (choice === 'stop') throw ApplicationFailure.nonRetryable(problem, 'GateFailed');
  if (choice === 'continue') operation.status.step('objects', { state: 'done' });
  return choice;
}
