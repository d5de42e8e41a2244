/**
 * EtcdRestore: restores a zone's etcd from a proven backup onto new directors, whatever is left of the old ones.
 *
 * 1. Check the snapshot, the image and the zone's keys.
 * 2. If no border is running, replace them. No undo.
 * 3. Take and prove a safety backup of the current etcd. If etcd is down, ask whether to continue without one.
 * 4. If no director slot is free, terminate one old director. Undo: start a NodeReplace for it.
 * 5. Launch a new director, stop the old ones, and copy the snapshot for the new one. Undo: delete both, and start the old
 *    directors again.
 * 6. Check the zone's health, re-register its nodes and refill service discovery. Delete the snapshot copy.
 * 7. Commit point: terminate the old directors and delete their resources. Record the services that now run, and return
 *    those that were being rolled to their last committed version.
 * 8. Join more directors, as NodeJoin does, until the zone has as many as before.
 * 9. Encrypt the restored Secrets, if the zone turned encryption on after it was created.
 * 10. Try to replace other dead borders, and to join the directors of an availability zone that is down.
 */
import { ApplicationFailure } from '@temporalio/workflow';
import { operations, type InputOf } from '../../domain/operations.ts';
import { requireOutput } from '../../domain/plan.ts';
import type { PlannerResult } from '../../domain/plans/planners.ts';
import type { Kind } from '../../domain/resources/index.ts';
import { etcdRevisionBumpForRestore } from '../../domain/plans/etcd/restore.ts';
import { instanceStep } from '../../domain/zone/steps/machine-steps.ts';
import { finishEncryptingSecrets } from '../shared/encrypt-secrets.ts';
import { MAX_HISTORY_EVENTS_BEFORE_JOIN } from '../node/join/join.ts';
import { createManifestEditor } from '../shared/zone-manifest.ts';
import { registerDeferredBorders } from '../node/border.ts';
import { joinMachine } from '../node/node-join.ts';
import { recordRestoredDirector } from '../node/proven-machine.ts';
import { describeMachine } from '../node/remove-machine.ts';
import { replaceMachineInPlace } from '../node/replace-in-slot.ts';
import { continueAsNewIfHistoryIsLong, isHistoryLong } from '../runtime/continue-as-new.ts';
import type { Operation } from '../runtime/operation.ts';
import { makePlan } from '../runtime/plan.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { applyPlan, type StepRecorder } from '../runtime/steps.ts';
import { exemptBackupFromRollback } from './etcd-backup-restore.ts';
import { deleteOldDirectors, freeSlotOfNewDirector, withoutNeedlessStops } from './restore-directors.ts';
import { prepareDiscoveryRestore } from './restore-discovery.ts';
import { verifyRestoredZone } from './restore-health.ts';
import { assertRestorePossible, pinForRestore, pinSafetyBackup, takeSafetyBackup } from './restore-safety.ts';
import {
  endInterruptedRolls,
  recordRestoredServices,
  recordServicesAfterFailure,
  routeToCommittedVersions,
} from './restore-services.ts';
import { settleRemains } from './restore-remains.ts';
import type { EtcdRestoreResult } from '../../domain/operations/etcd.ts';

type Input = InputOf<'EtcdRestore'>;
type Plan = PlannerResult<'EtcdRestore'>;

/** Progress through the plan, carried across continue-as-new. */
interface Checkpoint {
  /** Number of borders replaced so far. */
  readonly borders: number;
  /** Set once the old directors are deleted. */
  readonly restored?: EtcdRestoreResult;
  /** Set if the previous run's history had no room for recording the services. */
  readonly recordsServices?: true;
}

