import { operations, type InputOf } from '../../domain/operations.ts';
import type { UpdateOutline } from '../../domain/zone/update.ts';
import { approve } from '../frame/approval.ts';
import type { Operation } from '../frame/operation.ts';
import { doPart } from '../frame/parts.ts';
import { outlined, partAt } from '../frame/plan.ts';
import { runOperation } from '../frame/run-operation.ts';
import { goOn } from '../frame/runs.ts';
import { amendPart } from '../manifest/amend.ts';
import { zoneParts } from '../manifest/manifest.ts';
import { joinMachine } from './node-join.ts';
import { lookAtMachine, removeMachine } from './remove-machine.ts';
import { replaceInSlot } from './replace-in-slot.ts';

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
}

/** Brings a zone to what its file says, one machine after the other. What failed is undone; what was done stays. */
export const updateZone = (raw: unknown): Promise<UpdateZoneResult> =>
  runOperation(operations.UpdateZone, raw, async (operation, input) => {
    const { outline, done } = (operation.left as Course | undefined) ?? (await begin(operation, input));
    const { moves } = outline;
    for (let at = done; at < moves.length; at++) {
      if (at > done) await goOn(operation, { outline, done: at } satisfies Course);
      await move(operation, input, at);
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
  const manifest = zoneParts(operation, input);
  await manifest.hold();
  if (outline.watch !== undefined) {
    const watched = { zone, selfReplace: input.spec.selfReplace, approvedBy: input.actor };
    await operation.pastReturn(outline.watch, () =>
      operation.act('zone.watched', watched, 'changing its watch'),
    );
  }
  await manifest.specify(input.spec, input.imageId);
  for (let at = 0; at < (outline.rules ?? 0); at++) {
    const rules = await partAt(operation, 'UpdateZone', 'rules', at);
    const what = `the rules of security group ${rules.owner.role}`;
    await operation.pastReturn(`${what} are changed`, () =>
      amendPart(operation, manifest, rules, `changing ${what}`),
    );
  }
  return { outline, done: 0 };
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
