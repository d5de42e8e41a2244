/** The steps that every replacement of a director or a border in its slot shares. */
import type { StepOutputs } from '../../domain/plan.ts';
import type { RemovePlan } from '../../domain/plans/node/remove.ts';
import type { ReplacePlan } from '../../domain/plans/node/replace.ts';
import type { ManifestEntry } from '../../domain/zone/state/zone-manifest.ts';
import type { Operation } from '../runtime/operation.ts';
import { applyPlan } from '../runtime/steps.ts';
import { deleteMachineFilesFromStore } from '../shared/resources.ts';
import { createManifestEditor, type ManifestEditor } from '../shared/zone-manifest.ts';
import { deferBorderRegistration, deregisterReplacedBorders, removeBorderFromTraffic } from './border.ts';
import { deleteMachineResources } from './delete-machine.ts';
import { checkQuorumDuringOutage } from './director.ts';
import type { RemoveMachineInput, StateOfMachineToRemove } from './remove-machine.ts';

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
export const isInDiscovery = ({ kind }: Pick<ManifestEntry, 'kind'>): boolean => kind === 'discovery-member';

export type ReplacementInput = RemoveMachineInput & { readonly directorsDown?: boolean };

export const hasNewMachine = (machine: string): string => `${machine} has a new machine`;

export const partsToDelete = (remove: RemovePlan, { parts }: StateOfMachineToRemove): ManifestEntry[] =>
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

interface NewBorder extends Pick<ReplacePlan, 'join' | 'remove'> {
  /** The outputs of the steps that have created the machine. */
  readonly made: StepOutputs;
  /** The zone manifest's entry for the slot's registration, if there is one. */
  readonly registered: readonly ManifestEntry[];
  readonly incarnation?: number;
}

/** Registers a new border in service discovery instead of its predecessors. Without the directors, it only records that. */
export async function registerNewBorder(
  operation: Operation,
  { directorsDown }: ReplacementInput,
  manifest: ManifestEditor,
  { join, remove, made, registered, incarnation = 1 }: NewBorder,
): Promise<void> {
  if (directorsDown) {
    const [step] = join.steps.filter(isInDiscovery);
    if (step) await deferBorderRegistration(operation, manifest, { step, made, replaced: registered[0] });
    return;
  }
  for (const entry of registered) await deregisterReplacedBorders(operation, remove.zone, entry);
  await deleteResources(operation, manifest, remove, registered);
  await applyPlan(operation, join.steps, { ledger: manifest, refs: made, incarnation });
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
