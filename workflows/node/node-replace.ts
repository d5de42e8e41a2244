import { operations, type InputOf } from '../../domain/operations.ts';
import type { ReplacePlan } from '../../domain/zone/operations/replace.ts';
import { isProven, troubled } from '../../domain/zone/state/witnesses.ts';
import type { Operation } from '../runtime/operation.ts';
import { approve } from '../runtime/approval.ts';
import { planned } from '../runtime/plan.ts';
import { declined } from '../runtime/questions.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { keptBy, mustBeSpared, replaceInSlot } from './replace-in-slot.ts';
import { joinMachine, type NodeJoinResult } from './node-join.ts';
import {
  lookAtMachine,
  removalText,
  removeMachine,
  type FoundMachine,
  type NodeRemoveResult,
} from './remove-machine.ts';

export interface NodeReplaceResult {
  readonly zone: string;
  readonly joined: NodeJoinResult;
  readonly removed: NodeRemoveResult;
}

/**
 * Replaces one machine of an active zone: the new one takes work before the old one is touched, but for a director whose slot
 * it takes. Until the old one is terminated,
 * an abort gives it its work back. The new one stays then, since pods have moved there.
 */
export const nodeReplace = (raw: unknown): Promise<NodeReplaceResult> =>
  runOperation(operations.NodeReplace, raw, async (operation, input) => {
    const plan = await planned(operation, 'NodeReplace', input);
    const { join, remove, hash } = plan;
    let before = await lookAtMachine(operation, input, remove);
    const isSilent = before.alive && input.orSilent === true && (await isStillSilent(operation, input));
    if (!isSilent) mustBeOff(input, before);
    if (plan.inSlot || isSilent) await mustBeSpared(operation, remove, before);
    await approve(operation, hash, whatOf(plan, before));
    if (isSilent) {
      await switchOff(operation, remove);
      before = { ...before, alive: false };
    }
    if (plan.inSlot) return replaceInSlot(operation, input, plan, before);
    if (plan.goesFirst) {
      const removed = await removeMachine(operation, input, remove, before);
      return { zone: input.zone, joined: await joinMachine(operation, input, join), removed };
    }
    const joined = await joinMachine(operation, input, join);
    operation.keep(`${join.machine.name} has joined`);
    // What it carries may have changed while the other joined.
    const found = await lookAtMachine(operation, input, remove);
    mustBeOff(input, found);
    const removed = await removeMachine(operation, input, remove, found);
    return { zone: input.zone, joined, removed };
  });

function whatOf({ join, remove, inSlot, goesFirst }: ReplacePlan, { seen }: FoundMachine): string {
  if (inSlot) return `replace the machine of ${remove.machine}, which keeps ${keptBy(remove)}`;
  const both = [`join ${join.machine.name}`, removalText(remove, seen)];
  return (goesFirst ? both.toReversed() : both).join(', then ');
}

/** The witnesses are heard once more: the operation may have waited for its turn. */
async function isStillSilent(
  operation: Operation,
  { zone, bucket, instanceId }: InputOf<'NodeReplace'>,
): Promise<boolean> {
  const seen = await operation.look('machines.watch', { bucket, zone, known: [], limitMs: 0 }, 'asking EC2');
  const { directors = [] } = seen;
  const health = await operation.look('cluster.watch', { directors, limitMs: 0 }, 'asking a border', zone);
  return troubled(seen, health).some((one) => one.instanceId === instanceId && isProven(one));
}

/** What runs on it unheard must not go on beside what takes its place. */
async function switchOff(
  operation: Operation,
  { instanceId, machine }: ReplacePlan['remove'],
): Promise<void> {
  await operation.pastReturn(`${machine} is switched off`, () =>
    operation.act('instance.switch-off', { instanceId }, `switching off ${machine}`),
  );
  await operation.waitFor(
    'instance.state',
    { instanceId, until: 'stopped' },
    { what: `${machine} to stand still` },
  );
}

/** @throws {ApplicationFailure} of type `Declined` for one that is only to go while it is off, and has come back */
function mustBeOff({ onlyOff, machine }: InputOf<'NodeReplace'>, { alive }: FoundMachine): void {
  if (onlyOff && alive) throw declined(`${machine} is at work again, so it stays`);
}