export const etcdRestore = (raw: unknown): Promise<EtcdRestoreResult> =>
  runOperation(operations.EtcdRestore, raw, {
    async plan(operation, input) {
      operation.keepsLock = true;
      const plan = await makePlan(operation, 'EtcdRestore', input);
      await assertRestorePossible(operation, plan, input.bucket);
      return { plan, hash: plan.hash, action: `restore etcd of ${plan.domain} from ${plan.backup}` };
    },

    async apply(operation: Operation<Checkpoint>, input, plan) {
      await pinForRestore(operation, sourceOf(input, plan), 'a restore used it');
      return restore(operation, input, plan, { borders: 0 });
    },

    async resume(operation, input, checkpoint) {
      operation.keepsLock = true;
      if (checkpoint.restored && checkpoint.recordsServices)
        recordServicesAfterFailure(operation, sourceOf(input, checkpoint.restored));
      return restore(operation, input, await makePlan(operation, 'EtcdRestore', input), checkpoint);
    },
  });

const sourceOf = (
  { bucket, zone }: Input,
  { backup }: Pick<Plan, 'backup'>,
): Record<'bucket' | 'zone' | 'backup', string> => ({ bucket, zone, backup });

async function restore(
  operation: Operation<Checkpoint>,
  input: Input,
  plan: Plan,
  checkpoint: Checkpoint,
): Promise<EtcdRestoreResult> {
  const source = sourceOf(input, plan);
  await replaceDeadBorders(operation, input, plan, checkpoint.borders);
  const restored = checkpoint.restored ?? (await restoreOnNewDirector(operation, input, plan));
  if (checkpoint.recordsServices) {
    const record = (): Promise<string[]> => recordRestoredServices(operation, source);
    await endInterruptedRolls(
      operation,
      source,
      await operation.passCommitPoint('the services are restored', record),
    );
  }
  operation.keepsLock = false;
  const result = await joinOtherDirectors(operation, input, plan, restored);
  if (plan.encryptsSecrets) await finishEncryptingSecrets(operation, input);
  return settleRemains(operation, plan, input.bucket, result);
}

/** Service discovery runs on the directors, so the new borders are registered in it later. */
async function replaceDeadBorders(
  operation: Operation<Checkpoint>,
  input: Input,
  { recovery }: Plan,
  done: number,
): Promise<void> {
  // A border has no pods to drain.
  const place = { ...input, drainDeadlineMs: 0, directorsDown: true };
  for (const [at, border] of (recovery?.borders ?? []).entries()) {
    if (at < done) continue;
    const found = await describeMachine(operation, place, border.remove);
    await replaceMachineInPlace(operation, place, border, found);
    await continueAsNewIfHistoryIsLong(operation, { borders: at + 1 }, MAX_HISTORY_EVENTS_BEFORE_JOIN);
  }
}

