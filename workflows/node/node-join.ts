/**
 * NodeJoin: adds machines to an active zone. Every operation that adds a machine in a free slot runs the same `STAGES`.
 * A director or a border that takes over a slot (`replace-in-slot.ts`, `replace-only-machine.ts`) and the first director of a
 * restore are launched without them, but get the same health checks from `shared/machine-health.ts`.
 *
 * A policy says what happens if a machine fails:
 *
 * - `EveryMachineMustJoin`, for a plan that a user has approved: the operation's failure policy applies, and by default asks.
 * - `AnyNodeMayJoin`, for a pool that grows and for spot replacements: try other availability zones, and go on without the node.
 *
 * While a stage asks, or is slow for worker nodes, pools may grow beside it: see `allow-scale-ups.ts`.
 */
import { operations, type InputOf } from '../../domain/operations.ts';
import type { NodeJoinResult } from '../../domain/operations/node.ts';
import type { JoinPlan } from '../../domain/plans/node/join.ts';
import type { Operation } from '../runtime/operation.ts';
import { makePlan } from '../runtime/plan.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { allowingScaleUpsWhileAsking } from './allow-scale-ups.ts';
import { AnyNodeMayJoin, forgetStepsOfEarlierRuns, type BatchProgress } from './join/any-node.ts';
import { addBordersToTraffic, checkMachineHealth, checkZoneAcceptsMachines } from './join/checks.ts';
import { EveryMachineMustJoin } from './join/every-machine.ts';
import type { Join, StageName, ZoneLocation } from './join/join.ts';

const STAGES: Readonly<Record<StageName, (join: Join) => Promise<void>>> = {
  /** The API server is ready and, for a director, etcd can accept a member. */
  prepare: checkZoneAcceptsMachines,
  /**
   * Create the instances and their volumes. Undo, as for each later resource: delete them in reverse.
   * `EveryMachineMustJoin` also does the work of the next two stages here.
   */
  launch: (join) => join.launch(),
  /** Create their routes and memberships while they boot. */
  connect: (join) => join.createForAll({ except: ['machine-certificates', 'node', 'node-admission'] }),
  /** Sign their certificates, and wait for the Node objects. The nodes stay tainted. */
  register: (join) => join.createForEach({ except: ['node-admission'] }),
  /** A test pod answers on a worker node, the API server and etcd on a director, and the router on a border. */
  check: (join) => join.checkEach((machine, wait) => checkMachineHealth(join, machine, wait)),
  /** Add a border to DNS and the load balancer, which is a commit point. Label a worker node, and make it schedulable. */
  async admit(join) {
    await addBordersToTraffic(join);
    await join.createForEach({ except: [] });
  },
};

export const nodeJoin = (raw: unknown): Promise<NodeJoinResult> =>
  runOperation(operations.NodeJoin, raw, {
    async plan(operation, input) {
      const plan = await makePlan(operation, 'NodeJoin', input);
      const names = [plan, ...(plan.others ?? [])].map(({ machine }) => machine.name).join(', ');
      return { plan, hash: plan.hash, action: `join ${names} to ${plan.domain}` };
    },
    apply(operation: Operation<BatchProgress>, input, plan) {
      if (plan.alternatives) return joinAnyNode(AnyNodeMayJoin.begin(operation, input, plan));
      const join = () => joinMachine(operation, input, plan, ...(plan.others ?? []));
      return input.role === 'worker' ? join() : allowingScaleUpsWhileAsking(operation, join);
    },
    resume: (operation, input: InputOf<'NodeJoin'>, progress) =>
      joinAnyNode(AnyNodeMayJoin.resume(operation, input, progress)),
    afterFailure: forgetStepsOfEarlierRuns,
  });

/** Runs the stages from the join's `nextStage` to the end, or until it reaches `stopBefore`. */
export async function runStages(join: Join, stopBefore?: StageName): Promise<void> {
  const names = Object.keys(STAGES) as StageName[];
  for (const name of names.slice(names.indexOf(join.nextStage), stopBefore && names.indexOf(stopBefore))) {
    await join.enter(name);
    await join.runStage(() => STAGES[name](join));
  }
}

/** Joins the machines of approved plans. The result describes the first. */
export async function joinMachine(
  operation: Operation,
  zone: ZoneLocation,
  ...plans: readonly [JoinPlan, ...JoinPlan[]]
): Promise<NodeJoinResult> {
  const join = EveryMachineMustJoin.ofPlans(operation, zone, plans);
  await runStages(join);
  return join.result();
}

/** Runs the remaining stages for several worker nodes, and commits. No node is schedulable until all are healthy. */
export async function joinWorkerNodes(join: EveryMachineMustJoin): Promise<void> {
  await runStages(join);
  join.operation.commit(`${join.names().join(', ')} have joined`);
}

const joinAnyNode = (join: AnyNodeMayJoin): Promise<NodeJoinResult> =>
  join.operation.withFailurePolicy('roll-back', async () => {
    await runStages(join);
    return join.commit();
  });
