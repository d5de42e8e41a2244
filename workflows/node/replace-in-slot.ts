import { requireOutput, type StepOutputs } from '../../domain/plan.ts';
import { instanceStep } from '../../domain/zone/steps/machine-steps.ts';
import type { ManifestEntry } from '../../domain/zone/state/zone-manifest.ts';
import type { RemovePlan } from '../../domain/plans/node/remove.ts';
import type { ReplacePlan } from '../../domain/plans/node/replace.ts';
import type { Operation } from '../runtime/operation.ts';
import { applyPlan } from '../runtime/steps.ts';
import { createManifestEditor, type ManifestEditor } from '../shared/zone-manifest.ts';
import { deleteMachineFilesFromStore } from '../shared/resources.ts';
import {
  deferBorderRegistration,
  deregisterReplacedBorders,
  removeBorderFromTraffic,
  addBorderToTraffic,
  checkRouterHealth,
} from './border.ts';
import { checkDirectorHealth, checkQuorumDuringOutage } from './director.ts';
import { joinMachine } from './node-join.ts';
import { recordMachineWorks } from './proven-machine.ts';
import type { StateOfMachineToRemove, RemoveMachineInput } from './remove-machine.ts';
import { deleteMachineResources } from './delete-machine.ts';
import { removeMachine } from './node-remove.ts';

/** Describes for the user what a replacement machine inherits from the old one: addresses, or address and data. */
export const describeInheritedResources = ({ role }: RemovePlan): string =>
  role === 'border' ? 'its addresses' : 'its address and its data';

/** Fails if the machine is a running director that etcd needs for its quorum. A stopped director is not checked. */
export async function checkQuorumIfDirector(
  operation: Operation,
  remove: RemovePlan,
  { alive }: StateOfMachineToRemove,
): Promise<void> {
  if (alive && remove.role === 'director') await checkQuorumDuringOutage(operation, remove);
}

/**
 * True for a step that registers a machine in service discovery. Such steps run last, because only a border can write
 * to service discovery, and the new machine might be the zone's only border.
 */
const isInDiscovery = ({ kind }: Pick<ManifestEntry, 'kind'>): boolean => kind === 'discovery-member';

/**
 * Replaces a machine with one that takes over its slot (its name and address). The old machine is deleted first, which
 * is the commit point. From there the operation does not stop until the new machine runs. If the new one cannot be
 * created despite retries, the slot stays empty until the replacement is run again.
 */
export async function replaceMachineInPlace(
  operation: Operation,
  input: ReplacementInput,
  plan: Omit<ReplacePlan, 'hash'>,
  found: StateOfMachineToRemove,
) {
  const { join, remove, inSlot } = plan;
  const result = await replaceWithoutHealthCheck(operation, input, plan, found);
  // This check depends on the other directors too, so it must not delay an abort or their repair.
  if (remove.role !== 'director') return result;
  await checkDirectorHealth(operation, join, inSlot?.directors);
  await recordMachineWorks(operation, { ...input, machine: remove.machine });
  return result;
}

/** Like `replaceMachineInPlace`, but leaves a director's health check to the caller. */
export const replaceWithoutHealthCheck: typeof deleteAndRecreate = (operation, input, plan, found) =>
  operation.stops.replaceWithoutStop(hasNewMachine(plan.remove.machine), () =>
    deleteAndRecreate(operation, input, plan, found),
  );

type ReplacementInput = RemoveMachineInput & { readonly directorsDown?: boolean };

export const hasNewMachine = (machine: string): string => `${machine} has a new machine`;

const partsToDelete = (remove: RemovePlan, { parts }: StateOfMachineToRemove): ManifestEntry[] =>
  parts.filter(({ step }) => remove.parts.some((part) => part.step === step));

/** Deletes the old machine of a director or a border, which is the commit point. Returns the ledger for the new machine. */
export async function emptySlot(
  operation: Operation,
  input: ReplacementInput,
  { join, remove }: Pick<ReplacePlan, 'join' | 'remove'>,
  found: StateOfMachineToRemove,
): Promise<ManifestEditor> {
  const { zone, domain, machine, role } = remove;
  const place = { bucket: input.bucket, zone, domain, machine };
  const toDelete = partsToDelete(remove, found);
  const manifest = createManifestEditor(operation, place, join.steps);
  await manifest.hold();
  await checkQuorumIfDirector(operation, remove, found);
  const stays = `the old machine of ${machine} is deleted, ${describeInheritedResources(remove)} are kept for its replacement`;
  await operation.passCommitPoint(stays, async () => {
    if (role === 'border') await removeBorderFromTraffic(operation, manifest, place, found.alive);
    await deleteResources(
      operation,
      manifest,
      remove,
      toDelete.filter((part) => !isInDiscovery(part)),
    );
    await deleteMachineFilesFromStore(operation, zone, toDelete);
  });
  return manifest;
}

async function deleteAndRecreate(
  operation: Operation,
  input: ReplacementInput,
  { join, remove }: Omit<ReplacePlan, 'hash'>,
  found: StateOfMachineToRemove,
) {
  const { zone, domain, machine, instanceId, role } = remove;
  const toDelete = partsToDelete(remove, found);
  if (role === 'worker') {
    const removed = await removeMachine(operation, input, remove, { ...found, parts: toDelete });
    return { zone, joined: await joinMachine(operation, input, join), removed };
  }
  const place = { bucket: input.bucket, zone, domain, machine };
  const manifest = await emptySlot(operation, input, { join, remove }, found);
  const create = (steps: typeof join.steps, refs: StepOutputs) =>
    applyPlan(operation, steps, { ledger: manifest, refs });
  const made = await create(
    join.steps.filter((step) => !isInDiscovery(step)),
    new Map(Object.entries(join.uses)),
  );
  const joined = {
    zone,
    machine,
    instanceId: requireOutput(made, instanceStep(machine)),
    privateIp: join.machine.privateIp,
  };
  // A rollback would leave neither the old nor the new machine, so the new one is kept whatever fails from here on.
  const commitReason = hasNewMachine(machine);
  operation.commit(commitReason);
  if (role === 'border') {
    await operation.passCommitPoint(commitReason, async () => {
      const registered = toDelete.filter(isInDiscovery);
      if (input.directorsDown) {
        const [step] = join.steps.filter(isInDiscovery);
        if (step) await deferBorderRegistration(operation, manifest, { step, made, replaced: registered[0] });
      } else {
        for (const entry of registered) await deregisterReplacedBorders(operation, zone, entry);
        await deleteResources(operation, manifest, remove, registered);
        await create(join.steps, made);
        operation.commit(commitReason);
        await checkRouterHealth(operation, place, joined.instanceId);
        await recordMachineWorks(operation, place);
      }
      await addBorderToTraffic(operation, manifest, place);
    });
  }
  return { zone, joined, removed: { zone, machine, instanceId, removed: toDelete.length, evicted: 0 } };
}

async function deleteResources(
  operation: Operation,
  manifest: ManifestEditor,
  remove: RemovePlan,
  parts: readonly ManifestEntry[],
): Promise<void> {
  await operation.askOnFailure(`removing the old machine of ${remove.machine}`, () =>
    deleteMachineResources(operation, remove, parts),
  );
  await manifest.forget(parts.map(({ step }) => step));
}
