/** What a restore does with the old directors: it frees the slot of one, stops the others, and finally deletes them. */
import { ParentClosePolicy, startChild, TemporalFailure, workflowInfo } from '@temporalio/workflow';
import { reasonOf, truncateMiddle } from '../../domain/failures/failure.ts';
import type { StartInput } from '../../domain/operations.ts';
import type { PlannedStep } from '../../domain/plan.ts';
import { KINDS_HANDLED_ON_BORDER, type Kind } from '../../domain/resources/index.ts';
import { machineStepIdPrefix } from '../../domain/zone/layout/machine-names.ts';
import { directorsToStop, stopInstanceStepId, type RestorePlan } from '../../domain/plans/etcd/restore.ts';
import { formerEtcdVolumeStep, type ObservedMachine } from '../../domain/zone/state/control-plane.ts';
import {
  manifestKey,
  type ManifestEntry,
  type ManifestEntrySelector,
} from '../../domain/zone/state/zone-manifest.ts';
import { etcdMembersOf } from '../../domain/zone/steps/director-steps.ts';
import { etcdVolumeStep } from '../../domain/zone/steps/slot-steps.ts';
import type { ManifestEditor } from '../shared/zone-manifest.ts';
import { deleteMachineFilesFromStore, undoEntryForManifestResource } from '../shared/resources.ts';
import { isMachineRunning } from '../node/machine.ts';
import { scheduleReadOnlyActivity } from '../runtime/activities.ts';
import { incompleteRollbackFailure } from '../runtime/ending.ts';
import { failureType } from '../runtime/failure-types.ts';
import type { Operation } from '../runtime/operation.ts';
import { createDeclinedFailure } from '../runtime/questions.ts';
import { SHORT_ACTIVITY_OPTIONS } from '../runtime/retries.ts';
import { runUndos } from '../runtime/undo.ts';

interface Place {
  readonly zone: string;
  readonly bucket: string;
}

/** Leaves out the steps that stop directors which are not running, so that a rollback does not start those. */
export async function withoutNeedlessStops(operation: Operation, plan: RestorePlan): Promise<PlannedStep[]> {
  const needless: string[] = [];
  for (const old of directorsToStop(plan))
    if (!(await isMachineRunning(operation, old))) needless.push(stopInstanceStepId(old.machine));
  return plan.steps
    .filter(({ step }) => !needless.includes(step))
    .map((step) => ({ ...step, after: (step.after ?? []).filter((name) => !needless.includes(name)) }));
}

/** Terminates the old director in the new one's slot, if the plan found no free slot. */
export async function freeSlotOfNewDirector(
  operation: Operation,
  place: Place,
  plan: RestorePlan,
  { manifest, isEtcdUp }: { readonly manifest: ManifestEditor; readonly isEtcdUp: boolean },
): Promise<void> {
  const { displaced, directors = [] } = plan.recovery ?? {};
  if (displaced === undefined) return;
  if (isEtcdUp && displaced.state === 'running') await confirmQuorumWithoutDisplaced(operation, plan);
  await displaceDirector(operation, place, displaced, manifest);
  if (!isEtcdUp || displaced.state === 'terminated') return;
  const others = directors.filter(
    ({ machine, state }) => state === 'running' && machine !== displaced.machine,
  );
  replaceDisplacedAfterRollback(operation, place, displaced, others);
}

/** Asks the user whether to continue if the old etcd needs the displaced director for its quorum. */
async function confirmQuorumWithoutDisplaced(
  operation: Operation,
  { zone, machine }: RestorePlan,
): Promise<void> {
  const summary = `checking that the old etcd keeps its quorum without ${machine.name}`;
  try {
    for (const member of etcdMembersOf(machine).filter(({ cluster }) => cluster === 'kubernetes'))
      await scheduleReadOnlyActivity['etcd.spares'](member, { ...SHORT_ACTIVITY_OPTIONS, summary }, zone);
  } catch (error) {
    if (!(error instanceof TemporalFailure) || failureType(error) !== 'GateFailed') throw error;
    const choice = await operation.ask({
      id: 'no-way-back',
      text: `${truncateMiddle(reasonOf(error), 300)}. The restore terminates ${machine.name}, so after an abort the old etcd might have no quorum. Restore anyway?`,
      choices: ['restore', 'abort'],
      default: 'abort',
    });
    if (choice !== 'restore')
      throw createDeclinedFailure(`The restore was declined because the old etcd needs ${machine.name}`);
  }
}

/**
 * Terminates the director whose address the new one needs. It remains a member of the old etcd, and its etcd volume is
 * kept. A rollback puts it back into the manifest, as a director whose instance was terminated.
 */
