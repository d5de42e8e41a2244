import assert from 'node:assert/strict';
import { after, suite, test } from 'node:test';
import type { FailureType } from '../../../domain/errors.ts';
import { operations, type OperationType, type StartInput } from '../../../domain/operations.ts';
import { nodeRollId } from '../../../domain/operations/node-roll.ts';
import type { ZoneState } from '../../../domain/zone/state/zone-manifest.ts';
import type { Fault, Script } from './cloud.ts';
import { assertKnownQuestion, questionName } from './questions.ts';
import type { Run } from './run.ts';
import { SimulatedServer } from './simulated-server.ts';
import type { World } from './world.ts';
import { assertManifestMatches, stepsOf, without } from './invariants.ts';
import { sweep } from './sweep.ts';

/** One row of a decision table: a situation, and the expected outcome of the operation. */
export interface Case<T extends OperationType = OperationType> {
  readonly when: string;
  readonly input?: Partial<StartInput<T>>;
  /** Overrides of the default activity responses. */
  readonly answers?: Script;
  readonly faults?: readonly Fault[];
  /** The lock manager says that a restore of Temporal's database may have revived the operation. */
  readonly mayBeRevived?: true;
  /** The expected questions in order, each with the user's choice. By default, the plan is approved. */
  readonly asks?: Readonly<Record<string, string>>;
  /** Must match the text of the last question. */
  readonly questionText?: RegExp;
  /** The call during which a user aborts the operation, pauses it, or cancels it in the Temporal UI. */
  readonly aborted?: string;
  readonly paused?: string;
  readonly cancelled?: string;
  /** The call during which the operation learns that Temporal's database was restored. */
  readonly restored?: string;
  readonly then: 'done' | FailureType;
  /** Must match the failure message. */
  readonly message?: RegExp;
  /** Steps whose resources exist afterwards but not before. Default: none. */
  readonly left?: readonly string[];
  /** Steps whose resources exist before but not afterwards. Default: none. */
  readonly gone?: readonly string[] | 'some';
  /** The final state of the zone in its manifest. Default: not checked. */
  readonly zone?: ZoneState;
  /** The final state of the successor zone. Default: no successor was created. */
  readonly successor?: ZoneState;
  /** The expected mutations in order, except for writes of the operation's own plan and record. */
  readonly changes?: readonly string[];
  /** Further assertions, run after the operation has ended. */
  readonly check?: (run: Run) => void | Promise<void>;
}

export interface Setting<T extends OperationType> {
  readonly type: T;
  /** The initial state of each case. */
  readonly world: World;
  readonly input: Partial<StartInput<T>>;
  /** Runs the cases one at a time, because on a Temporal server their child operations have the same ids. */
  readonly isAlone?: true;
}

const ZONE = 'zone03';
const SUCCESSOR = 'zone04';
/** Mutations that only write the operation's own plan, state and record. */
const BOOKKEEPING = ['plan.make', 'page.write', 'record.write'];

/** The gate runs the tables on Temporal's own test server too, so that the simulator cannot drift away from it. */
const IS_ON_SERVER = process.env['ZONEWRIGHT_TABLES_ON_SERVER'] === '1';
const Server = IS_ON_SERVER ? (await import('./server.ts')).Server : SimulatedServer;

/** Shared by all cases of a test file, or of the runner's batch of files. */
const server = await Server.open(ZONE, SUCCESSOR, 'zone02', nodeRollId('prod'));
after(() => server.close());

/** Declares one test per case. Cases run concurrently, each on its own copy of the world. */
export function decisionTable<T extends OperationType>(setting: Setting<T>, cases: readonly Case<T>[]): void {
  suite(setting.type, { concurrency: setting.isAlone ? 1 : 4 }, () => {
    for (const one of cases)
      test(`${one.then === 'done' ? 'succeeds' : `fails with ${one.then}`} when ${one.when}`, async () =>
        assertOutcome(one, setting, await startCase(setting, one)));
  });
  sweep(setting, cases, (one) => startCase(setting, one));
}

/** Runs an operation that must succeed, for a test that compares several runs. */
export async function runToSuccess<T extends OperationType>(
  setting: Setting<T>,
  answers: Script = {},
): Promise<Run> {
  const run = await startCase(setting, { when: 'every step passes', answers, then: 'done' });
  const { type, message } = await run.end();
  assert.equal(type, 'done', message);
  return run;
}

const startCase = <T extends OperationType>({ type, world, input }: Setting<T>, one: Case<T>) => {
  const { answers, asks, aborted, paused, cancelled, restored } = one;
  const during = aborted ?? paused ?? cancelled ?? restored;
  const by = aborted ? 'abort' : paused ? 'pause' : cancelled ? 'cancel' : 'restore';
  return server.start({
    type,
    answers,
    faults: one.faults,
    mayBeRevived: one.mayBeRevived,
    world: world.copy(),
    choices: { approve: 'approve', ...asks },
    input: { ...locationOf(type), ...input, ...one.input },
    interrupted: during === undefined ? undefined : { during, by },
  });
};

/** The input fields that locate the zone, if the operation takes them. */
const locationOf = (type: OperationType) =>
  Object.fromEntries(
    Object.entries({ zone: ZONE, bucket: 'store' }).filter(([name]) => name in operations[type].input.shape),
  );

async function assertOutcome<T extends OperationType>(
  one: Case<T>,
  { type: ofType, world: before_ }: Setting<T>,
  run: Run,
): Promise<void> {
  const { type, message } = await run.end();
  const { world, others: beside, changes } = run.cloud;
  assert.equal(type, one.then, message);
  assert.match(message, one.message ?? /(?:)/);
  assert.notEqual((await run.explained()).at(-1)?.headline, 'failed', 'the last status gives no reason');
  const questions = await run.asked();
  const asked = questions
    .map(({ id }) => questionName(id))
    .filter((id) => id !== 'approve' || one.asks?.[id] !== undefined);
  assert.deepEqual(asked, Object.keys(one.asks ?? {}), 'questions');
  assert.match(questions.at(-1)?.text ?? '', one.questionText ?? /(?:)/);
  const [record, ...others] = world.records.filter((each) => each.type === ofType);
  assert.ok(record !== undefined && others.length === 0, `${world.records.length} records`);
  for (const question of questions)
    assertKnownQuestion(question, record.type, record.input.questionDeadlineMs);
  if (one.zone !== undefined) assert.equal(world.manifest?.state, one.zone);
  const successor = beside.get(SUCCESSOR);
  assert.equal(successor?.manifest?.state, one.successor, 'successor');
  if (successor !== undefined) assertManifestMatches(successor, true);
  const was = stepsOf(before_);
  const is = stepsOf(world);
  assert.deepEqual(without(is, was), one.left ?? [], 'left');
  const gone = without(was, is);
  if (one.gone === 'some') assert.notEqual(gone.length, 0, 'gone');
  else assert.deepEqual(gone, one.gone ?? [], 'gone');
  if (one.changes)
    assert.deepEqual(
      changes.filter((call) => !BOOKKEEPING.includes(call)),
      one.changes,
    );
  assertManifestMatches(world, one.then === 'done' || one.gone === undefined);
  await one.check?.(run);
}
