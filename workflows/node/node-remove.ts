/**
 * NodeRemove: removes one machine from an active zone.
 *
 * 1. For a director, check that etcd keeps its quorum.
 * 2. Cordon the node and deregister its service instances. Undo: uncordon and register them again.
 * 3. Drain the node, and wait until its services have recovered elsewhere. If that is slow, pools may grow meanwhile.
 * 4. Commit point: take the machine out of DNS and etcd, terminate it, delete its resources and update the manifest.
 */
import { operations } from '../../domain/operations.ts';
import { makePlan } from '../runtime/plan.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { checkQuorumAfterRemoval, removeEtcdMembers } from './director.ts';
import {
  describeMachine,
  describeMachineRemoval,
  emptyMachine,
  recoveryProblem,
  type RemoveMachineInput,
  type StateOfMachineToRemove,
} from './remove-machine.ts';
import type { NodeRemoveResult } from '../../domain/operations/node.ts';
import type { Kind } from '../../domain/resources/index.ts';
import type { RemovePlan } from '../../domain/plans/node/remove.ts';
import type { Operation } from '../runtime/operation.ts';
import { createManifestEditor } from '../shared/zone-manifest.ts';
import { deleteMachineFilesFromStore } from '../shared/resources.ts';
import { roleOfMachine } from '../../domain/zone/layout/machine-names.ts';
import { allowingScaleUps, allowingScaleUpsWhileAsking, SLOW_DRAIN } from './allow-scale-ups.ts';
import { removeBorderFromTraffic } from './border.ts';
import { deleteMachineResources } from './delete-machine.ts';
import { emptyUnderusedMachine } from './scale-down.ts';

export const nodeRemove = (raw: unknown): Promise<NodeRemoveResult> =>
  runOperation(operations.NodeRemove, raw, {
    async plan(operation, input) {
      const plan = await makePlan(operation, 'NodeRemove', input);
      const state = await describeMachine(operation, input, plan);
      await checkQuorumAfterRemoval(operation, plan);
      return { plan: { plan, state }, hash: plan.hash, action: describeMachineRemoval(plan, state) };
    },
    apply(operation, input, { plan, state }) {
      const remove = () => removeMachine(operation, input, plan, state);
      return plan.role === 'worker' ? remove() : allowingScaleUpsWhileAsking(operation, remove);
    },
  });

const ETCD_KINDS: readonly Kind[] = ['etcd-member', 'etcd-voter'];

/** Drains and deletes one machine according to an approved plan, and removes it from the zone manifest. */
export async function removeMachine(
  operation: Operation,
  input: RemoveMachineInput,
  plan: RemovePlan,
  state: StateOfMachineToRemove,
  successor?: string,
): Promise<NodeRemoveResult> {
  const { parts, alive, seen } = state;
  const manifest = createManifestEditor(operation, input);
  // If the director that is to follow does not join, the zone watch sees that one is missing.
  await manifest.hold(roleOfMachine(successor) === 'director' ? { vacantDirector: successor } : undefined);
  const empty = input.scaleDown ? emptyUnderusedMachine : emptyMachine;
  const drain = () => empty(operation, input, plan, state);
  const missingCapacity = await (plan.role === 'worker'
    ? allowingScaleUps(operation, SLOW_DRAIN, drain)
    : drain());
  const isMember = await checkQuorumAfterRemoval(operation, plan);
  const notBack = await operation.passCommitPoint(`${plan.machine} is being terminated`, async () => {
    if (plan.role === 'border')
      await removeBorderFromTraffic(operation, manifest, { ...input, ...plan }, alive);
    if (isMember) await removeEtcdMembers(operation, plan);
    // Memberships cannot be removed from an etcd that is not responding.
    const resources = isMember ? parts : parts.filter(({ kind }) => !ETCD_KINDS.includes(kind));
    await operation.askOnFailure(`removing ${plan.machine}`, () =>
      deleteMachineResources(operation, plan, resources),
    );
    await manifest.forget(parts.map(({ step }) => step));
    if (plan.role === 'worker')
      await operation.mutate['services.moved'](
        { bucket: input.bucket, zone: input.zone, at: new Date().toISOString() },
        `recording where the services of ${plan.machine} now run`,
      );
    await deleteMachineFilesFromStore(operation, input.zone, parts);
    return missingCapacity && recoveryProblem(operation, plan, missingCapacity);
  });
  const { zone, machine, instanceId } = plan;
  return {
    zone,
    machine,
    instanceId,
    removed: parts.length,
    evicted: seen?.evict.length ?? 0,
    ...(notBack === undefined ? {} : { notBack }),
  };
}