async function displaceDirector(
  operation: Operation,
  place: Place,
  { machine, hasVolume }: ObservedMachine,
  manifest: ManifestEditor,
): Promise<void> {
  const parts = await readParts(operation, place, machine);
  const current = etcdVolumeStep(machine);
  const former = formerEtcdVolumeStep(machine);
  // After a restore that failed and was kept, the old data is already on the former volume.
  const volume = parts.find(({ step }) => step === former) ?? parts.find(({ step }) => step === current);
  const isKept = (part: ManifestEntry) => hasVolume && (part === volume || part.kind === 'network-interface');
  const going = parts.filter((part) => !isKept(part));
  await operation.passCommitPoint(`the old instance of ${machine} is terminated`, async () => {
    await deleteResources(operation, place, machine, going);
    if (hasVolume) noteEntry(manifest, volume && { ...volume, step: former });
    await manifest.forget([current, ...going.map(({ step }) => step)]);
    await deleteMachineFilesFromStore(operation, place.zone, going);
  });
  operation.afterFailure(async ({ kept, stuck }) => {
    if (kept || stuck.length > 0 || !isStillAbortable(operation)) return;
    for (const part of parts) if (part.kind !== 'data-volume') noteEntry(manifest, part);
    noteEntry(manifest, volume && { ...volume, step: current });
    await manifest.forget([former]);
  });
}

/** Records an entry, unless its resource was never created. */
function noteEntry(manifest: ManifestEditor, entry: ManifestEntry | undefined): void {
  if (entry?.ref !== undefined) manifest.note({ ...entry, ref: entry.ref });
}

const COMMIT_REASON = 'the old director is being terminated';
const COMMIT_REASON_FOR_SEVERAL = 'the old directors are being terminated';

/** True until the restore starts to delete the old directors. */
const isStillAbortable = ({ undos }: Operation): boolean =>
  !undos.stays.some((what) => what === COMMIT_REASON || what === COMMIT_REASON_FOR_SEVERAL);

/**
 * After a rollback, waits for the old directors and starts a NodeReplace that gives the displaced one a new machine.
 * That operation gets the zone lock when this one has ended.
 *
 * @param others the old directors that the rollback starts again
 */
function replaceDisplacedAfterRollback(
  operation: Operation,
  { zone, bucket }: Place,
  { machine, instanceId }: ObservedMachine,
  others: readonly ObservedMachine[],
): void {
  operation.afterFailure(async ({ kept, stuck }) => {
    if (kept || stuck.length > 0 || !isStillAbortable(operation)) return;
    const options = { ...SHORT_ACTIVITY_OPTIONS, summary: 'waiting for an old director' };
    for (const { privateIp: address } of others)
      await scheduleReadOnlyActivity['apiserver.ready']({ address }, options, zone);
    const { actor, actorName, environment, questionDeadlineMs } = operation.input;
    const reason = `for ${workflowInfo().workflowId}, which terminated ${machine} and was rolled back`;
    const input: StartInput<'NodeReplace'> = {
      zone,
      bucket,
      environment,
      machine,
      instanceId,
      actor,
      actorName,
      reason,
      questionDeadlineMs,
    };
    await startChild('NodeReplace', {
      workflowId: `replace-${zone}-${machine}`,
      args: [input],
      parentClosePolicy: ParentClosePolicy.ABANDON,
      staticSummary: `Replace ${machine}, ${reason}`,
    });
  });
}

/**
 * The commit point: deletes the old directors' instances, their other resources and the files that they uploaded.
 *
 * @param first runs before the deletion, and an abort waits for it too
 */
export async function deleteOldDirectors<T>(
  operation: Operation,
  place: Place,
  { old, recovery }: RestorePlan,
  manifest: ManifestEditor,
  first: () => Promise<T>,
): Promise<T> {
  const machines = (recovery?.directors ?? [old]).map(({ machine }) => machine);
  const partsByMachine: (readonly ManifestEntry[])[] = [];
  for (const machine of machines) {
    // The other entries under the name of a displaced director belong to the new one.
    const only = machine === recovery?.displaced?.machine ? [formerEtcdVolumeStep(machine)] : undefined;
    partsByMachine.push(await readParts(operation, place, machine, only && { steps: only }));
  }
  const parts = partsByMachine.flat();
  const reason = machines.length === 1 ? COMMIT_REASON : COMMIT_REASON_FOR_SEVERAL;
  return operation.passCommitPoint(reason, async () => {
    const result = await first();
    await deleteResources(operation, place, machines.join(', '), parts);
    await manifest.forget(parts.map(({ step }) => step));
    for (const own of partsByMachine) await deleteMachineFilesFromStore(operation, place.zone, own);
    return result;
  });
}

const readParts = (
  operation: Operation,
  { zone, bucket }: Place,
  machine: string,
  selector: ManifestEntrySelector = { prefixes: [machineStepIdPrefix(machine)] },
): Promise<readonly ManifestEntry[]> =>
  operation.read['manifest.parts'](
    { bucket, key: manifestKey(zone), ...selector },
    `reading the recorded resources of machine ${machine}`,
  );

/** Deletes the resources in AWS. Those inside the cluster, such as an etcd membership, end with the old etcd. */
function deleteResources(
  operation: Operation,
  { zone }: Place,
  machines: string,
  parts: readonly ManifestEntry[],
): Promise<void> {
  const undos = parts
    .filter(({ kind }) => !(KINDS_HANDLED_ON_BORDER as readonly Kind[]).includes(kind))
    // An instance goes first, because its other resources cannot be deleted while it uses them.
    .map((part) => undoEntryForManifestResource(part, part.kind === 'instance' ? 2 : 1, zone));
  return operation.askOnFailure(`removing ${machines}`, async () => {
    const stuck = await runUndos(undos, operation);
    if (stuck.length > 0) throw incompleteRollbackFailure(operation, stuck, []);
  });
}
