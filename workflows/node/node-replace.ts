/**
 * NodeReplace: replaces one machine of an active zone.
 *
 * 1. If the ZoneWatch workflow found the machine unresponsive, confirm that and stop the machine. No undo.
 * 2. Join the new machine, as NodeJoin does. Once it has joined it is kept, because pods move to it.
 * 3. Remove the old machine, as NodeRemove does. Until it is terminated, an abort returns it to service.
 *
 * With `restart`, steps 2 and 3 are left out, and the same instance is started again.
 *
 * The old machine is removed first if the plan requires it, or if the new one reuses its name and address. An abort or a
 * pause then waits until the new machine works.
 */
import { operations, type InputOf } from '../../domain/operations.ts';
import type { ReplacePlan } from '../../domain/plans/node/replace.ts';
import {
  isConfirmedDown,
  findDownMachines,
  type DownMachine,
  isSoleAndImpaired,
} from '../../domain/zone/state/witnesses.ts';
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
import { describeMachine, describeMachineRemoval, type StateOfMachineToRemove } from './remove-machine.ts';
import { regainQuorum, checkFailedDirectors } from './regain-quorum.ts';
import { isSpotPoolInstance } from '../../domain/plans/node/spot-nodes.ts';
import type { NodeReplacePlan } from '../../domain/plans/node/regain-quorum.ts';
import { removeMachine } from './node-remove.ts';
import { instanceStep } from '../../domain/zone/steps/machine-steps.ts';
import { resourceRefsByStep } from '../../domain/zone/state/zone-manifest.ts';
import { requireOutput } from '../../domain/plan.ts';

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
      return {
        plan: { plan, old, isUnresponsive },
        hash,
        action: plan.restart ? `start ${remove.machine} again` : replacementText(plan, old),
      };
    },

    apply(operation, input, { plan, old, isUnresponsive }) {
      if (old === undefined) return regainQuorum(operation, input, plan);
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
  if (isUnresponsive)
    await (old.parts.some(isSpotPoolInstance) ? terminateMachine : stopMachine)(operation, remove);
  const before = isUnresponsive ? { ...old, alive: false } : old;
  if (plan.restart) return startAgain(operation, remove, old);
  if (plan.inSlot) return replaceMachineInPlace(operation, input, plan, before);
  if (plan.goesFirst)
    return operation.stops.replaceWithoutStop(`${join.machine.name} has joined`, async () => {
      const removed = await removeMachine(operation, input, remove, before);
      return { zone: input.zone, joined: await joinMachine(operation, input, join), removed };
    });
  const joined = await joinMachine(operation, input, join);
  operation.commit(`${join.machine.name} has joined`);
  // The old machine's pods may have changed during the join.
  const found = await describeMachine(operation, input, remove);
  refuseIfRunning(input, found);
  const removed = await removeMachine(operation, input, remove, found);
  return { zone: input.zone, joined, removed };
}

function replacementText(
  { join, remove, inSlot, goesFirst }: ReplacePlan,
  { seen }: StateOfMachineToRemove,
): string {
  if (inSlot)
    return `replace the machine of ${remove.machine}, which keeps ${describeInheritedResources(remove)}`;
  const both = [`join ${join.machine.name}`, describeMachineRemoval(remove, seen)];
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

/** Stops an unresponsive machine, so that its workloads cannot keep running next to their replacements. */
async function stopMachine(
  operation: Operation,
  { instanceId, machine }: ReplacePlan['remove'],
): Promise<void> {
  await operation.passCommitPoint(`${machine} is stopped`, () =>
    operation.mutate['instance.switch-off']({ instanceId }, `stopping ${machine}`),
  );
  await operation.waitFor['instance.state']({ instanceId, until: 'stopped' }, { what: `${machine} to stop` });
}

/** EC2 usually starts a stopped instance on another host. */
async function startAgain(
  operation: Operation,
  { zone, machine, instanceId }: ReplacePlan['remove'],
  { parts }: StateOfMachineToRemove,
): Promise<NodeReplaceResult> {
  const privateIp = requireOutput(resourceRefsByStep(parts), instanceStep(machine), 'privateIp');
  await operation.passCommitPoint(`${machine} is started`, () =>
    operation.mutate['instance.switch-on']({ instanceId }, `starting ${machine}`),
  );
  await operation.waitFor['apiserver.ready'](
    { address: privateIp },
    { what: `the API server of ${machine} to be ready`, zone },
  );
  const same = { zone, machine, instanceId };
  return {
    zone,
    joined: { ...same, privateIp },
    removed: { ...same, removed: 0, evicted: 0 },
    restarted: true,
  };
}

/** EC2 cannot stop a one-time spot instance. */
const terminateMachine = (
  operation: Operation,
  { instanceId, machine }: ReplacePlan['remove'],
): Promise<void> =>
  operation.passCommitPoint(`${machine} is terminated`, () =>
    operation.mutate['instance.terminate']({ instanceId }, `terminating ${machine}`),
  );

/** Throws `Declined` if the machine is running, but the request was to replace it only while it is down. */
function refuseIfRunning(
  { onlyOff, restart, machine }: InputOf<'NodeReplace'>,
  { alive }: StateOfMachineToRemove,
): void {
  if ((onlyOff || restart) && alive)
    throw createDeclinedFailure(`${machine} is running again, so it is not replaced`);
}
