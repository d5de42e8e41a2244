/**
 * A director or a border that is replaced, repaired or restored gets every check that it would get in a join. The expected
 * checks are those that a join makes in this run, so a check that only joins gain fails here.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ZoneSpecInput } from '../../../domain/zone/spec/spec.ts';
import { withSettings } from '../../../domain/zone/layout/former-settings.ts';
import type { Script } from './cloud.ts';
import { runToSuccess } from './decisions.ts';
import type { Run } from './run.ts';
import type { World } from './world.ts';
import { activeZone } from './zones.ts';

const IMAGE = 'ami-0fedcba9876543210';
const instanceOf = (machine: string): string => `machines/${machine}/instance`;
const machineIn = (world: World, machine: string) => ({
  machine,
  instanceId: world.idOf(instanceOf(machine)),
});

/** The activities that run after a machine's launch and before the next, except those of resources and the zone manifest. */
function checksOf({ cloud: { calls } }: Run, machine: string, isLate = false): string[] {
  const launch = calls.indexOf(`instance.create ${instanceOf(machine)}`);
  assert.notEqual(launch, -1, `${machine} is launched`);
  const later = calls.slice(launch + 1);
  const next = isLate ? -1 : later.findIndex((call) => call.startsWith('instance.create '));
  return (next === -1 ? later : later.slice(0, next)).filter(
    (call) => !call.includes(' ') && !/^(manifest|part|record|page|plan)\./.test(call),
  );
}

const withDirectors = (count: 1 | 3, more: Partial<ZoneSpecInput> = {}): World =>
  activeZone({ director: { instanceType: 't3.medium', count, etcdVolume: {} }, ...more });

function withStopped(world: World, ...machines: string[]): World {
  const copy = world.copy();
  copy.off = machines.map((machine) => world.idOf(instanceOf(machine)));
  return copy;
}

/** What the zone watch reads while a machine is stopped. */
const seenAsStopped = (world: World, machine: string, hasApi = true): Script => ({
  'machines.watch': () => ({
    active: true,
    machines: 5,
    off: [{ ...machineIn(world, machine), state: 'stopped' }],
  }),
  'cluster.watch': () => ({ layers: hasApi ? [{ layer: 'kubelets', state: 'ok' }] : [], silent: {} }),
});

const one = withDirectors(1);
const three = withDirectors(3);
const repair = { afterMs: 60_000 };
/** An update has recorded an image that no machine has worked with, so a replacement can fall back. */
const untried = one.copy();
untried.manifest = withSettings(one.manifest!, { spec: one.manifest!.spec, imageId: IMAGE });

const workers = [{ instanceType: 't3.medium', count: 1, dataVolume: {} }];
const plain = activeZone();
const updated = withDirectors(1, { workers });
const lostQuorum = withStopped(three, 'director-0', 'director-1', 'director-2');
const temporal = { address: 'proxy.example.com:7234', namespace: 'dev' };

const replace = (world: World, machine: string, more: object = {}, answers: Script = {}): Promise<Run> =>
  runToSuccess({ type: 'NodeReplace', world, input: { ...machineIn(world, machine), ...more } }, answers);
const restore = (world: World, more: object = {}): Promise<Run> =>
  runToSuccess({ type: 'EtcdRestore', world, input: { backup: 'nightly', ...more } });

interface Row {
  readonly machine: string;
  readonly when: string;
  readonly run: () => Promise<Run>;
  /** The checks must wait for machines that are launched later. */
  readonly isLate?: true;
}

const TABLE: readonly Row[] = [
  ...['director-0', 'border-0'].flatMap((machine) => [
    { machine, when: 'it is replaced in its slot', run: () => replace(three, machine) },
    { machine, when: 'it is the only one, and gets an untried image', run: () => replace(untried, machine) },
    {
      machine,
      when: 'it is repaired',
      run: () => replace(withStopped(three, machine), machine, { repair }, seenAsStopped(three, machine)),
    },
    {
      machine,
      when: 'an update gives the only one a new image',
      run: () =>
        runToSuccess({
          type: 'UpdateZone',
          world: updated,
          input: { spec: updated.manifest!.spec, imageId: IMAGE },
        }),
    },
  ]),
  {
    machine: 'director-1',
    when: 'two directors are replaced together',
    run: () => replace(lostQuorum, 'director-0', { together: [machineIn(three, 'director-1')] }),
  },
  { machine: 'director-1', when: 'it restores etcd', run: () => restore(plain) },
  {
    machine: 'border-0',
    when: 'a restore replaces it first',
    run: () => restore(withStopped(plain, 'border-0'), { recover: true }),
    isLate: true,
  },
  {
    machine: 'border-0',
    when: 'a migration replaces it',
    run: () => runToSuccess({ type: 'MigrateZone', world: one, input: { imageId: IMAGE, temporal } }),
  },
];

const joins = new Map<string, string[]>();

/** The checks that a join makes for a machine of the same role. */
async function checksOfJoinLike(other: string): Promise<string[]> {
  const role = other.startsWith('border-') ? 'border' : 'director';
  const machine = `${role}-1`;
  if (!joins.has(role))
    joins.set(
      role,
      checksOf(await runToSuccess({ type: 'NodeJoin', world: plain, input: { role, machine } }), machine),
    );
  const checks = joins.get(role)!;
  assert.ok(checks.includes(role === 'border' ? 'discovery.loaded' : 'etcd.health'), checks.join());
  return checks;
}

for (const { machine, when, run, isLate } of TABLE)
  test(`${machine} gets the checks of a join when ${when}`, async () => {
    const made = checksOf(await run(), machine, isLate);
    const lacking = (await checksOfJoinLike(machine)).filter((check) => !made.includes(check));
    assert.deepEqual(lacking, []);
  });

for (const [machine, world, facts] of [
  ['director-0', lostQuorum, { isUnchecked: true }],
  ['border-0', withStopped(one, 'border-0', 'director-0'), {}],
] as const)
  test(`the repair of ${machine} waits for no check that needs the dead directors`, async () => {
    const input = { repair: { ...repair, isNeeded: true, ...facts } };
    const made = checksOf(
      await replace(world, machine, input, seenAsStopped(world, machine, false)),
      machine,
    );
    const waited = (await checksOfJoinLike(machine)).filter((check) => made.includes(check));
    assert.deepEqual(waited, []);
  });
