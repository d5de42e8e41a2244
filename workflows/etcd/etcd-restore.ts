/**
 * EtcdRestore: restores a zone's etcd from a proven backup onto a new director.
 *
 * 1. Take and prove a safety backup of the current etcd. If etcd is down, ask whether to continue without one.
 * 2. Stop the old director. Undo: start it again.
 * 3. Copy the snapshot for the new director, and launch that director. Undo: delete both.
 * 4. Check the zone's health, re-register its nodes and refill service discovery.
 * 5. Delete the snapshot copy.
 * 6. Commit point: terminate the old director and delete its resources.
 */
import { ApplicationFailure, isCancellation, TemporalFailure } from '@temporalio/workflow';
import { MINUTE } from '../../domain/durations.ts';
import type { BackupOrigin } from '../../domain/etcd/backup.ts';
import { operations } from '../../domain/operations.ts';
import { requireOutput } from '../../domain/plan.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { KINDS_HANDLED_ON_BORDER, type Kind } from '../../domain/resources/index.ts';
import { machineStepIdPrefix } from '../../domain/zone/layout/machine-names.ts';
import { instanceStep } from '../../domain/zone/steps/machine-steps.ts';
import { manifestKey } from '../../domain/zone/state/manifest.ts';
import {
  stopInstanceStepId,
  etcdRevisionBumpForRestore,
  type RestorePlan,
} from '../../domain/zone/operations/restore.ts';
import { obtainPlanApproval } from '../runtime/approval.ts';
import { incompleteRollbackFailure } from '../runtime/ending.ts';
import type { Operation } from '../runtime/operation.ts';
import { makePlan } from '../runtime/plan.ts';
import { createDeclinedFailure } from '../runtime/questions.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { applyPlan, type StepRecorder } from '../runtime/steps.ts';
import { runUndos } from '../runtime/undo.ts';
import { createManifestEditor } from '../manifest/manifest.ts';
import { deleteMachineFilesFromStore, undoEntryForManifestResource } from '../manifest/resources.ts';
import { takeBackup, exemptBackupFromRollback } from './etcd-backup-restore.ts';
import { verifyBackupByRestoring } from './proof.ts';
import { prepareDiscoveryRestore } from './restore-discovery.ts';
import { verifyRestoredZone } from './restore-health.ts';

export interface EtcdRestoreResult {
  readonly zone: string;
  readonly backup: string;
  readonly director: { readonly machine: string; readonly instanceId: string };
  readonly replaced: string;
  /** The safety backup taken before the restore. Absent if etcd was down. */
  readonly safety?: string;
  /** The restored etcd's revision at the time of the health check. */
  readonly revision: string;
}

const TEMPORARY_KINDS: readonly Kind[] = ['instance-halt', 'snapshot-copy'];

export const etcdRestore = (raw: unknown): Promise<EtcdRestoreResult> =>
  runOperation(operations.EtcdRestore, raw, async (operation, input) => {
    const plan = await makePlan(operation, 'EtcdRestore', input);
    await obtainPlanApproval(operation, plan.hash, `restore etcd of ${plan.domain} from ${plan.backup}`);
    const { zone, domain, zoneCreatedAt } = plan;
    const safety = await takeSafetyBackup(operation, { zone, domain, zoneCreatedAt }, input);
    const left = safety === undefined ? undefined : await writeMarker(operation, input.zone);
    const bumpRevision = etcdRevisionBumpForRestore(
      plan.snapshot,
      [...plan.seen, left?.revision ?? '0'],
      Date.now(),
    );
    const manifest = createManifestEditor(operation, input, plan.steps);
    await manifest.hold();
    const refs = await applyPlan(operation, await stepsToRun(operation, plan, bumpRevision), {
      refs: new Map(Object.entries(plan.uses)),
      ledger: withoutTemporaryKinds(manifest),
    });
    const discovery = await prepareDiscoveryRestore(operation, input);
    const { machine } = plan;
    const instanceId = requireOutput(refs, instanceStep(machine.name));
    const restored = { instanceId, mark: left?.mark, seed: discovery.seed };
    const { revision } = await verifyRestoredZone(operation, input, plan, restored);
    await discovery.resumeRouting();
    exemptBackupFromRollback(operation);
    await deleteSnapshotCopy(operation);
    await deleteOldDirector(operation, input, plan, manifest);
    return {
      zone: input.zone,
      backup: plan.backup,
      director: { machine: machine.name, instanceId },
      replaced: plan.old.instanceId,
      ...(safety === undefined ? {} : { safety }),
      revision,
    };
  });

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

/**
 * Returns the plan's steps with the final etcd revision bump. If the old director is already stopped, the step that
 * stops it is left out, so that a rollback does not start it.
 */
