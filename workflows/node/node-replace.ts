/**
 * NodeReplace: replaces one machine of an active zone.
 *
 * 1. With `orSilent`, confirm that the machine is unresponsive, and stop it. No undo.
 * 2. Join the new machine, as NodeJoin does. Once it has joined it is kept, because pods move to it.
 * 3. Remove the old machine, as NodeRemove does. Until it is terminated, an abort returns it to service.
 *
 * With `restart`, steps 2 and 3 are left out, and the same instance is started again.
 *
 * The old machine is removed first if the plan requires it, or if the new one reuses its name and address. An abort or a
 * pause then waits until the new machine works.
 *
 * The zone watch sets `repair`: see `repair-machine.ts`.
 */
import { operations, type InputOf } from '../../domain/operations.ts';
import type { ReplacePlan } from '../../domain/plans/node/replace.ts';
import { findDownMachines, isConfirmedDown, isSoleAndImpaired } from '../../domain/compat/watch-by-events.ts';
import { monitoringDataLossLines } from '../../domain/zone/state/monitoring-data.ts';
import type { DownMachine } from '../../domain/zone/state/witnesses.ts';
import type { Operation } from '../runtime/operation.ts';
import { makePlan } from '../runtime/plan.ts';
import { createDeclinedFailure } from '../runtime/questions.ts';
import { runOperation, type Proposal } from '../runtime/run-operation.ts';
import {
  describeInheritedResources,
  checkQuorumIfDirector,
  replaceMachineInPlace,
} from './replace-in-slot.ts';
import { allowingScaleUpsWhileAsking } from './allow-scale-ups.ts';
import { joinMachine } from './node-join.ts';
import type { NodeReplaceResult } from '../../domain/operations/node.ts';
import {
  alreadyReplaced,
  describeMachine,
  describeMachineRemoval,
  type StateOfMachineToRemove,
} from './remove-machine.ts';
import { regainQuorum, checkFailedDirectors } from './regain-quorum.ts';
import { stopMachine } from './down-machine.ts';
import { checkRepair, repairMachine } from './repair-machine.ts';
import { sameMachineResult } from './restart-machine.ts';
import type { NodeReplacePlan } from '../../domain/plans/node/regain-quorum.ts';
import { removeMachine } from './node-remove.ts';

interface Replacement {
  readonly plan: NodeReplacePlan;
  /** The old machine. Absent if several directors are replaced together. */
  readonly old?: StateOfMachineToRemove;
  readonly isUnresponsive?: boolean | undefined;
}

export const nodeReplace = (raw: unknown): Promise<NodeReplaceResult> =>
  runOperation(operations.NodeReplace, raw, {
    async plan(operation, input): Promise<Proposal<Replacement>> {
      const plan = await makePlan(operation, 'NodeReplace', input);
      const { remove, hash } = plan;
      if (input.repair) {
        const old = await checkRepair(operation, { ...input, repair: input.repair }, plan);
        return { plan: { plan, old }, hash, action: replacementText(plan, old) };
      }
      if (plan.restart && remove.role !== 'director')
        throw createDeclinedFailure(`${remove.machine} is no director, so it is not restarted`);
      if (plan.together)
        return { plan: { plan }, hash, action: await checkFailedDirectors(operation, input, plan) };
      const old = await describeMachine(operation, input, remove);
      const hung =
        old.alive && input.orSilent === true ? await findStillUnresponsive(operation, input) : undefined;
      const isUnresponsive = hung !== undefined;
      if (!isUnresponsive) refuseIfRunning(input, old);
      // The only director has no quorum to keep once it hangs.
      if ((plan.inSlot || isUnresponsive) && !(hung && isSoleAndImpaired(hung)))
        await checkQuorumIfDirector(operation, remove, old);
      return { plan: { plan, old, isUnresponsive }, hash, action: replacementText(plan, old) };
    },

    apply(operation, input, { plan, old, isUnresponsive }) {
      if (old === undefined) return regainQuorum(operation, input, plan);
      if (input.repair) return repairMachine(operation, { ...input, repair: input.repair }, plan, old);
      const replace = () => replaceMachine(operation, input, { plan, old, isUnresponsive });
      return plan.remove.role === 'worker' ? replace() : allowingScaleUpsWhileAsking(operation, replace);
    },
  });

