/** How 0.4.0 joined the replacements of spot nodes. */
import type { NodeJoinResult } from '../../domain/operations/node.ts';
import { requireOutput } from '../../domain/plan.ts';
import type { JoinPlan } from '../../domain/plans/node/join.ts';
import { instanceStep } from '../../domain/zone/steps/machine-steps.ts';
import type { Operation } from '../runtime/operation.ts';
import {
  checkWorkerNodeHealth,
  launchMachines,
  makeNodesSchedulable,
  waitForApiServer,
} from '../shared/joins.ts';

/** Joins several worker nodes. If any join fails, all are rolled back. The result describes the first node. */
export async function joinTogether(
  operation: Operation,
  place: { readonly zone: string; readonly bucket: string },
  joins: readonly JoinPlan[],
): Promise<NodeJoinResult> {
  const steps = joins.flatMap((join) => join.steps);
  const refs = new Map(joins.flatMap(({ uses }) => Object.entries(uses)));
  await waitForApiServer(operation, place.zone);
  const launched = await launchMachines(operation, place, steps, refs);
  await operation.runConcurrently(
    ...joins.map((join) => () => checkWorkerNodeHealth(operation, join, launched.refs)),
  );
  await makeNodesSchedulable(operation, steps, launched);
  const { name: machine, privateIp } = joins[0]!.machine;
  const instanceId = requireOutput(launched.refs, instanceStep(machine));
  return { zone: place.zone, machine, privateIp, instanceId };
}
