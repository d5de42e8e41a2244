/**
 * NodeJoin: adds one machine to an active zone. For a pool that grows and for spot replacements, see `join-batch.ts`.
 *
 * 1. Check the API server and, for a director, that etcd can accept a member.
 * 2. Create the machine and its resources: instance, certificates, routes, memberships. Undo: delete them in reverse.
 * 3. Run the role's health check: a test pod (worker), API server and etcd (director), or the router (border).
 * 4. For a border, commit point: add it to the DNS records and the load balancer.
 * 5. For a worker, label the node and make it schedulable. Undo: taint it again.
 */
import { patched } from '@temporalio/workflow';
import { operations } from '../../domain/operations.ts';
import { requireOutput } from '../../domain/plan.ts';
import type { JoinPlan } from '../../domain/plans/node/join.ts';
import { instanceStep } from '../../domain/zone/steps/machine-steps.ts';
import { addBorderToTraffic, checkRouterHealth } from './border.ts';
import { checkDirectorHealth, checkEtcdAcceptsMember, whyDirectorIsNeeded } from './director.ts';
import type { Operation } from '../runtime/operation.ts';
import { makePlan } from '../runtime/plan.ts';
import { runOperation } from '../runtime/run-operation.ts';
import {
  checkWorkerNodeHealth,
  waitForApiServer,
  launchMachines,
  makeNodesSchedulable,
} from '../shared/joins.ts';
import type { NodeJoinResult } from '../../domain/operations/node.ts';
import { joinTogether } from '../compat/join-together.ts';
import { forgetStepsOfEarlierRuns, joinBatch, resumeBatch, type BatchProgress } from './join-batch.ts';

export const nodeJoin = (raw: unknown): Promise<NodeJoinResult> =>
  runOperation(operations.NodeJoin, raw, {
    async plan(operation, input) {
      const plan = await makePlan(operation, 'NodeJoin', input);
      const names = [plan, ...(plan.others ?? [])].map(({ machine }) => machine.name).join(', ');
      return { plan, hash: plan.hash, action: `join ${names} to ${plan.domain}` };
    },
    apply(operation: Operation<BatchProgress>, input, plan) {
      if (plan.alternatives && patched('join-with-alternatives')) return joinBatch(operation, input, plan);
      return plan.others?.length
        ? joinTogether(operation, input, [plan, ...plan.others])
        : joinMachine(operation, input, plan);
    },
    resume: resumeBatch,
    afterFailure: forgetStepsOfEarlierRuns,
  });

/** Joins one machine to the zone according to an approved plan. Used by NodeJoin and for replacement machines. */
export async function joinMachine(
  operation: Operation,
  place: { readonly zone: string; readonly bucket: string },
  plan: JoinPlan,
): Promise<NodeJoinResult> {
  const refs = new Map(Object.entries(plan.uses));
  await waitForApiServer(operation, place.zone);
  await checkEtcdAcceptsMember(operation, plan);
  const { name: machine, role, privateIp } = plan.machine;
  if (role === 'director') operation.guardRollback(() => whyDirectorIsNeeded(operation, plan));
  const launched = await launchMachines(operation, place, plan.steps, refs);
  const instanceId = requireOutput(launched.refs, instanceStep(machine));
  const answered = await checkWorkerNodeHealth(operation, plan, launched.refs);
  if (role === 'director') await checkDirectorHealth(operation, plan);
  if (role === 'border') {
    const border = { ...place, domain: plan.domain, machine };
    await checkRouterHealth(operation, border, instanceId);
    await operation.passCommitPoint(`${machine} receives traffic`, () =>
      addBorderToTraffic(operation, launched.ledger, border),
    );
  }
  await makeNodesSchedulable(operation, plan.steps, launched);
  return { zone: place.zone, machine, instanceId, privateIp, ...(answered && { answered }) };
}