async function restoreOnNewDirector(
  operation: Operation<Checkpoint>,
  input: Input,
  plan: Plan,
): Promise<EtcdRestoreResult> {
  const { zone, machine, recovery } = plan;
  const borders = recovery?.borders.map(({ remove }) => remove.machine) ?? [];
  const { safety, isEtcdUp } = await takeSafetyBackup(operation, plan, input.bucket);
  const marker = isEtcdUp
    ? await operation.skippable('the marker', () => writeMarker(operation, zone))
    : undefined;
  // The revision bump depends on the old etcd's latest revision, which was unknown at planning time.
  const seen = [...plan.seen, marker?.revision ?? '0'];
  const bumpRevision = etcdRevisionBumpForRestore(plan.snapshot, seen, Date.now());
  const manifest = createManifestEditor(operation, input, plan.steps);
  await manifest.hold();
  // After a rollback, the new borders need the old discovery etcd.
  if (isEtcdUp && borders.length > 0) await registerDeferredBorders(operation, manifest, input);
  await freeSlotOfNewDirector(operation, input, plan, { manifest, isEtcdUp });
  const steps = (await withoutNeedlessStops(operation, plan)).map((step) =>
    step.kind === 'snapshot-copy' ? { ...step, plan: { ...step.plan, bumpRevision } } : step,
  );
  const { instanceId, revision, down } = await operation.stops.withoutPause(
    'the old directors are being stopped',
    async () => {
      const refs = await applyPlan(operation, steps, {
        refs: new Map(Object.entries(plan.uses)),
        ledger: withoutTemporaryKinds(manifest),
      });
      const discovery = await prepareDiscoveryRestore(operation, input);
      const id = requireOutput(refs, instanceStep(machine.name));
      const restored = { instanceId: id, mark: marker?.mark, seed: discovery.seed, isEtcdUp };
      const health = await verifyRestoredZone(operation, input, plan, restored);
      await routeToCommittedVersions(operation, sourceOf(input, plan));
      await discovery.resumeRouting();
      return { ...health, instanceId: id };
    },
  );
  exemptBackupFromRollback(operation);
  if (isEtcdUp) await pinSafetyBackup(operation, input);
  await deleteSnapshotCopy(operation);
  await recordRestoredDirector(operation, { ...input, machine: machine.name });
  if (plan.encryptsSecrets) await manifest.recordSecretsEncryption('started');
  const source = sourceOf(input, plan);
  const isDeferred = isHistoryLong();
  const takeOver = async (): Promise<string[]> => {
    const services = await deleteOldDirectors(operation, input, plan, manifest, () =>
      isDeferred ? Promise.resolve([]) : recordRestoredServices(operation, source),
    );
    if (isDeferred) recordServicesAfterFailure(operation, source);
    if (recovery !== undefined) await registerDeferredBorders(operation, manifest, input);
    return services;
  };
  // A new border routes nothing until it is registered.
  const halfRolled = await (borders.length === 0
    ? takeOver()
    : operation.stops.replaceWithoutStop('the new borders are registered', takeOver));
  await endInterruptedRolls(operation, source, halfRolled);
  const result = {
    zone,
    backup: plan.backup,
    director: { machine: machine.name, instanceId },
    replaced: plan.old.instanceId,
    ...(safety === undefined ? {} : { safety }),
    revision,
    ...(borders.length === 0 ? {} : { borders }),
    ...(down.length === 0 ? {} : { down }),
  };
  const next: Checkpoint = { borders: borders.length, restored: result, recordsServices: true };
  if (isDeferred) await continueAsNewIfHistoryIsLong(operation, next);
  return result;
}

/** Joins the directors one at a time, because etcd accepts only one learner. */
async function joinOtherDirectors(
  operation: Operation<Checkpoint>,
  input: Input,
  { recovery }: Plan,
  result: EtcdRestoreResult,
): Promise<EtcdRestoreResult> {
  const { joins = [], borders = [] } = recovery ?? {};
  let restored = result;
  for (const join of joins.slice(result.joined?.length ?? 0)) {
    await continueAsNewIfHistoryIsLong(operation, { borders: borders.length, restored });
    await joinMachine(operation, input, join);
    operation.commit(`${join.machine.name} has joined`);
    restored = { ...restored, joined: [...(restored.joined ?? []), join.machine.name] };
  }
  return restored;
}

const TEMPORARY_KINDS: readonly Kind[] = ['instance-halt', 'snapshot-copy'];

/** Keeps resources that exist only during the restore out of the zone manifest. */
const withoutTemporaryKinds = (ledger: StepRecorder): StepRecorder => ({
  ...ledger,
  begin: async (begun) => {
    if (!TEMPORARY_KINDS.includes(begun.kind)) await ledger.begin(begun);
  },
  note: (refs) => {
    if (!TEMPORARY_KINDS.includes(refs.kind)) ledger.note(refs);
  },
});

/** Deletes the snapshot copy that the new director restored from. It holds all of etcd's data and is no longer needed. */
async function deleteSnapshotCopy(operation: Operation): Promise<void> {
  const remove = async (): Promise<void> => {
    const [stuck] = await operation.undoNow('snapshot-copy');
    if (stuck === undefined) return;
    throw ApplicationFailure.nonRetryable(
      `Cannot remove the copy of the snapshot: ${stuck.because}`,
      'Leftover',
    );
  };
  await operation.askOnFailure('deleting the snapshot copy', remove);
}

/** Writes a marker key to the old etcd. No backup contains it, so its absence later shows that etcd was replaced. */
const writeMarker = (operation: Operation, zone: string) =>
  operation.mutate['etcd.mark']({ mark: operation.id }, 'writing a marker key to the current etcd', zone);
