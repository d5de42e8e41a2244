/**
 * DestroyZone: destroys a zone, using only its manifest.
 *
 * 1. Mark the zone as destroying. Undo: restore its state and its watches, as long as nothing has been deleted.
 * 2. Have the cluster delete the load balancers and volumes that its controllers created. No undo.
 * 3. Delete the zone's schedules, then the manifest's resources in reverse dependency order. No undo.
 * 4. Verify that no resource tagged for the zone remains, and mark the zone destroyed.
 */
import { isCancellation, TemporalFailure } from '@temporalio/workflow';
import { HOUR, MINUTE } from '../../domain/durations.ts';
import { operations, type InputOf } from '../../domain/operations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { storePrefixesWrittenByMachines, type DestroyStep } from '../../domain/plans/zone/destroy.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import type { MutationInput, ReadActivityResult } from '../runtime/activities.ts';
import { incompleteRollbackFailure } from '../runtime/ending.ts';
import type { Operation } from '../runtime/operation.ts';
import { undoEntryForManifestResource } from '../shared/resources.ts';
import { readAwsResourcesCreatedByCluster } from '../runtime/cluster-resources.ts';
import { failureType } from '../runtime/failure-types.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { continueAsNewIfHistoryIsLong, collapseFinishedSteps } from '../runtime/continue-as-new.ts';
import { sweepForLeftoverResources, runUndos } from '../runtime/undo.ts';
import type { DestroyZoneResult } from '../../domain/operations/zone.ts';

/** Limit on the resources deleted concurrently, to keep payloads small in a zone of any size. */
const BATCH = 20;

type Input = InputOf<'DestroyZone'>;

/** The zone as it was approved. `left` names the resources that its cluster did not delete. */
type Checkpoint = ReadActivityResult<'manifest.summary'> & { readonly left?: string };

export const destroyZone = (raw: unknown): Promise<DestroyZoneResult> =>
  runOperation(operations.DestroyZone, raw, {
    async plan(operation, { zone, bucket }) {
      const name = { bucket, key: manifestKey(zone) };
      const plan = await operation.read['manifest.summary'](name, 'reading the manifest');
      return { plan, hash: plan.destroyHash, action: `destroy zone ${plan.domain}` };
    },
    apply: async (operation, input, plan) =>
      deleteZone(operation, input, await begin(operation, input, plan)),
    resume: deleteZone,
  });

const manifestChange = (
  { id }: Operation,
  { bucket, zone }: Input,
): Omit<MutationInput<'manifest.hold'>, 'state'> => ({
  bucket,
  key: manifestKey(zone),
  operation: id,
  at: new Date().toISOString(),
});

async function deleteZone(
  operation: Operation<Checkpoint>,
  input: Input,
  found: Checkpoint,
): Promise<DestroyZoneResult> {
  const { zone, bucket } = input;
  for (let isFirst = operation.checkpoint === undefined; ; isFirst = false) {
    const wanted = { bucket, key: manifestKey(zone), limit: BATCH };
    const next = await operation.read['manifest.nextToGo'](wanted, 'reading the next resources to delete');
    // As late as possible, because an abort before the first deletion must leave the zone as it was.
    if (isFirst) await deleteSchedules(operation, found);
    if (next.length === 0) break;
    await deleteResources(operation, found, next);
    const prefixes = storePrefixesWrittenByMachines(zone, next);
    if (prefixes.length > 0)
      await operation.mutate['store.purge'](
        { zone, prefixes },
        "deleting the machines' files from the zone store",
      );
    const steps = next.map(({ step }) => step);
    const summary = `writing the manifest (${steps.length} removed)`;
    await operation.mutate['manifest.forget']({ ...manifestChange(operation, input), steps }, summary);
    collapseFinishedSteps(operation, `the destruction of ${found.domain} has begun`);
    await continueAsNewIfHistoryIsLong(operation, found);
  }
  const left = await sweepForLeftoverResources(
    { zone, environment: found.environment },
    { kept: new Set(found.kept), undos: [] },
    operation,
  );
  if (left.length > 0) throw incompleteRollbackFailure(operation, [], left);
  const closed = { ...manifestChange(operation, input), steps: [], state: 'destroyed' } as const;
  await operation.mutate['manifest.forget'](closed, 'closing the manifest');
  operation.markZoneEnded();
  return { zone, removed: found.parts, ...(found.left === undefined ? {} : { left: found.left }) };
}

