import { operations, type InputOf } from '../../domain/operations.ts';
import type { UpdateOutline } from '../../domain/zone/operations/update.ts';
import { WAVE } from '../../domain/zone/operations/waves.ts';
import { approve } from '../runtime/approval.ts';
import type { Operation } from '../runtime/operation.ts';
import { doPart } from '../runtime/child-operations.ts';
import { outlined, partAt } from '../runtime/plan.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { goOn, isLong, sumUp } from '../runtime/continue-as-new.ts';
import { BEFORE_WAVE, joinWave } from '../manifest/joins.ts';
import { amendPart, zoneParts } from '../manifest/manifest.ts';
import { relabel } from '../node/label-node.ts';
import { joinMachine } from '../node/node-join.ts';
import { lookAtMachine, removeMachine } from '../node/remove-machine.ts';
import { replaceInSlot } from '../node/replace-in-slot.ts';

export interface UpdateZoneResult {
  readonly zone: string;
  readonly joined: readonly string[];
  readonly removed: readonly string[];
}

type Input = InputOf<'UpdateZone'>;

/** How far it is: each move is done by itself. */
interface Course {
  readonly outline: UpdateOutline;
  readonly done: number;
  /** While it labels nodes, which comes first: how many have theirs. */
  readonly labelled?: number;
}

/** Brings a zone to what its file says, one machine after the other, but for workers that are only added. What failed is undone; what was done stays. */
export const updateZone = (raw: unknown): Promise<UpdateZoneResult> =>
  runOperation(operations.UpdateZone, raw, async (operation, input) => {
    const { outline, done, labelled } =
      (operation.left as Course | undefined) ?? (await begin(operation, input));
    if (labelled !== undefined) await changeInPlace(operation, input, outline, labelled);
    const { moves } = outline;
    for (let at = done; at < moves.length;) {
      const together = waveAt(outline, at);
      if (at > done || together > 1) {
        sumUp(operation, `${at} of ${moves.length} machines are as the file says`);
        await goOn(operation, { outline, done: at } satisfies Course, together > 1 ? BEFORE_WAVE : undefined);
      }
      await (together > 1 ? wave(operation, input, outline, at, together) : move(operation, input, at));
      at += together;
    }
    return {
      zone: input.zone,
      joined: moves.flatMap(({ join = [] }) => join),
      removed: moves.flatMap(({ remove = [] }) => remove),
    };
  });

async function begin(operation: Operation, input: Input): Promise<Course> {
  const outline = await outlined(operation, 'UpdateZone', input);
  await approve(operation, outline.hash, `bring ${outline.domain} to what its file says`);
  const { zone, bucket } = input;
  if (outline.backsUp) {
    const id = `backup-${zone}-before-update`;
    await doPart(operation, { type: 'EtcdBackupRestore', id, what: 'back up etcd', input: { zone, bucket } });
  }
  return { outline, done: 0, labelled: 0 };
}

/** What is planned from the difference of two files is done before the manifest has the new one: the next update finishes it. */
async function changeInPlace(
  operation: Operation,
  input: Input,
  outline: UpdateOutline,
  labelled: number,
): Promise<void> {
  const { zone, environment } = input;
  const { tags, labels = 0 } = outline;
  const manifest = zoneParts(operation, input);
  await manifest.hold();
  for (let at = labelled; at < labels; at++) {
    if (at > labelled && isLong()) await goOn(operation, { outline, done: 0, labelled: at } satisfies Course);
    await relabel(operation, manifest, await partAt(operation, 'UpdateZone', 'labels', at));
  }
  if (tags !== undefined)
    await operation.pastReturn('its tags are changed', () =>
      operation.act('zone.tagged', { zone, environment, tags }, 'changing its tags'),
    );
  if (outline.watch !== undefined) {
    const watched = { zone, selfReplace: input.spec.selfReplace, approvedBy: input.actor };
    await operation.pastReturn(outline.watch, () =>
      operation.act('zone.watched', watched, 'changing its watch'),
    );
  }
  await manifest.specify(input.spec, input.imageId);
  for (let at = 0; at < (outline.rules ?? 0); at++) {
    const rules = await partAt(operation, 'UpdateZone', 'rules', at);
    const what =
      rules.kind === 'load-balancer'
        ? 'the ports of its load balancer'
        : `the rules of security group ${rules.owner.role}`;
    await operation.pastReturn(`${what} are changed`, () =>
      amendPart(operation, manifest, rules, `changing ${what}`),
    );
  }
}

/** How many moves from this one on are made at the same time. */
const waveAt = ({ adds }: UpdateOutline, at: number): number =>
  adds !== undefined && at >= adds.from && at < adds.to ? Math.min(WAVE, adds.to - at) : 1;

async function wave(
  operation: Operation,
  input: Input,
  { hash }: UpdateOutline,
  from: number,
  count: number,
) {
  const read = Array.from({ length: count }, (_, at) => partAt(operation, 'UpdateZone', 'moves', from + at));
  const joins = (await Promise.all(read)).flatMap(({ join = [] }) => join);
  const [machines, steps] = [joins.map(({ machine }) => machine), joins.flatMap((join) => join.steps)];
  const refs = new Map(joins.flatMap(({ uses }) => Object.entries(uses)));
  await joinWave(operation, input, { machines, steps, hash }, refs);
}

/** Who takes the place of another takes work before that one is touched. */
async function move(operation: Operation, input: Input, at: number): Promise<void> {
  const { join, remove, inSlot } = await partAt(operation, 'UpdateZone', 'moves', at);
  if (join && remove && inSlot) {
    await replaceInSlot(
      operation,
      input,
      { join, remove, inSlot },
      await lookAtMachine(operation, input, remove),
    );
    return;
  }
  if (join !== undefined) {
    await joinMachine(operation, input, join);
    operation.keep(`${join.machine.name} has joined`);
  }
  if (remove !== undefined)
    await removeMachine(operation, input, remove, await lookAtMachine(operation, input, remove));
}
