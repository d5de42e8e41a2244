/** UpdateZone with a new `kubernetes.version`: what an abort or a failure leaves at each stage, and what it says. */
import assert from 'node:assert/strict';
import type { ZoneSpecInput } from '../../../domain/zone/spec/spec.ts';
import { withKubernetesVersion } from '../../../domain/zone/state/kubernetes-versions.ts';
import { zoneSpec } from '../../domain/zone-fixtures.ts';
import { fails } from './cloud.ts';
import { decisionTable } from './decisions.ts';
import { IMAGE_OF_1_36 as imageId } from './recovery-responses.ts';
import type { Run } from './run.ts';
import { activeZone } from './zones.ts';

function upgrading(changes: Partial<ZoneSpecInput>) {
  const settings = { ...changes, workers: [{ instanceType: 't3.medium', count: 1 }] };
  const world = activeZone({ ...settings, kubernetes: { ...zoneSpec().kubernetes, version: '1.35.2' } });
  const before = world.manifest ?? assert.fail();
  const spec = withKubernetesVersion(zoneSpec({ ...settings, tags: { team: 'a' } }), '1.36.3');
  const assertOldSpec = ({
    cloud: {
      world: { manifest },
      changes: made,
    },
  }: Run) => {
    assert.deepEqual([manifest?.spec, manifest?.imageId], [before.spec, before.imageId]);
    assert.ok(!made.includes('zone.tagged'));
  };
  const setting = { type: 'UpdateZone', world, input: { spec, imageId }, isAlone: true } as const;
  return { setting, world, spec, assertOldSpec };
}

const etcdStepsOf = (slot: number) =>
  ['member-discovery', 'member-kubernetes', 'voter-discovery', 'voter-kubernetes'].map(
    (step) => `machines/director-${slot}/etcd-${step}`,
  );

const one = upgrading({});
decisionTable(one.setting, [
  {
    when: 'the only director has a successor that is still joining, and the user aborts',
    aborted: 'etcd.health',
    then: 'Aborted',
    message: /^Aborted; everything was undone[^\n]*$/,
    left: ['folder'],
    check: one.assertOldSpec,
  },
  {
    when: 'the image is not known to have the new version',
    input: { imageId: 'ami-0999' },
    then: 'InvalidInput',
    message: /the version of this image is unknown/,
    changes: [],
  },
]);

const three = upgrading({ director: { instanceType: 't3.medium', count: 3 } });
decisionTable(three.setting, [
  {
    when: 'the version changes, which is recorded after the first director and before any other change',
    then: 'done',
    left: [
      'folder',
      ...[0, 1, 2].flatMap(etcdStepsOf),
      ...[...three.world.stepsBelow('machines/worker-0/'), 'machines/worker-0/node']
        .map((step) => step.replace('0', '1'))
        .toSorted(),
    ],
    gone: 'some',
    check: ({ cloud: { calls, world } }) => {
      const milestone =
        /^(?:instance\.create machines\/([\w-]+)|(backup\.proven|manifest\.upgrade|zone\.tagged))/;
      assert.deepEqual(
        calls.flatMap((call) => milestone.exec(call)?.slice(1).join('') ?? []),
        [
          'backup.proven',
          'director-0',
          'manifest.upgrade',
          'zone.tagged',
          'director-1',
          'director-2',
          'border-0',
          'worker-1',
        ],
      );
      assert.deepEqual([world.manifest?.spec, world.manifest?.imageId], [three.spec, imageId]);
    },
  },
  {
    when: 'the user aborts before the first director is removed',
    aborted: 'etcd.releases',
    then: 'Aborted',
    message: /^Aborted; everything was undone[^\n]*$/,
    left: ['folder'],
    check: three.assertOldSpec,
  },
  {
    when: 'the first new director is unhealthy, which leaves the zone on its version',
    answers: { 'etcd.health': fails('GateFailed') },
    asks: { 'failure-1': 'roll-back' },
    then: 'GateFailed',
    message: /\nThe zone's version is still 1\.35\.2\. .* with the previous zone file/,
    left: ['folder'],
    gone: three.world.stepsBelow('machines/director-0/'),
    check: three.assertOldSpec,
  },
  {
    when: 'the user aborts after the first director, and is told the way back',
    aborted: 'instance.create machines/director-1/instance',
    then: 'Aborted',
    message:
      /version is 1\.36\.3.*\nTo finish the upgrade to 1\.36\.3, .* To go back to 1\.35\.2, .* zone03\/backup-zone03-before-update\.\w+"/,
    left: ['folder', ...etcdStepsOf(0)],
    gone: three.world.stepsBelow('machines/director-1/'),
    check: ({
      cloud: {
        world: { manifest },
      },
    }) => {
      assert.deepEqual([manifest?.spec.kubernetes.version, manifest?.imageId], ['1.36.3', imageId]);
      assert.deepEqual(Object.values(manifest?.kubernetesUpgrade?.earlier ?? {}), ['1.35.2']);
    },
  },
]);
