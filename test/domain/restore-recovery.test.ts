/** The plan of a restore for each state that a zone's directors and borders can be in. */
import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { machineConfigSchema } from '../../domain/machine-config.ts';
import type { PlannedStep } from '../../domain/plan.ts';
import { assertDirectorLost, assertKubernetesCompatible } from '../../domain/plans/etcd/restore-checks.ts';
import { planRestore, type RestorePlan } from '../../domain/plans/etcd/restore.ts';
import type { ZoneSpecInput } from '../../domain/zone/spec/spec.ts';
import { observeControlPlane } from '../../connections/ec2-readers.ts';
import { lostOnlyDirector, withNamedOutages } from '../../domain/zone/state/control-plane.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { backup, CREATED } from './backup-fixture.ts';

function zoneOf(count: 1 | 3 | 5, more: Partial<ZoneSpecInput['director']> = {}): ZoneManifest {
  const { manifest = assert.fail() } = activeZone({
    director: { instanceType: 't3.medium', count, ...more },
  });
  return { ...manifest, createdAt: CREATED };
}

const without = (manifest: ZoneManifest, prefix: string): ZoneManifest => ({
  ...manifest,
  made: manifest.made.filter(({ step }) => !step.startsWith(prefix)),
});

/** EC2's states by step, such as `director-0/instance`. The default is a running instance or an attached volume. */
type States = Readonly<Record<string, string>>;

function observe(manifest: ZoneManifest, states: States = {}) {
  const source = (usual: string) => async (ids: string[]) => {
    const stepOf = (id: string) => manifest.made.find(({ ref }) => ref?.id === id)?.step ?? '';
    return new Map(ids.map((id) => [id, states[stepOf(id).replace('machines/', '')] ?? usual]));
  };
  return observeControlPlane(manifest, { instances: source('running'), volumes: source('in-use') });
}

const planOf = async (manifest: ZoneManifest, states: States = {}) =>
  planRestore(manifest, backup(), nodeUserData, await observe(manifest, states));

const directorsAre = (...states: string[]): States =>
  Object.fromEntries(states.map((state, slot) => [`director-${slot}/instance`, state]));

const slotOf = (name: string) => Number(name.split('-')[1]);

const summaryOf = ({ machine, steps, recovery }: RestorePlan) => ({
  on: machine.slot,
  displaced: recovery?.displaced !== undefined,
  stops: steps.flatMap(({ kind, step }) => (kind === 'instance-halt' ? slotOf(step.split('/')[1]!) : [])),
  joins: recovery?.joins.map((join) => join.machine.slot),
  quorum: recovery?.quorum,
});

function clusterIn(steps: readonly PlannedStep[]) {
  const { userData } = steps.find(({ kind }) => kind === 'instance')!.plan as { userData: string };
  const json = userData.slice(userData.indexOf('{'), userData.lastIndexOf('}') + 1);
  return machineConfigSchema.parse(JSON.parse(json)).cluster;
}

