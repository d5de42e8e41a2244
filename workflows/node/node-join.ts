/**
 * NodeJoin: adds one machine to an active zone.
 *
 * 1. Check the API server and, for a director, that etcd can accept a member.
 * 2. Create the machine and its resources: instance, certificates, routes, memberships. Undo: delete them in reverse.
 * 3. Run the role's health check: a test pod (worker), API server and etcd (director), or the router (border).
 * 4. For a border, commit point: add it to the DNS records and the load balancer.
 * 5. For a worker, label the node and make it schedulable. Undo: taint it again.
 */
import { operations } from '../../domain/operations.ts';
import { requireOutput } from '../../domain/plan.ts';
import type { JoinPlan } from '../../domain/plans/node/join.ts';
import { instanceStep } from '../../domain/zone/steps/machine-steps.ts';
import { obtainPlanApproval } from '../runtime/approval.ts';
import { addBorderToTraffic, checkRouterHealth } from './border.ts';
import { checkDirectorHealth, checkEtcdAcceptsMember, whyDirectorIsNeeded } from './director.ts';
import type { Operation } from '../runtime/operation.ts';
import { makePlan } from '../runtime/plan.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { joinMachinesWithHealthCheck, checkWorkerNodeHealth, waitForApiServer } from '../shared/joins.ts';

export interface NodeJoinResult {
  readonly zone: string;
  readonly machine: string;
  readonly instanceId: string;
  readonly privateIp: string;
  /** The response of the test pod on the new node. Only workers have one. */
  readonly answered?: { readonly pod: string; readonly node: string; readonly address: string };
}

export const nodeJoin = (raw: unknown): Promise<NodeJoinResult> =>
  runOperation(operations.NodeJoin, raw, async (operation, input) => {
    const plan = await makePlan(operation, 'NodeJoin', input);
    const joins = [plan, ...(plan.others ?? [])];
    const names = joins.map(({ machine }) => machine.name).join(', ');
    await obtainPlanApproval(operation, plan.hash, `join ${names} to ${plan.domain}`);
    return joins.length > 1 ? joinTogether(operation, input, joins) : joinMachine(operation, input, plan);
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
  return joinMachinesWithHealthCheck(
    operation,
    place,
    { steps: plan.steps, refs },
    async (created, manifest) => {
      const instanceId = requireOutput(created, instanceStep(machine));
      const answered = await checkWorkerNodeHealth(operation, plan, created);
      if (role === 'director') await checkDirectorHealth(operation, plan);
      if (role === 'border') {
        const border = { ...place, domain: plan.domain, machine };
        await checkRouterHealth(operation, border, instanceId);
        await operation.passCommitPoint(`${machine} receives traffic`, () =>
          addBorderToTraffic(operation, manifest, border),
        );
      }
      return {
        zone: place.zone,
        machine,
        instanceId,
        privateIp,
        ...(answered === undefined ? {} : { answered }),
      };
    },
  );
}

/** Joins several worker nodes, or none if one fails. The result describes the first. */
async function joinTogether(
  operation: Operation,
  place: { readonly zone: string; readonly bucket: string },
  joins: readonly JoinPlan[],
): Promise<NodeJoinResult> {
  const steps = joins.flatMap((join) => join.steps);
  const refs = new Map(joins.flatMap(({ uses }) => Object.entries(uses)));
  await waitForApiServer(operation, place.zone);
  return joinMachinesWithHealthCheck(operation, place, { steps, refs }, async (created) => {
    await operation.runConcurrently(
      ...joins.map((join) => () => checkWorkerNodeHealth(operation, join, created)),
    );
    const { name: machine, privateIp } = joins[0]!.machine;
    return {
      zone: place.zone,
      machine,
      privateIp,
      instanceId: requireOutput(created, instanceStep(machine)),
    };
  });
}
