/** The plan of `pki rotate`, and which units a rotation restarts. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { unitsToRestartOnRotation } from '../../agents/join/units.ts';
import { orderOf, type Rotation } from '../../domain/pki/rotation.ts';
import { ROTATION_TARGETS } from '../../domain/pki/rotation-names.ts';
import { serviceSchema } from '../../domain/services/spec/service.ts';
import type { RecordedService } from '../../domain/services/state/record.ts';
import { planRotation, type RotationRequest } from '../../domain/plans/pki/rotate-keys.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { activeZone } from './zone-fixtures.ts';

const AT = '2027-01-01T00:00:00.000Z';
const zone = activeZone({ workers: [{ instanceType: 't3.medium', count: 25 }] });
const trusted: Rotation = {
  id: 'r',
  targets: ['etcd-ca'],
  startedAt: AT,
  phase: 'trust',
  finished: { trust: AT },
};
const plan = (
  request: Partial<RotationRequest>,
  manifest: Partial<ZoneManifest> = {},
  services: Parameters<typeof planRotation>[2] = {},
) => planRotation({ ...zone, ...manifest }, { targets: [], restartPods: true, ...request }, services);

test('"all" stands for the keys that the zone has, and worker nodes restart a tenth at a time', () => {
  const { targets, phases, workers } = plan({ targets: ['all'] });
  assert.deepEqual(
    targets,
    ROTATION_TARGETS.filter((target) => target !== 'secrets-encryption'),
  );
  assert.deepEqual(phases, ['trust', 'use', 'drop']);
  assert.deepEqual(
    workers.map(({ length }) => length),
    [3, 3, 3, 3, 3, 3, 3, 3, 1],
  );
});

test('machine keys need one phase, and are otherwise replaced before a new CA signs', () => {
  assert.deepEqual(plan({ targets: ['machine-keys'] }).phases, ['use']);
  const both: Rotation = { ...trusted, targets: ['machine-keys', 'etcd-ca'] };
  assert.equal(orderOf(both).newKeys, true);
  assert.deepEqual(orderOf({ ...both, phase: 'use' }), {
    step: 'r/use',
    targets: ['etcd-ca'],
    newKeys: false,
  });
});

test('a resumed rotation repeats an unfinished phase, and skips a finished one', () => {
  assert.deepEqual(plan({}, { rotation: { ...trusted, finished: {} } }).phases, ['trust', 'use', 'drop']);
  assert.partialDeepStrictEqual(plan({ until: 'use' }, { rotation: trusted }), {
    phases: ['use'],
    left: ['drop'],
  });
});

test('a service with certificates from a rotated CA limits each operation to one phase', () => {
  const spec = serviceSchema.parse({ service_credentials: [{ name: 'web' }] });
  const services = { web: { spec } as RecordedService };
  assert.partialDeepStrictEqual(plan({ targets: ['services-ca'] }, {}, services), {
    left: ['use', 'drop'],
    services: ['web'],
  });
  assert.deepEqual(plan({ targets: ['discovery-ca'] }, {}, services).left, []);
  assert.throws(() => plan({ targets: ['all'], until: 'drop' }, {}, services), /web must be restarted/);
});

const REFUSALS: readonly (readonly [string, Parameters<typeof plan>, RegExp])[] = [
  [
    'a second rotation',
    [{ targets: ['machine-keys'] }, { rotation: trusted }],
    /etcd-ca has finished phase "trust".*--resume/,
  ],
  ['resuming without a rotation', [{}], /no rotation is under way/],
  ['a finished phase', [{ until: 'trust' }, { rotation: trusted }], /a phase that remains: use, drop/],
  [
    'a key that the zone lacks',
    [{ targets: ['secrets-encryption'] }],
    /a key that the zone has: machine-keys/,
  ],
  ['unfinished encryption', [{ targets: ['all'] }, { secretsEncryption: 'started' }], /zone update" first/],
];
for (const [what, input, message] of REFUSALS)
  test(`the plan refuses ${what}`, () => assert.throws(() => plan(...input), message));

test('a rotation restarts only the units that use its keys, and never a router or containerd', () => {
  const units = (role: 'border' | 'director' | 'worker', ...targets: string[]) =>
    unitsToRestartOnRotation({ role }, targets);
  assert.deepEqual(units('director', 'etcd-ca'), ['etcd.service', 'kube-apiserver.service']);
  assert.deepEqual(units('worker', 'etcd-ca'), []);
  assert.deepEqual(units('worker', 'service-account'), ['kubelet.service']);
  assert.deepEqual(units('border', 'kubernetes-ca'), [
    'zonewright-api-proxy.service',
    'zonewright-zone-worker.service',
  ]);
  assert.ok(units('director', 'machine-keys').includes('etcd-discovery.service'));
  for (const role of ['border', 'worker'] as const)
    assert.doesNotMatch(units(role, ...ROTATION_TARGETS).join(), /haproxy|node-router|containerd/);
});