async function stepsToRun(
  operation: Operation,
  { steps: planned, old }: RestorePlan,
  bumpRevision: number,
): Promise<RestorePlan['steps']> {
  const { instanceId, machine } = old;
  // The revision bump depends on the old etcd's latest revision, which was unknown at planning time.
  const steps = planned.map((step) =>
    step.kind === 'snapshot-copy' ? { ...step, plan: { ...step.plan, bumpRevision } } : step,
  );
  const { state } = await operation.read['instance.look']({ instanceId }, `describing ${machine}`);
  if (state === 'running' || state === 'pending') return steps;
  const halt = stopInstanceStepId(machine);
  return steps
    .filter(({ step }) => step !== halt)
    .map((step) => ({ ...step, after: (step.after ?? []).filter((name) => name !== halt) }));
}

const COMMIT_REASON = 'the old director is being terminated';

/** Deletes the snapshot copy that the new director restored from. It holds all of etcd's data and is no longer needed. */
async function deleteSnapshotCopy(operation: Operation): Promise<void> {
  const stuck = await operation.undoNow('snapshot-copy');
  if (stuck.length > 0)
    throw ApplicationFailure.nonRetryable('Cannot remove the copy of the snapshot', 'Leftover');
}

/** Deletes the old director's instance, its other resources and the files it uploaded. */
async function deleteOldDirector(
  operation: Operation,
  { zone, bucket }: { readonly zone: string; readonly bucket: string },
  { old }: RestorePlan,
  manifest: ReturnType<typeof createManifestEditor>,
): Promise<void> {
  const wanted = { bucket, key: manifestKey(zone), prefixes: [machineStepIdPrefix(old.machine)] };
  const parts = await operation.read['manifest.parts'](
    wanted,
    `reading the recorded resources of machine ${old.machine}`,
  );
  // Resources inside the cluster, such as its etcd membership, disappeared with the old etcd.
  const left = parts.filter(({ kind }) => !(KINDS_HANDLED_ON_BORDER as readonly Kind[]).includes(kind));
  await operation.passCommitPoint(COMMIT_REASON, async () => {
    await operation.askOnFailure(`removing ${old.machine}`, async () => {
      const stuck = await runUndos(
        // The instance goes first, because its other resources cannot be deleted while it uses them.
        left.map((part) => undoEntryForManifestResource(part, part.kind === 'instance' ? 2 : 1, zone)),
        operation,
      );
      if (stuck.length > 0) throw incompleteRollbackFailure(operation, stuck, []);
    });
    await manifest.forget(parts.map(({ step }) => step));
    await deleteMachineFilesFromStore(operation, zone, parts);
  });
}

/** How long etcd may fail to respond before it is considered down. */
const ETCD_TIMEOUT_MS = 2 * MINUTE;

/** Takes and proves a backup of the current etcd. If etcd is down, asks the user whether to continue without one. */
async function takeSafetyBackup(
  operation: Operation,
  origin: BackupOrigin,
  { zone, bucket }: { readonly zone: string; readonly bucket: string },
): Promise<string | undefined> {
  const outage = await etcdOutage(operation, zone);
  if (outage === undefined) {
    await takeBackup(operation, origin, bucket, 60 * MINUTE);
    await operation.askOnFailure('proof', () =>
      operation.asStep(
        'proof',
        () => verifyBackupByRestoring(operation, { bucket, zone, backup: operation.id }, 60 * MINUTE),
        'proving the safety backup',
      ),
    );
    return operation.id;
  }
  const choice = await operation.ask({
    id: 'no-safety-backup',
    text: `etcd of ${origin.domain} is not responding (${outage}), so it cannot be backed up first. Restore anyway?`.slice(
      0,
      500,
    ),
    choices: ['restore', 'abort'],
    default: 'abort',
  });
  if (choice !== 'restore')
    throw createDeclinedFailure('The restore was declined because etcd could not be backed up first');
  return undefined;
}

/** Returns why etcd is not responding, or `undefined` if it responds. */
async function etcdOutage(operation: Operation, zone: string): Promise<string | undefined> {
  const what = 'etcd to respond, so that it can be backed up';
  const then = 'you are asked whether to continue';
  try {
    await operation.waitOrThrow['etcd.answers']({}, { what, then, giveUpMs: ETCD_TIMEOUT_MS, zone });
    return undefined;
  } catch (error) {
    if (!(error instanceof TemporalFailure) || isCancellation(error)) throw error;
    return reasonOf(error);
  }
}

/** Writes a marker key to the old etcd. No backup contains it, so its absence later shows that etcd was replaced. */
const writeMarker = (operation: Operation, zone: string) =>
  operation.mutate['etcd.mark']({ mark: operation.id }, 'writing a marker key to the current etcd', zone);
