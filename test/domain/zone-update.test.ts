import assert from 'node:assert/strict';
import { test } from 'node:test';
import { planLabels } from '../../domain/plans/node/label.ts';
import { withManifestEntry, type ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { schedulingGroupsInLabels } from '../../domain/zone/spec/node-labels.ts';
import type { ZoneSpecInput } from '../../domain/zone/spec/spec.ts';
import { planUpdate, summarizeUpdatePlan } from '../../domain/plans/zone/update.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { zoneSpec } from './zone-fixtures.ts';
import { ruleDiffLines } from '../../domain/zone/state/amend.ts';
import { zoneStateOf } from '../../domain/services/state/zone-state.ts';

const medium = (count: number) => ({ instanceType: 't3.medium', count });
const large = (count: number) => ({ instanceType: 'm6i.large', count });

/** A zone of two medium workers and a large one. */
const zone = (): ZoneManifest => {
  const { manifest } = activeZone({ workers: [medium(2), large(1)] });
  assert.ok(manifest);
  return manifest;
};

/** The planned moves: `+worker-3` joins, `-worker-1` is removed, `worker-1>worker-3` is replaced. */
function moves(workers: ZoneSpecInput['workers'], imageId?: string, manifest = zone()): string[] {
  const wanted = { spec: zoneSpec({ workers }), imageId: imageId ?? manifest.imageId };
  return summarizeUpdatePlan(planUpdate(manifest, wanted, nodeUserData)).moves.map(({ join, remove }) =>
    join === undefined ? `-${remove}` : remove === undefined ? `+${join}` : `${remove}>${join}`,
  );
}

test('nothing changes in a zone that matches its file, regardless of the order of the pools', () => {
  assert.deepEqual(moves([medium(2), large(1)]), []);
  assert.deepEqual(moves([large(1), medium(2)]), []);
});

test('pools grow into the lowest free slots, and shrink from the highest number', () => {
  assert.deepEqual(moves([medium(3), large(2)]), ['+worker-3', '+worker-4']);
  assert.deepEqual(moves([medium(1), large(1)]), ['-worker-1']);
});

test('a worker whose instance type or image differs from the file is replaced', () => {
  assert.deepEqual(moves([medium(1), large(2)]), ['worker-1>worker-3']);
  assert.deepEqual(moves([large(1)]), ['-worker-0', '-worker-1']);
  const image = moves([medium(2), large(1)], 'ami-0fedcba9876543210');
  assert.deepEqual(image.slice(0, 3), ['+director-1', '-director-0', 'border-0>border-0']);
  assert.deepEqual(image.slice(3), ['worker-0>worker-3', 'worker-1>worker-4', 'worker-2>worker-5']);
});

test('pools with the same instance type are distinguished by their groups', () => {
  const pool = (group: string, count: number) => ({ ...medium(count), groups: [group] });
  const { manifest } = activeZone({ workers: [pool('front', 2), pool('back', 2)] });
  const workers = [pool('front', 1), pool('back', 3)];
  assert.ok(manifest);
  assert.deepEqual(moves(workers, undefined, manifest), ['worker-1>worker-4']);
  assert.deepEqual(moves([pool('front', 1), pool('back', 2)], undefined, manifest), ['-worker-1']);
});

test('a worker that gets a new image keeps its pool and its user labels', () => {
  const pool = (group: string, count: number) => ({ ...medium(count), groups: [group] });
  const workers = [pool('front', 1), pool('back', 1)];
  const { manifest } = activeZone({ workers });
  assert.ok(manifest);
  const labelled = planLabels(
    manifest,
    { recorded: {} },
    { machine: 'worker-1', labels: { 'example.com/disk': 'ssd' } },
  );
  const wanted = { spec: zoneSpec({ workers: workers.toReversed() }), imageId: 'ami-0fedcba9876543210' };
  const plan = planUpdate(
    withManifestEntry(manifest, labelled.admission, manifest.updatedAt),
    wanted,
    nodeUserData,
  );
  const groups = plan.moves
    .slice(-2)
    .map(({ join, remove }) => [remove?.machine, schedulingGroupsInLabels(join?.machine.labels ?? {})]);
  assert.deepEqual(groups, [
    ['worker-0', ['front']],
    ['worker-1', ['back']],
  ]);
  assert.equal(plan.moves.at(-1)?.join?.machine.labels?.['example.com/disk'], 'ssd');
});

test('in a nearly full zone, replacements reuse the slots that earlier moves freed', () => {
  const kubernetes = { version: '1.36.3', podCidr: '10.64.0.0/22', serviceCidr: '10.96.0.0/16' };
  const { manifest } = activeZone({ kubernetes, workers: [medium(3)] });
  assert.ok(manifest);
  const spec = (count: number) => ({
    spec: zoneSpec({ kubernetes, workers: [large(count)] }),
    imageId: manifest.imageId,
  });
  const { moves: planned } = summarizeUpdatePlan(planUpdate(manifest, spec(3), nodeUserData));
  assert.deepEqual(planned, [
    { join: 'worker-3', remove: 'worker-0' },
    { join: 'worker-0', remove: 'worker-1' },
    { join: 'worker-1', remove: 'worker-2' },
  ]);
});

test("new machines follow the new file, and the plan's hash covers all moves", () => {
  const manifest = zone();
  const plan = (count: number) =>
    planUpdate(
      manifest,
      { spec: zoneSpec({ workers: [medium(2), large(count)] }), imageId: manifest.imageId },
      nodeUserData,
    );
  const { moves: planned, hash } = plan(3);
  assert.deepEqual(
    planned.map(({ join }) => join?.machine.instanceType),
    ['m6i.large', 'm6i.large'],
  );
  assert.notEqual(hash, plan(2).hash);
  assert.equal(hash, plan(3).hash);
});

test('a change to an immutable setting is refused with its current value', () => {
  const manifest = zone();
  const spec = zoneSpec({ workers: [medium(2), large(1)], zone: 4 });
  assert.throws(
    () => planUpdate(manifest, { spec, imageId: manifest.imageId }, nodeUserData),
    /zone: 4 — expected 3, the current value in zone "zone03": this key cannot be changed in a running zone/,
  );
});

const update = (manifest: ZoneManifest, changes: Partial<ZoneSpecInput>) =>
  planUpdate(manifest, { spec: zoneSpec(changes), imageId: manifest.imageId }, nodeUserData);

test('directors change one at a time, after a backup if one is removed', () => {
  const from = (had: ZoneSpecInput['director'], director: ZoneSpecInput['director']) => {
    const { backsUp, moves: all } = summarizeUpdatePlan(
      update(activeZone({ director: had }).manifest!, { director }),
    );
    const text = all.map(({ join = '', remove = '' }) => `${remove}>${join}`).join(' ');
    return `${backsUp ? 'backup ' : ''}${text.replaceAll('director-', '')}`;
  };
  assert.equal(from(medium(1), medium(3)), '>1 >2');
  assert.equal(from(medium(3), medium(1)), 'backup 2> 1>');
  assert.equal(from(medium(3), large(3)), 'backup 0> >0 1> >1 2> >2');
  const etcdVolume = {};
  assert.equal(from({ ...medium(1), etcdVolume }, { ...large(3), etcdVolume }), 'backup >1 >2 0>0');
  assert.throws(() => from(medium(1), { ...medium(1), etcdVolume }), /director\.etcdVolume/);
});

test('the next update completes or reverts an interrupted change of ports', () => {
  const ports = (...publicPorts: number[]) => ({ border: { ...zoneSpec().border, publicPorts } });
  const manifest = activeZone(ports(80)).manifest!;
  assert.deepEqual(update(manifest, ports(80)).rules, []);
  const [half, ...others] = update(manifest, ports(81)).rules;
  assert.ok(half && others.length === 0);
  const next = (...wanted: number[]) =>
    update(withManifestEntry(manifest, half, manifest.updatedAt), ports(...wanted))
      .rules.flatMap(ruleDiffLines)
      .map((line) => line.slice(0, 11));
  assert.deepEqual(next(81), ['+ in tcp 81', '− in tcp 80']);
  assert.deepEqual(next(80), ['+ in tcp 80', '− in tcp 81']);
  assert.deepEqual(next(82), ['+ in tcp 82', '− in tcp 80', '− in tcp 81']);
});

test('a worker with pods: false gets no services and does not count towards a pool that runs pods', () => {
  const manifest = activeZone({ workers: [{ ...medium(1), pods: false }, medium(1)] }).manifest!;
  assert.deepEqual(
    zoneStateOf(manifest, undefined).workers.map(({ machine }) => machine),
    ['worker-1'],
  );
  assert.deepEqual(moves([medium(2)], undefined, manifest), ['worker-0>worker-2']);
  assert.throws(() => moves([{ ...medium(1), pods: false }]), /at least one pool that runs pods/);
});

test('an update without changes rewrites an IAM policy that the zone manifest records in another form', () => {
  const { manifest } = activeZone({ resources: [{ name: 'csi', path: 'csi.yaml', role: 'ebs-csi' }] });
  const updated = (one: ZoneManifest) =>
    planUpdate(one, { spec: one.spec, imageId: one.imageId }, nodeUserData);
  assert.equal(updated(manifest).settings, undefined);
  const text = JSON.stringify(manifest).replaceAll(/(:elasticloadbalancing:[^:"]*:[^:"]*:\*)"/g, '$1/*"');
  const { settings, moves } = updated(JSON.parse(text));
  assert.deepEqual([settings?.first.map(({ step }) => step), moves], [['access/role-worker'], []]);
  assert.doesNotMatch(JSON.stringify(settings.first[0].plan), /elasticloadbalancing:[^"]*\*\/\*/);
});