suite('the plan of a restore', () => {
  const one = zoneOf(1);
  const three = zoneOf(3);
  const five = zoneOf(5);
  const withVolumes = zoneOf(3, { etcdVolume: {} });

  test('is the same for a live zone with one director, whether or not EC2 was consulted', async () => {
    assert.deepEqual(await planOf(one), planRestore(one, backup(), nodeUserData));
  });

  const CASES: readonly (readonly [string, ZoneManifest, States, ReturnType<typeof summaryOf>])[] = [
    [
      'three running directors',
      three,
      {},
      { on: 2, displaced: true, stops: [0, 1], joins: [0, 1], quorum: 'running' },
    ],
    [
      'five running directors',
      five,
      {},
      { on: 4, displaced: true, stops: [0, 1, 2, 3], joins: [0, 1, 2, 3], quorum: 'running' },
    ],
    [
      'one stopped director of three',
      three,
      directorsAre('stopping'),
      { on: 0, displaced: true, stops: [1, 2], joins: [1, 2], quorum: 'running' },
    ],
    [
      'a terminated and a stopped director',
      three,
      directorsAre('shutting-down', 'stopped'),
      { on: 0, displaced: true, stops: [1, 2], joins: [1, 2], quorum: 'stopped' },
    ],
    [
      'two stopped directors, sparing both',
      three,
      directorsAre('running', 'stopped', 'stopped'),
      { on: 0, displaced: true, stops: [1, 2], joins: [1, 2], quorum: 'stopped' },
    ],
    [
      'two terminated directors of three',
      three,
      directorsAre('terminated', 'terminated'),
      { on: 1, displaced: true, stops: [2], joins: [0, 2], quorum: 'terminated' },
    ],
    [
      'a free slot among three',
      without(three, 'machines/director-1/'),
      {},
      { on: 1, displaced: false, stops: [0, 2], joins: [0, 2], quorum: 'running' },
    ],
    [
      'no director in the manifest',
      without(three, 'machines/director-'),
      {},
      { on: 0, displaced: false, stops: [], joins: [1, 2], quorum: 'terminated' },
    ],
    [
      'a terminated only director',
      one,
      directorsAre('terminated'),
      { on: 1, displaced: false, stops: [], joins: [], quorum: 'terminated' },
    ],
    [
      'more directors than the zone file asks for',
      { ...three, spec: one.spec },
      {},
      { on: 2, displaced: true, stops: [0, 1], joins: [0, 1], quorum: 'running' },
    ],
    [
      'terminated directors of which one has lost its volume, sparing the other volumes',
      withVolumes,
      { ...directorsAre('terminated', 'terminated', 'terminated'), 'director-1/etcd-volume': 'deleted' },
      { on: 1, displaced: true, stops: [], joins: [0, 2], quorum: 'terminated' },
    ],
  ];
  for (const [what, manifest, states, expected] of CASES)
    test(`handles ${what}`, async () =>
      assert.deepEqual(summaryOf(await planOf(manifest, states)), expected));

  test('gives the new director its snapshot only after every old one has stopped', async () => {
    const { steps } = await planOf(three);
    assert.deepEqual(steps.find(({ kind }) => kind === 'snapshot-copy')?.after, [
      'machines/director-0/halt',
      'machines/director-1/halt',
    ]);
  });

  test('founds both etcds with new tokens, and joins each director to the new members only', async () => {
    const { steps, recovery } = await planOf(three);
    const { etcd, discovery } = clusterIn(steps);
    assert.match(etcd.token, /^zone03\.prod\.example\.com-[0-9a-f]{8}$/);
    assert.match(discovery.token, /-discovery-[0-9a-f]{8}$/);
    const members = recovery?.joins.map((join) =>
      clusterIn(join.steps).etcd.initialCluster.match(/director-\d/g),
    );
    assert.deepEqual(
      members?.map((names) => names?.toSorted()),
      [
        ['director-0', 'director-2'],
        ['director-0', 'director-1', 'director-2'],
      ],
    );
  });

  test("borrows a displaced director's network interface, but not its etcd volume", async () => {
    const { steps, uses } = await planOf(withVolumes);
    assert.ok('machines/director-2/interface' in uses);
    assert.deepEqual(
      steps.map(({ kind }) => kind).filter((kind) => /interface|volume/.test(kind)),
      ['data-volume'],
    );
  });

  test('replaces a border that is not running or was left half created, even without directors', async () => {
    const bordersOf = async (manifest: ZoneManifest, states: States) =>
      (await planOf(manifest, states)).recovery?.borders.map(({ join }) => join.machine.name);
    assert.deepEqual(await bordersOf(three, {}), []);
    assert.deepEqual(await bordersOf(one, { 'border-0/instance': 'stopped' }), ['border-0']);
    const bare = without(three, 'machines/director-');
    assert.deepEqual(await bordersOf(bare, { 'border-0/instance': 'terminated' }), ['border-0']);
    assert.deepEqual(await bordersOf(without(one, 'machines/border-0/certificates'), {}), ['border-0']);
    await assert.rejects(planOf(without(three, 'machines/border-')), /lists no border/);
  });

  test('needs nothing of an availability zone that is down, or that the user names', async () => {
    const director = { instanceType: 't3.medium', count: 3 };
    const manifest = {
      ...activeZone({ director, border: { ...three.spec.border, count: 2 } }).manifest,
      createdAt: CREATED,
    };
    const down = ['director-0', 'border-0', 'worker-0', 'worker-3'].map((name) => [
      `${name}/instance`,
      'stopped',
    ]);
    const plan = await planOf(manifest, Object.fromEntries(down));
    assert.partialDeepStrictEqual(summaryOf(plan), { on: 2, joins: [1] });
    assert.deepEqual(
      [plan.recovery.borders, plan.recovery.optional.map(({ machine }) => machine)],
      [[], ['director-0', 'border-0']],
    );
    const avoiding = async (name) =>
      planRestore(one, backup(), nodeUserData, withNamedOutages(await observe(one), one, name));
    assert.equal((await avoiding(one.spec.availabilityZones[1])).machine.name, 'director-2');
    await assert.rejects(avoiding('moon-1a'), /"moon-1a".*one of /);
  });

  test("refuses a snapshot that does not fit the new director's disk", () => {
    const large = backup({ snapshot: { ...backup().snapshot!, bytes: 4 * 1024 ** 3 } });
    const plan = (more: object) => () => planRestore(zoneOf(1, more), large, nodeUserData);
    assert.throws(
      plan({ etcdVolume: { sizeGib: 8 } }),
      /"director.etcdVolume.sizeGib" is 8, expected at least 9/,
    );
    assert.throws(
      plan({ rootVolume: { sizeGib: 10 } }),
      /"director.rootVolume.sizeGib" is 10, expected at least 11/,
    );
    assert.doesNotThrow(plan({ rootVolume: { sizeGib: 10 }, etcdVolume: { sizeGib: 9 } }));
  });

  test('accepts a backup of the same or the previous Kubernetes minor version only', () => {
    const check = (version: string) => () =>
      assertKubernetesCompatible({ zone: 'zone03', backup: 'b' }, { backup: version, zone: '1.35.2' });
    for (const version of ['1.34.0', '1.35.9']) assert.doesNotThrow(check(version));
    for (const version of ['1.33.9', '1.36.0']) assert.throws(check(version), /expected 1\.34 or 1\.35/);
  });

  test('counts a director as lost only if it is the only one and no disk is left', async () => {
    const withVolume = zoneOf(1, { etcdVolume: {} });
    const isLost = async (manifest: ZoneManifest, states: States) =>
      lostOnlyDirector(await observe(manifest, states)) !== undefined;
    const terminated = directorsAre('terminated');
    assert.ok(await isLost(one, terminated));
    assert.ok(await isLost(withVolume, { ...terminated, 'director-0/etcd-volume': 'deleting' }));
    assert.ok(!(await isLost(one, directorsAre('stopped'))));
    assert.ok(!(await isLost(withVolume, { ...terminated, 'director-0/etcd-volume': 'available' })));
    assert.ok(!(await isLost(three, directorsAre('terminated', 'terminated', 'terminated'))));
    const observed = await observe(one, terminated);
    assert.throws(() => assertDirectorLost('zone03', 'i-0ther', observed), /is not restored automatically/);
  });
});
