/** RotateKeys, and EtcdRestore afterwards. */
import assert from 'node:assert/strict';
import type { Rotation } from '../../../domain/pki/rotation.ts';
import { ROTATION_TARGETS } from '../../../domain/pki/rotation-names.ts';
import { withEncryptSecrets } from '../../../domain/plans/zone/encrypt-secrets.ts';
import type { ZoneManifest } from '../../../domain/zone/state/zone-manifest.ts';
import { zoneSpec } from '../../domain/zone-fixtures.ts';
import { etcdUsage } from '../../domain/etcd-usage-fixture.ts';
import { fails, inSequence } from './cloud.ts';
import { decisionTable } from './decisions.ts';
import { NO_ANSWER, type Run } from './run.ts';
import type { World } from './world.ts';
import { activeZone } from './zones.ts';

const AT = '2026-01-01T00:00:00.000Z';
const spec = zoneSpec({
  director: { instanceType: 't3.medium', count: 3 },
  workers: [{ instanceType: 't3.medium', count: 1 }],
});
const world = activeZone(withEncryptSecrets(spec, true));
const BACKUP = 'folder';
const HEALTHY = etcdUsage([[9, 9]]);

function changed(from: World, changes: Partial<ZoneManifest>): World {
  const copy = from.copy();
  copy.manifest = { ...(copy.manifest ?? assert.fail()), ...changes };
  return copy;
}

/** The calls that matter here, in order. Repetitions are listed once. */
const milestonesOf = ({ cloud }: Run): string =>
  cloud.calls
    .flatMap((call) => /^(?:pki|secrets)\.(\w+)/.exec(call)?.[1] ?? [])
    .filter((call, at, all) => call !== all[at - 1])
    .join(' ');
const stoppedAt = (phase: string, finished: readonly string[]) => (run: Run) => {
  const { rotation } = run.cloud.world.manifest ?? {};
  assert.deepEqual([rotation?.phase, Object.keys(rotation?.finished ?? {})], [phase, finished]);
};
const deliveries = ({ cloud }: Run): number =>
  cloud.calls.filter((call) => call.startsWith('pki.deliver')).length;

decisionTable({ type: 'RotateKeys', world, input: { targets: ['all'] } }, [
  {
    when: 'every key is rotated',
    then: 'done',
    left: [BACKUP],
    check: (run) => {
      const trust = 'advance deliver published';
      const use = 'restartPods advance deliver reissueTokens';
      const drop = 'switch probe rewrite advance deliver resetClientCas';
      assert.equal(milestonesOf(run), `${trust} ${use} ${drop}`);
      const { rotation, rotatedAt = {} } = run.cloud.world.manifest ?? {};
      assert.deepEqual([rotation, Object.keys(rotatedAt)], [undefined, ROTATION_TARGETS.slice(1)]);
    },
  },
  {
    when: 'only machine keys are rotated',
    input: { targets: ['machine-keys'] },
    then: 'done',
    left: [BACKUP],
    check: (run) => assert.deepEqual([milestonesOf(run), deliveries(run)], ['advance deliver', 5]),
  },
  {
    when: 'it stops after a phase',
    input: { until: 'use' },
    then: 'done',
    left: [BACKUP],
    check: stoppedAt('use', ['trust', 'use']),
  },
  { when: 'the plan is not approved', asks: { approve: NO_ANSWER }, then: 'Declined', changes: [] },
  {
    when: 'etcd does not recover after the first director: no other restarts',
    answers: { 'etcd.usage': inSequence(HEALTHY, HEALTHY, fails('NotYet', 'director-0 has no leader')) },
    asks: { 'failure-1': 'keep' },
    then: 'GaveUp',
    check: (run) => {
      assert.equal(deliveries(run), 1);
      stoppedAt('trust', [])(run);
    },
  },
  {
    when: 'a pod with the old CA stays: the new CA is not used',
    answers: { 'pki.restartPods': fails('NotYet', 'waiting for default/bare to end') },
    asks: { 'failure-1': 'keep' },
    then: 'GaveUp',
    check: stoppedAt('trust', ['trust']),
  },
  {
    when: 'a Secret cannot be rewritten: the old key is not dropped',
    answers: { 'secrets.rewrite': fails('GateFailed') },
    asks: { 'failure-1': 'roll-back' },
    then: 'GateFailed',
    check: stoppedAt('use', ['trust', 'use']),
  },
  { when: 'only the final backup fails', answers: { 'etcd.snapshot': fails('GateFailed') }, then: 'done' },
  { when: 'it is aborted', aborted: 'pki.deliver', then: 'Aborted', check: stoppedAt('trust', []) },
]);

const rotation: Rotation = {
  id: 'r',
  targets: ['kubernetes-ca'],
  startedAt: AT,
  phase: 'use',
  finished: { trust: AT },
};

decisionTable({ type: 'RotateKeys', world: changed(world, { rotation }), input: { targets: [] } }, [
  {
    when: 'an unfinished phase is resumed without restarting pods',
    input: { restartPods: false },
    answers: { 'pki.advance': ({ step }) => (assert.match(step, /^r\/(use|drop)$/), {}) },
    then: 'done',
    left: [BACKUP],
    check: (run) => assert.equal(milestonesOf(run), 'advance deliver advance deliver resetClientCas'),
  },
  { when: 'another rotation is under way', input: { targets: ['etcd-ca'] }, then: 'Conflict', changes: [] },
]);

const single = activeZone();
const OLD = single.stepsBelow('machines/director-0/');
const swapped = {
  gone: OLD,
  left: ['folder', ...OLD.map((step) => step.replace('director-0', 'director-1'))],
};
const rotatedAt = {
  'kubernetes-ca': '2999-01-01T00:00:00.000Z',
  'service-account': '2000-01-01T00:00:00.000Z',
};

decisionTable({ type: 'EtcdRestore', world: changed(single, { rotatedAt }), input: { backup: 'nightly' } }, [
  {
    when: 'the CA was rotated after the backup, and the service account key before it',
    then: 'done',
    ...swapped,
    check: (run) => assert.equal(milestonesOf(run), 'published restartPods resetClientCas'),
  },
]);