/** Marks the zone as destroying, and deletes the resources that the cluster created. */
async function begin(operation: Operation, input: Input, found: Checkpoint): Promise<Checkpoint> {
  // Not cancellable, so that the undo below is registered exactly when this write has happened.
  await operation.mutateNonCancellable['manifest.hold'](
    { ...manifestChange(operation, input), state: 'destroying' },
    'marking the zone as destroying',
  );
  operation.afterFailure(async () => {
    if (operation.hasCommitted) return;
    const before = { ...manifestChange(operation, input), made: [], state: found.state };
    await operation.mutateNonCancellable['manifest.note'](before, `marking the zone as ${found.state} again`);
    // Each watch ends when it finds the zone marked as destroying.
    if (found.state === 'active')
      await operation.mutateNonCancellable['zone.revive'](
        { zone: found.zone, environment: found.environment },
        "starting the zone's watches again",
      );
  });
  const left = await deleteClusterResources(operation, found);
  return { ...found, ...(left === undefined ? {} : { left }) };
}

/**
 * Has the cluster delete its own AWS resources. This comes first, because only the cluster knows about them.
 *
 * @returns a description of what remains in the account, if anything does
 */
async function deleteClusterResources(
  operation: Operation,
  { zone, domain }: Checkpoint,
): Promise<string | undefined> {
  // A cluster that does not respond does not block the destruction.
  const { volumes = 0, loadBalancers = 0, kept } = (await readAwsResourcesCreatedByCluster(zone)) ?? {};
  if (volumes + loadBalancers === 0) return undefined;
  await operation.waitIfPaused();
  commitDestruction(operation, domain);
  const what = `the cluster of ${zone} to delete its load balancers and volumes`;
  for (let round = 1; ; round++) {
    try {
      await operation.waitOrThrow['cluster.released']({}, { zone, what, giveUpMs: 10 * MINUTE });
      return kept;
    } catch (error) {
      const isOver = isCancellation(error) || failureType(error) === 'Fenced';
      if (!(error instanceof TemporalFailure) || isOver) throw error;
      const because = reasonOf(error);
      if ((await askWhetherToLeave(operation, round, because)) === 'leave')
        return [kept, because].filter(Boolean).join('; ');
    }
  }
}

/** Lets the user leave the resources behind, so that a dead machine or controller cannot block the destruction. */
async function askWhetherToLeave(operation: Operation, round: number, because: string): Promise<string> {
  if (operation.onFailure !== 'ask') return 'leave';
  const question = {
    id: `released-${round}`,
    text: `${because}. Keep waiting, or leave the resources in the account?`,
    choices: ['wait', 'leave'],
    default: 'leave',
  };
  return operation.ask(question, Math.min(operation.input.questionDeadlineMs, HOUR));
}

const commitDestruction = (operation: Operation, domain: string): void => {
  if (!operation.hasCommitted) operation.commit(`the destruction of ${domain} has begun`);
};

async function deleteSchedules(operation: Operation, { zone, domain }: Checkpoint): Promise<void> {
  await operation.waitIfPaused();
  commitDestruction(operation, domain);
  await operation.mutate['schedules.remove']({ zone }, `deleting the schedules of ${zone}`);
}

async function deleteResources(
  operation: Operation,
  { zone, domain }: Checkpoint,
  steps: readonly DestroyStep[],
): Promise<void> {
  const entries = steps.map((part) => undoEntryForManifestResource(part, 0, zone));
  await operation.waitIfPaused();
  commitDestruction(operation, domain);
  const stuck = await runUndos(entries, operation);
  if (stuck.length > 0) throw incompleteRollbackFailure(operation, stuck, []);
}
