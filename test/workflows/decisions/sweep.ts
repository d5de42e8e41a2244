/**
 * Disturbs every successful case of the decision tables, at each call that no earlier case in the file has made, and at the call
 * after that one. It fails the call before and after its effect, aborts at it, pauses at it if it is a mutation, and fails its undo.
 * The fault must have struck, a retry and a pause must end in success, and a zone that served before must still serve.
 *
 * A case with more than 60 calls repeats its steps for many machines or resources, so the seed draws one call of each activity and
 * role. `ZONEWRIGHT_DISTURBANCES` selects runs by a regular expression for their titles.
 */
import assert from 'node:assert/strict';
import { basename } from 'node:path';
import { test } from 'node:test';
import { isExhaustive, sample, sampled } from '../../sampling.ts';
import { assertManifestMatches, outagesOf, stepsOf, without } from './invariants.ts';
import { IF_OFFERED_RETRY } from './run.ts';
import { surviving } from './world.ts';

/** These get a sample in every run. `test/faults/sweeps.test.ts` runs everything, for all operations. */
const SAMPLED_TYPES = [
  'BakeAmi',
  'CreateZone',
  'RollingServiceUpdate',
  'EtcdBackupRestore',
  'NodeJoin',
  'NodeRemove',
];
const SAMPLE_SIZE = 4;
const LONG_SCENARIO_POINTS = 60;
/** Selects disturbances by their title, to repeat one that has failed. */
const WANTED = new RegExp(process.env['ZONEWRIGHT_DISTURBANCES'] ?? '');

/** The calls of a run, each with the number of its occurrence. A child has its own sweep, so three of its calls suffice. */
function pointsOf({ cloud: { calls, callers, changes }, handle }) {
  const points = calls
    .map((call, at) => ({
      call,
      nth: calls.slice(0, at + 1).filter((one) => one === call).length,
      by: callers[at],
    }))
    .filter(({ call }) => !['record.write', 'page.write'].includes(call));
  // A soak repeats the same queries, of which the first two and the last suffice.
  const isNew = (point, _, own) => {
    const same = own.filter(({ call }) => call === point.call);
    return (
      changes.includes(point.call) || same.length < 8 || [...same.slice(0, 2), same.at(-1)].includes(point)
    );
  };
  // Manifest writes are batched, so the number of a child's write differs from run to run.
  const threeOf = (own) =>
    [...new Set([own[0], own[own.length >> 1], own.at(-1)])].filter(
      ({ call, nth }) => call !== 'manifest.note' || nth === 1,
    );
  return [...Map.groupBy(points, ({ by }) => by)].flatMap(([by, own]) =>
    by === handle.workflowId ? own.filter(isNew) : threeOf(own),
  );
}

/** The activity of a call, and the role of its machine: `instance.create director`. */
const kindOf = ({ call }) => call.replace(/ (?:machines\/([a-z]+))?.*/, ' $1');

/**
 * A long operation repeats the same steps for many machines or resources, and the time of its sweep would grow with the
 * square of its length. Of each kind of call it keeps one that the seed draws, and the last repetition.
 */
const oneOfEachKind = (points) =>
  [...Map.groupBy(points, kindOf)].flatMap(([kind, same]) => {
    const firsts = same.filter(({ nth }) => nth === 1);
    const repeated = same.findLast(({ nth }) => nth > 1);
    return [sampled(kind, firsts), repeated].filter(Boolean);
  });

/** The points, and the kinds of call, that earlier scenarios of this test file have covered. */
const covered = new Set<string>();

/** The points at which a scenario differs from the earlier ones: each new call, and the call that follows it. */
function newPointsOf(run, type) {
  const keysOf = (point) => ({
    call: `${type} ${point.call} ${point.nth}`,
    kind: `${type} ${kindOf(point)}`,
  });
  const points = pointsOf(run);
  const isLong = points.length > LONG_SCENARIO_POINTS;
  const isNew = (point) => point !== undefined && !covered.has(keysOf(point)[isLong ? 'kind' : 'call']);
  // Parallel calls come in any order.
  const chosen = points
    .filter((point, at) => isNew(point) || isNew(points[at - 1]))
    .toSorted((a, b) => a.call.localeCompare(b.call));
  for (const key of points.map(keysOf).flatMap(Object.values)) covered.add(key);
  return isLong ? oneOfEachKind(chosen) : chosen;
}

function disturbancesAt(point, { cloud }) {
  const { call, nth } = point;
  const undo = call.replace('.create ', '.delete ');
  const failing = (when, asks) => ({
    when: `${call} (${nth}) fails ${when}`,
    faults: [{ call, nth, when }],
    asks,
  });
  const failures = [
    failing('before its effect', { 'failure-1': IF_OFFERED_RETRY }),
    failing('after its effect', {}),
  ];
  if (nth > 1) return failures;
  const failedUndo = {
    when: `the undo of ${call} fails`,
    aborted: call,
    faults: [{ call: undo, nth, when: 'before its effect' }],
  };
  return [
    ...failures,
    { when: `an abort during ${call}`, aborted: call },
    ...(cloud.changes.includes(call) ? [{ when: `a pause during ${call}`, paused: call }] : []),
    ...(undo === call || cloud.calls.includes(undo) ? [] : [failedUndo]),
  ];
}

/** Concurrent steps share writes, and the length of the history decides whether a second run reads and claims again. */
const CALLS_OF_VARYING_NUMBER = ['manifest.note', 'manifest.hold', 'page.read'];
const MAX_REPEATS = 5;

