/**
 * NodeRemove: removes one machine from an active zone.
 *
 * 1. For a director, check that etcd keeps its quorum.
 * 2. Cordon the node and deregister its service instances. Undo: uncordon and register them again.
 * 3. Drain the node, and wait until its services have recovered elsewhere.
 * 4. Commit point: take the machine out of DNS and etcd, terminate it, delete its resources and update the manifest.
 */
import { operations } from '../../domain/operations.ts';
import { obtainPlanApproval } from '../runtime/approval.ts';
import { makePlan } from '../runtime/plan.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { checkQuorumAfterRemoval } from './director.ts';
import {
  describeMachine,
  describeMachineRemoval,
  removeMachine,
  type NodeRemoveResult,
} from './remove-machine.ts';

export const nodeRemove = (raw: unknown): Promise<NodeRemoveResult> =>
  runOperation(operations.NodeRemove, raw, async (operation, input) => {
    const plan = await makePlan(operation, 'NodeRemove', input);
    const found = await describeMachine(operation, input, plan);
    await checkQuorumAfterRemoval(operation, plan);
    await obtainPlanApproval(operation, plan.hash, describeMachineRemoval(plan, found.seen));
    return removeMachine(operation, input, plan, found);
  });
