/** Disturbs a successful operation at each of its calls in turn, and checks the invariants after every run. */
import assert from 'node:assert/strict';
import { basename } from 'node:path';
import { test } from 'node:test';
import { isExhaustive, sample } from '../sampling.ts';
import { assertManifestMatches, stepsOf, without } from './invariants.ts';
import { IF_OFFERED_RETRY } from './run.ts';

/** These get a sample in every run. `test/operations/sweeps.test.ts` runs everything, for all operations. */
const SAMPLED_TYPES = [
  'BakeAmi',
  'CreateZone',
  'RollingServiceUpdate',
  'EtcdBackupRestore',
  'NodeJoin',
  'NodeRemove',
];
const SAMPLE_SIZE = 4;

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
  const chosen = [...Map.groupBy(points, ({ by }) => by)].flatMap(([by, own]) =>
    by === handle.workflowId ? own.filter(isNew) : [...new Set([own[0], own[own.length >> 1], own.at(-1)])],
  );
  // Parallel calls come in any order.
  return chosen.toSorted((a, b) => a.call.localeCompare(b.call));
}

function disturbancesAt(point, { cloud }) {
  const { call, nth } = point;
  const failing = (when, asks) => ({
    when: `${call} (${nth}) fails ${when}`,
    faults: [{ ...point, when }],
    asks,
  });
  return [
    failing('before its effect', { 'failure-1': IF_OFFERED_RETRY }),
    failing('after its effect', {}),
    ...(nth > 1 ? [] : [{ when: `an abort during ${call}`, aborted: call }]),
    ...(nth > 1 || !call.includes('.create ') || cloud.calls.includes(call.replace('.create', '.delete'))
      ? []
      : [
          {
            when: `the undo of ${call} fails`,
            aborted: call,
            faults: [{ call: call.replace('.create', '.delete'), nth, when: 'before its effect' }],
          },
        ]),
  ];
}

async function assertInvariants(run, setting, undisturbed) {
  const { type, message } = await run.end();
  const { world, others } = run.cloud;
  for (const one of [world, ...others.values()]) assertManifestMatches(one, type === 'done');
  assert.equal(world.records.filter((record) => record.type === setting.type).length, 1);
  // A rotation succeeds without its final backup.
  const optional = setting.type === 'RotateKeys' ? ['folder'] : [];
  if (type === 'done')
    assert.deepEqual(without(stepsOf(world), optional), without(stepsOf(undisturbed.cloud.world), optional));
  // The delegation set is shared by all zones, and an upgrade points DNS back with a promotion of its own.
  const stays = ['dns/delegation-set', ...(setting.type === 'UpgradeZone' ? ['environment/names'] : [])];
  if (/everything was undone|nothing was created/.test(message))
    assert.deepEqual(
      { message, steps: without(stepsOf(world), stays), services: versionsOf(world) },
      { message, steps: without(stepsOf(setting.world), stays), services: versionsOf(setting.world) },
    );
}

const versionsOf = ({ services }) => Object.values(services).map(({ version }) => version);

const swept = new Set<string>();

/** Declares the sweep of the first table in the operation's own test file. */
export function sweep(setting, usual, start) {
  const isOwnFile = basename(process.argv[1], '.test.ts').replaceAll('-', '') === setting.type.toLowerCase();
  if (swept.has(setting.type) || !isOwnFile || !(isExhaustive || SAMPLED_TYPES.includes(setting.type)))
    return;
  swept.add(setting.type);
  test(`sweep of ${setting.type}`, { concurrency: setting.isAlone ? 1 : 4 }, async (t) => {
    const undisturbed = await start(usual);
    await undisturbed.end();
    const all = pointsOf(undisturbed).flatMap((point) => disturbancesAt(point, undisturbed));
    await Promise.all(
      sample(setting.type, all, SAMPLE_SIZE).map((one) =>
        t.test(one.when, async () =>
          assertInvariants(
            await start({ ...usual, ...one, asks: { ...usual.asks, ...one.asks } }),
            setting,
            undisturbed,
          ),
        ),
      ),
    );
  });
}