/** If a run made such a call too few times to be disturbed, returns what to try next: at its last call, if it made any. */
function repetitionOf(disturbance, { cloud }) {
  const { faults: [fault] = [], aborted } = disturbance;
  const { call, nth } = aborted ? { call: aborted, nth: 1 } : (fault ?? {});
  const made = cloud.calls.filter((one) => one === call).length;
  if (!CALLS_OF_VARYING_NUMBER.includes(call) || made >= nth) return undefined;
  return made === 0 ? disturbance : { ...disturbance, faults: [{ ...fault, nth: made }] };
}

/** A disturbance that never happened would let its run pass without showing anything. */
function assertStruck({ cloud }, { faults = [], aborted, paused }) {
  if (aborted ?? paused) assert.ok(cloud.wasInterrupted, 'the operation was not interrupted');
  // An abort does not undo a step that is committed.
  const isUndone = ({ call }) => cloud.calls.includes(call);
  assert.deepEqual(cloud.struck, aborted ? faults.filter(isUndone) : faults, 'the faults that struck');
}

/** A zone that served before the operation, and serves after its success, must serve wherever the operation stops. */
function assertStillServes(run, before, undisturbed) {
  const services = Object.keys(before.services);
  const excused = [before, undisturbed.cloud.world].flatMap((world) => outagesOf(world, services));
  const { world, calls } = run.cloud;
  assert.deepEqual(without(outagesOf(world, services), excused), [], 'after the operation');
  if (run.worldWhilePaused)
    assert.deepEqual(without(outagesOf(run.worldWhilePaused, services), excused), [], 'during the pause');
  for (const service of services) {
    const hasTwoVersions = world.of('service-generation', service).length > 1;
    if (hasTwoVersions && calls.includes(`service-traffic.delete services/${service}/traffic`))
      assert.fail(`the rejected version of ${service} shares the traffic`);
  }
}

async function assertInvariants(run, disturbance, setting, undisturbed) {
  const { type, message } = await run.end();
  const { world, others } = run.cloud;
  assertStruck(run, disturbance);
  if (disturbance.paused || run.answered.get('failure-1') === 'retry') assert.equal(type, 'done', message);
  assertStillServes(run, setting.world, undisturbed);
  for (const one of [world, ...others.values()]) assertManifestMatches(one, type === 'done');
  assert.equal(world.records.filter((record) => record.type === setting.type).length, 1);
  const steps = stepsWithoutBackupsOfChildren(run);
  if (type === 'done') assert.deepEqual(steps, stepsWithoutBackupsOfChildren(undisturbed));
  // The delegation set is shared by all zones, and an upgrade points DNS back with a promotion of its own.
  const stays = ['dns/delegation-set', ...(setting.type === 'UpgradeZone' ? ['environment/names'] : [])];
  if (!/everything was undone|nothing was created|objects were put back/.test(message)) return;
  assert.doesNotMatch(message, /not undone|were kept|undone.*undone/);
  assert.deepEqual(
    { message, steps: without(steps, stays), services: versionsOf(world) },
    {
      message,
      steps: without(stepsOf({ things: surviving(setting.world.things) }), stays),
      services: versionsOf(setting.world),
    },
  );
}

/** A child's backup is that operation's own result. It stays after the parent's rollback, and a retry takes another. */
const stepsWithoutBackupsOfChildren = ({ cloud: { world }, handle }) =>
  stepsOf({
    things: surviving(world.things).filter(
      ({ kind, owner }) => kind !== 'etcd-backup' || owner.operation.startsWith(`${handle.workflowId}.`),
    ),
  });

const versionsOf = ({ services }) => Object.values(services).map(({ version }) => version);

/** A case that succeeds without a fault or an interruption of its own. */
const isScenario = ({ then, aborted, cancelled, paused, restored, faults, asks = {} }) =>
  then === 'done' &&
  (aborted ?? cancelled ?? paused ?? restored ?? faults) === undefined &&
  !Object.keys(asks).some((question) => question.startsWith('failure-'));

const sampledTypes = new Set<string>();

/** Outside an exhaustive run, only the first scenario of a main workflow's own test file is swept. */
function scenariosOf(type, cases) {
  const scenarios = cases.filter(isScenario);
  if (isExhaustive) return scenarios;
  const isOwnFile = basename(process.argv[1], '.test.ts').replaceAll('-', '') === type.toLowerCase();
  if (!isOwnFile || sampledTypes.has(type) || !SAMPLED_TYPES.includes(type)) return [];
  sampledTypes.add(type);
  return scenarios.slice(0, 1);
}

/** Declares the sweeps of a decision table. */
export function sweep(setting, cases, start) {
  const { type, isAlone } = setting;
  for (const scenario of scenariosOf(type, cases))
    test(`sweep of ${type} when ${scenario.when}`, { concurrency: isAlone ? 1 : 4 }, async (t) => {
      const undisturbed = await start(scenario);
      assert.equal((await undisturbed.end()).type, 'done');
      const all = newPointsOf(undisturbed, type).flatMap((point) => disturbancesAt(point, undisturbed));
      const disturb = async (one, repeats = 0) => {
        const run = await start({ ...scenario, ...one, asks: { ...scenario.asks, ...one.asks } });
        await run.end();
        const again = repeats < MAX_REPEATS && repetitionOf(one, run);
        await (again ? disturb(again, repeats + 1) : assertInvariants(run, one, setting, undisturbed));
      };
      const chosen = sample(type, all, SAMPLE_SIZE).filter(({ when }) => WANTED.test(when));
      await Promise.all(chosen.map((one) => t.test(one.when, () => disturb(one))));
    });
}
