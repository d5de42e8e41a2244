import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import type { FailureType } from '../../domain/errors.ts';
import { operations, type OperationType, type StartInput } from '../../domain/operations.ts';
import type { Kind } from '../../domain/resources/index.ts';
import type { ZoneState } from '../../domain/zone/state/manifest.ts';
import type { Script } from './cloud.ts';
import { mustBeKnown, nameOf } from './questions.ts';
import type { Run } from './run.ts';
import { Server } from './server.ts';
import { isInside, type World } from './world.ts';

/** One decision of an operation: what it meets, and what becomes of it. */
export interface Case<T extends OperationType = OperationType> {
  readonly when: string;
  readonly input?: Partial<StartInput<T>>;
  /** What is answered otherwise than usual. */
  readonly answers?: Script;
  /** What it asks, in this order, and what people choose. Plans are approved where this says nothing about it. */
  readonly asks?: Readonly<Record<string, string>>;
  /** What its last question says. */
  readonly asking?: RegExp;
  /** The call during which somebody aborts it, or cancels it in the Temporal UI. */
  readonly aborted?: string;
  readonly cancelled?: string;
  readonly then: 'done' | FailureType;
  /** What its failure says. */
  readonly says?: RegExp;
  /** Steps whose things are there afterwards and were not before; none without it. */
  readonly left?: readonly string[];
  /** Steps whose things were there before and are gone; none without it. */
  readonly gone?: readonly string[] | 'some';
  /** What the manifest says of the zone afterwards, where that matters. */
  readonly zone?: ZoneState;
  /** The same of the zone that takes its place; absent where none was begun. */
  readonly successor?: ZoneState;
  /** Calls that may change something, in their order, its own plan and record aside. */
  readonly changes?: readonly string[];
  /** What else is so once it has ended. */
  readonly also?: (run: Run) => void | Promise<void>;
}

export interface Setting<T extends OperationType> {
  readonly type: T;
  /** What there is before each case. */
  readonly world: World;
  readonly input: Partial<StartInput<T>>;
  /** Its parts have ids that others would have, too. */
  readonly isAlone?: true;
}

const ZONE = 'zone03';
const SUCCESSOR = 'zone04';
/** What an operation writes about itself only. */
const OF_ITSELF = ['plan.make', 'page.write', 'record.write'];

/** One for each test file. */
let server: Server;
before(async () => {
  server = await Server.open(ZONE, SUCCESSOR);
});
after(() => server.close());

/** Runs each case on a cloud of its own, several side by side. */
export function decisions<T extends OperationType>(setting: Setting<T>, cases: readonly Case<T>[]): void {
  suite(`${setting.type} decides`, { concurrency: setting.isAlone ? 1 : 4 }, () => {
    for (const one of cases)
      test(`${one.when}: ${one.then}`, async () => mustBe(one, setting, await begin(setting, one)));
  });
}

const begin = <T extends OperationType>({ type, world, input }: Setting<T>, one: Case<T>) => {
  const { answers, asks, aborted, cancelled } = one;
  const during = aborted ?? cancelled;
  return server.start({
    type,
    answers,
    world: world.copy(),
    choices: { approve: 'approve', ...asks },
    input: { ...placeOf(type), ...input, ...one.input },
    interrupted:
      during === undefined ? undefined : { during, by: aborted === undefined ? 'cancel' : 'abort' },
  });
};

/** What an operation's input says of where it works. */
const placeOf = (type: OperationType) =>
  Object.fromEntries(
    Object.entries({ zone: ZONE, bucket: 'store' }).filter(([name]) => name in operations[type].input.shape),
  );

async function mustBe<T extends OperationType>(
  one: Case<T>,
  { type: ofType, world: before_ }: Setting<T>,
  run: Run,
): Promise<void> {
  const { type, message } = await run.end();
  const { world, others: beside, changes } = run.cloud;
  assert.equal(type, one.then, message);
  assert.match(message, one.says ?? /(?:)/);
  const questions = await run.asked();
  const asked = questions
    .map(({ id }) => nameOf(id))
    .filter((id) => id !== 'approve' || one.asks?.[id] !== undefined);
  assert.deepEqual(asked, Object.keys(one.asks ?? {}), 'questions');
  assert.match(questions.at(-1)?.text ?? '', one.asking ?? /(?:)/);
  const [record, ...others] = world.records.filter((each) => each.type === ofType);
  assert.ok(record !== undefined && others.length === 0, `${world.records.length} records`);
  for (const question of questions) mustBeKnown(question, record.type, record.input.questionDeadlineMs);
  if (one.zone !== undefined) assert.equal(world.manifest?.state, one.zone);
  const successor = beside.get(SUCCESSOR);
  assert.equal(successor?.manifest?.state, one.successor, 'successor');
  if (successor !== undefined) mustBeListed(successor, true);
  const [was, is] = [stepsOf(before_), stepsOf(world)];
  assert.deepEqual(without(is, was), one.left ?? [], 'left');
  const gone = without(was, is);
  if (one.gone === 'some') assert.notEqual(gone.length, 0, 'gone');
  else assert.deepEqual(gone, one.gone ?? [], 'gone');
  if (one.changes)
    assert.deepEqual(
      changes.filter((call) => !OF_ITSELF.includes(call)),
      one.changes,
    );
  mustBeListed(world, one.then === 'done' || one.gone === undefined);
  await one.also?.(run);
}

const stepsOf = ({ things }: Pick<World, 'things'>): string[] =>
  things.map(({ owner }) => owner.step).toSorted();
const without = (some: readonly string[], others: readonly string[]): string[] =>
  some.filter((step) => !others.includes(step));

/** What is there for a while only, belongs to services or is shared by zones: no part of a zone. */
const UNLISTED =
  /^(delegation-set|environment-names|service|disruption|node-cordon|node-labels|node-withdrawal|node-out|instance-halt|snapshot|etcd-backup)/;

/**
 * However an operation ends: the manifest lists what there is, or nobody will ever take it away. Where it could not end
 * what it began, the manifest may also list what is gone already.
 */
function mustBeListed({ manifest, things }: World, hasEnded: boolean): void {
  if (manifest === undefined) return;
  // What is inside a zone that is destroyed goes with its directors.
  const isListed = (kind: Kind) =>
    !UNLISTED.test(kind) && !(manifest.state === 'destroying' && isInside(kind));
  const parts = stepsOf({ things: things.filter(({ kind }) => isListed(kind)) });
  const made = manifest.made
    .filter(({ kind }) => isListed(kind))
    .map(({ step }) => step)
    .toSorted();
  assert.deepEqual(without(parts, made), [], 'not in the manifest');
  if (hasEnded) assert.deepEqual(without(made, parts), [], 'in the manifest, but gone');
}
