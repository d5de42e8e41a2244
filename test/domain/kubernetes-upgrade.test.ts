import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseStoredDocument } from '../../domain/store/formats.ts';
import { REMOVED_KINDS } from '../../domain/objects/removed-apis.ts';
import { planJoin, type JoinPlan } from '../../domain/plans/node/join.ts';
import { planMachineReplacement } from '../../domain/plans/node/replace.ts';
import { planUpdate } from '../../domain/plans/zone/update.ts';
import { assertImageFitsUpdate } from '../../domain/plans/zone/upgrade-kubernetes.ts';
import { instanceIdOfMachine } from '../../domain/zone/layout/pools.ts';
import type { ZoneSpecInput } from '../../domain/zone/spec/spec.ts';
import { SUPPORTED_MINORS } from '../../domain/zone/spec/versions.ts';
import {
  withKubernetesVersion,
  withUpgradedKubernetes,
} from '../../domain/zone/state/kubernetes-versions.ts';
import { zoneManifestSchema, type ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import type { Tags } from '../../domain/zone/state/releases.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { activeZone } from '../workflows/decisions/zones.ts';

const NEW_IMAGE = 'ami-0135';
const NEWER_IMAGE = 'ami-0136';
const director = (count: 1 | 3) => ({ director: { instanceType: 't3.medium', count } });

function zoneOn(version: string, changes: Partial<ZoneSpecInput> = director(3)): ZoneManifest {
  const { manifest = assert.fail() } = activeZone({
    workers: [{ instanceType: 't3.medium', count: 1 }],
    ...changes,
  });
  return { ...manifest, spec: withKubernetesVersion(manifest.spec, version) };
}

const planTo = (manifest: ZoneManifest, version: string, imageId = NEW_IMAGE, changes: object = {}) =>
  planUpdate(
    manifest,
    { spec: { ...withKubernetesVersion(manifest.spec, version), ...changes }, imageId },
    nodeUserData,
  );

const movesOf = ({ moves }: ReturnType<typeof planTo>): string[] =>
  moves.map(({ join, remove }) => [join && `+${join.machine.name}`, remove && `-${remove.machine}`].join(''));

/** The image that a joining machine boots, and the Kubernetes version in its user data. */
const softwareOf = ({ imageId, steps }: JoinPlan) => [
  imageId,
  /1\.3\d\.\d+/.exec(JSON.stringify(steps))?.[0],
];

/** The zone after an upgrade to 1.35.1 that has replaced only the machines that match. */
function interrupted(replaced: RegExp, before = zoneOn('1.34.3')): ZoneManifest {
  const made = before.made.map((entry) =>
    entry.kind === 'instance' && replaced.test(entry.step)
      ? { ...entry, plan: { ...(entry.plan as object), imageId: NEW_IMAGE } }
      : entry,
  );
  const upgraded = { version: '1.35.1', image: before.spec.image, imageId: NEW_IMAGE, backup: 'before' };
  const stored = JSON.stringify(withUpgradedKubernetes({ ...before, made }, upgraded));
  return parseStoredDocument(zoneManifestSchema, JSON.parse(stored), 'the manifest');
}

/** Turns a machine into a host outside EC2. */
const withHost = (manifest: ZoneManifest, machine: string): ZoneManifest => ({
  ...manifest,
  made: manifest.made.map((entry) =>
    entry.step === `machines/${machine}/instance` ? { ...entry, kind: 'host', plan: { id: 'host' } } : entry,
  ),
});

test('an upgrade replaces the directors one at a time, then the borders, then the worker nodes by surge', () => {
  const plan = planTo(zoneOn('1.34.3'), '1.35.1');
  const directors = [0, 1, 2].flatMap((slot) => [`-director-${slot}`, `+director-${slot}`]);
  assert.deepEqual(movesOf(plan), [...directors, '+border-0-border-0', '+worker-1-worker-0']);
  assert.deepEqual(plan.kubernetes, { from: '1.34.3', to: '1.35.1', firstMoves: 2 });
  for (const join of plan.moves.flatMap((move) => move.join ?? []))
    assert.deepEqual(softwareOf(join), [NEW_IMAGE, '1.35.1']);
});

test('a single director is removed only after the version is recorded', () => {
  const plan = planTo(zoneOn('1.34.3', director(1)), '1.35.1');
  assert.deepEqual(
    [movesOf(plan).slice(0, 2), plan.kubernetes?.firstMoves],
    [['+director-1', '-director-0'], 1],
  );
});

test('a patch can be changed in either direction, and machines can change along with the version', () => {
  for (const to of ['1.34.1', '1.34.10']) assert.equal(planTo(zoneOn('1.34.3'), to).kubernetes?.to, to);
  const workers = [{ instanceType: 'm6i.large', count: 1 }];
  assert.equal(planTo(zoneOn('1.34.3'), '1.35.1', NEW_IMAGE, { workers }).kubernetes?.firstMoves, 2);
});

const farBehind = { ...interrupted(/director/), spec: zoneOn('1.35.1').spec };
const REFUSED: readonly [string, () => unknown, RegExp][] = [
  ['a skipped minor version', () => planTo(zoneOn('1.34.3'), '1.36.0'), /1\.34 or 1\.35, .* cannot skip/],
  ['an unsupported version', () => planTo(zoneOn('1.36.3'), '1.37.0'), /"1\.37\.0" — expected a supported/],
  [
    'a minor downgrade',
    () => planTo(zoneOn('1.34.3'), '1.33.9'),
    /cannot be downgraded.*--from-backup zone03/,
  ],
  ['a downgrade half way', () => planTo(interrupted(/director-0/), '1.34.3'), /cannot be downgraded/],
  [
    'the next minor version while a director has the previous one',
    () => planTo(interrupted(/director-[01]/), '1.36.0', NEWER_IMAGE),
    /1\.35\.1 until that upgrade is finished: director-2 still runs 1\.34\.3/,
  ],
  [
    'a version that would leave a host four minor versions behind',
    () => {
      const kubernetesUpgrade = { from: '1.34.3', earlier: { host: '1.32.0' } };
      return planTo({ ...withHost(farBehind, 'worker-0'), kubernetesUpgrade }, '1.36.0', NEWER_IMAGE);
    },
    /not 1\.36\.0, since worker-0 has 1\.32\.0: a kubelet/,
  ],
  [
    'a new version for a director outside EC2',
    () => planTo(withHost(zoneOn('1.34.3'), 'director-1'), '1.35.1'),
    /director-1 is a host outside EC2/,
  ],
  [
    'a new version together with a new setting',
    () => planTo(zoneOn('1.34.3'), '1.35.1', NEW_IMAGE, { hostVolumes: ['/srv/a'] }),
    /other changes under "hostVolumes"; apply those in a separate update/,
  ],
  [
    'a new version while Secrets are being encrypted',
    () => planTo({ ...zoneOn('1.34.3'), secretsEncryption: 'started' }, '1.35.1'),
    /finished encrypting/,
  ],
];
for (const [what, plan, reason] of REFUSED) test(`${what} is refused`, () => assert.throws(plan, reason));

test('an interrupted upgrade is continued where it stopped, with the backup from before it', () => {
  const plan = planTo(interrupted(/director-[01]/), '1.35.1');
  assert.deepEqual(movesOf(plan), ['-director-2', '+director-2', '+border-0-border-0', '+worker-1-worker-0']);
  assert.deepEqual(plan.kubernetes, { from: '1.34.3', to: '1.35.1', backup: 'before' });
  assert.deepEqual(softwareOf(plan.moves.at(-1)?.join ?? assert.fail()), [NEW_IMAGE, '1.35.1']);
  assert.equal(planTo(interrupted(/./), '1.35.1').kubernetes, undefined);
});

test('an interrupted upgrade also replaces the machines that an earlier update let keep their image', () => {
  const before = zoneOn('1.34.3');
  const manifest = interrupted(/director/, { ...before, keptImages: [before.imageId] });
  assert.deepEqual(movesOf(planTo(manifest, '1.35.1')), ['+border-0-border-0', '+worker-1-worker-0']);
});

test('once all directors are upgraded, the next version can follow, and every version stays known', () => {
  const manifest = interrupted(/director/);
  assert.equal(planTo(manifest, '1.36.0', NEWER_IMAGE).kubernetes?.from, '1.35.1');
  const next = { version: '1.36.0', image: manifest.spec.image, imageId: NEWER_IMAGE };
  const upgraded = withUpgradedKubernetes(manifest, next);
  const earlier = { [NEW_IMAGE]: '1.35.1', [zoneOn('1.34.3').imageId]: '1.34.3' };
  assert.deepEqual(upgraded.kubernetesUpgrade?.earlier, earlier);
  assert.deepEqual(withUpgradedKubernetes(upgraded, next), upgraded);
});

test('half way, a worker node gets the version of the oldest director, and other machines the new one', () => {
  const replacing = (manifest: ZoneManifest, machine: string) => {
    const request = { machine, instanceId: instanceIdOfMachine(manifest, machine), force: false };
    return softwareOf(planMachineReplacement(manifest, request, nodeUserData).join);
  };
  const halfWay = interrupted(/director-0/);
  const old = [zoneOn('1.34.3').imageId, '1.34.3'];
  assert.deepEqual(replacing(halfWay, 'worker-0'), old);
  assert.deepEqual(softwareOf(planJoin(halfWay, { role: 'worker' }, nodeUserData)), old);
  for (const machine of ['director-1', 'border-0'])
    assert.deepEqual(replacing(halfWay, machine), [NEW_IMAGE, '1.35.1']);
  assert.deepEqual(replacing(interrupted(/director/), 'worker-0'), [NEW_IMAGE, '1.35.1']);
});

test('half way, a host outside EC2 cannot join', () => {
  const manifest = interrupted(
    /director-0/,
    zoneOn('1.34.3', { ...director(3), hosts: { cidr: '192.168.7.0/24' } }),
  );
  const host = { id: 'host', address: '192.168.7.1', via: 'tgw-1', expiresAt: '', tokenSha256: '' };
  assert.throws(
    () => planJoin(manifest, { role: 'worker', host }, nodeUserData),
    /director-1 still runs Kubernetes 1\.34\.3; run "zonewright zone update" first/,
  );
});

const MINOR = 'zonewright:kubernetes';
const PATCH = 'zonewright:kubernetes-patch';
const ETCD = 'zonewright:etcd';
const IMAGES: readonly [string, string, Tags | 'the same', RegExp?][] = [
  ['the new version', '1.35.1', { [MINOR]: '1.35', [PATCH]: '1.35.1', [ETCD]: '3.7' }],
  ['only a minor version, the new one', '1.35.1', { [MINOR]: '1.35' }],
  ['the old minor version', '1.35.1', { [MINOR]: '1.34' }, /this image has 1\.34/],
  ['another patch', '1.35.1', { [MINOR]: '1.35', [PATCH]: '1.35.0' }, /this image has 1\.35\.0/],
  ['no known version', '1.35.1', {}, /unknown; .* zonewright:kubernetes=1\.35/],
  ['the id that the zone has', '1.34.4', 'the same', /the image that the zone already runs/],
  ['no known version, if the version stays', '1.34.3', {}],
  ['the next etcd', '1.34.3', { [ETCD]: '3.8' }],
  [
    'an etcd that skips a version',
    '1.34.3',
    { [ETCD]: '3.9' },
    /etcd 3\.7 or 3\.8, not 3\.9, since director-0/,
  ],
  ['an older etcd', '1.35.1', { [MINOR]: '1.35', [ETCD]: '3.6' }, /etcd 3\.7 or 3\.8, not 3\.6/],
];
for (const [what, version, tags, refusal] of IMAGES)
  test(`an image with ${what} is ${refusal ? 'refused' : 'accepted'}`, async () => {
    const manifest = zoneOn('1.34.3');
    const checked = assertImageFitsUpdate(
      manifest,
      {
        spec: withKubernetesVersion(manifest.spec, version),
        imageId: tags === 'the same' ? manifest.imageId : NEW_IMAGE,
      },
      async (id) => (id === NEW_IMAGE ? (tags as Tags) : { [MINOR]: '1.34', [ETCD]: '3.7' }),
    );
    await (refusal ? assert.rejects(checked, refusal) : assert.doesNotReject(checked));
  });

test('the table of removed APIs covers every supported version', () => {
  assert.deepEqual(
    SUPPORTED_MINORS.filter((minor) => !(minor in REMOVED_KINDS)),
    [],
  );
});