async function replaceMachine(
  operation: Operation,
  input: InputOf<'NodeReplace'>,
  { plan, old, isUnresponsive }: Replacement & { readonly old: StateOfMachineToRemove },
): Promise<NodeReplaceResult> {
  const { join, remove } = plan;
  if (isUnresponsive) await stopMachine(operation, remove, old);
  const before = isUnresponsive ? { ...old, alive: false } : old;
  if (plan.restart) return startAgain(operation, remove, old);
  if (plan.inSlot) return replaceMachineInPlace(operation, input, plan, before);
  if (plan.goesFirst)
    return operation.stops.replaceWithoutStop(`${join.machine.name} has joined`, async () => {
      const removed = await removeMachine(operation, input, remove, before, join.machine.name);
      return { zone: input.zone, joined: await joinMachine(operation, input, join), removed };
    });
  const joined = await joinMachine(operation, input, join);
  operation.commit(`${join.machine.name} has joined`);
  // The old machine's pods may have changed during the join.
  const found = await describeMachine(operation, input, remove);
  refuseIfRunning(input, found);
  const removed = await removeMachine(operation, input, remove, alreadyReplaced(found));
  return { zone: input.zone, joined, removed };
}

function replacementText(
  { join, remove, inSlot, goesFirst, restart, joined }: NodeReplacePlan,
  old: StateOfMachineToRemove,
): string {
  if (restart) return `start ${remove.machine} again`;
  if (joined) return describeMachineRemoval(remove, old);
  if (inSlot)
    return [
      `replace the machine of ${remove.machine}, which keeps ${describeInheritedResources(remove)}`,
      ...monitoringDataLossLines(remove.machine, old.parts),
    ].join(' but ');
  const both = [`join ${join.machine.name}`, describeMachineRemoval(remove, old)];
  return (goesFirst ? both.toReversed() : both).join(', then ');
}

/** Checks with EC2 and a border that the machine is still down, since the wait for the zone lock can be long. */
async function findStillUnresponsive(
  operation: Operation,
  { zone, bucket, instanceId }: InputOf<'NodeReplace'>,
): Promise<Omit<DownMachine, 'since'> | undefined> {
  const seen = await operation.read['machines.watch'](
    { bucket, zone, known: [], limitMs: 0, withRepairs: true },
    'reading the instance states from EC2',
  );
  const sole = findDownMachines(seen, undefined).find(
    (one) => one.instanceId === instanceId && isSoleAndImpaired(one),
  );
  if (sole) return sole;
  const { directors = [] } = seen;
  const health = await operation.read['cluster.watch'](
    { directors, limitMs: 0 },
    'checking the health of the zone from a border',
    zone,
  );
  return findDownMachines(seen, health).find((one) => one.instanceId === instanceId && isConfirmedDown(one));
}

/** EC2 usually starts a stopped instance on another host. */
async function startAgain(
  operation: Operation,
  remove: ReplacePlan['remove'],
  old: StateOfMachineToRemove,
): Promise<NodeReplaceResult> {
  const { zone, machine, instanceId } = remove;
  const result = sameMachineResult(remove, old);
  await operation.passCommitPoint(`${machine} is started`, () =>
    operation.mutate['instance.switch-on']({ instanceId }, `starting ${machine}`),
  );
  await operation.waitFor['apiserver.ready'](
    { address: result.joined.privateIp },
    { what: `the API server of ${machine} to be ready`, zone },
  );
  return { ...result, restarted: true };
}

/** Throws `Declined` if the machine is running, but the request was to replace it only while it is down. */
function refuseIfRunning(
  { onlyOff, restart, machine }: InputOf<'NodeReplace'>,
  { alive }: StateOfMachineToRemove,
): void {
  if ((onlyOff || restart) && alive)
    throw createDeclinedFailure(`${machine} is running again, so it is not replaced`);
}
