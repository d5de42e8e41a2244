/** UpdateZone when it turns on the encryption of Secrets, and EtcdRestore afterwards. */
import assert from 'node:assert/strict';
import {
  directorsWithoutSecretsKey,
  withEncryptSecrets,
} from '../../../domain/plans/zone/encrypt-secrets.ts';
import { zoneSpec } from '../../domain/zone-fixtures.ts';
import { fails } from './cloud.ts';
import { decisionTable } from './decisions.ts';
import type { Run } from './run.ts';
import { activeZone } from './zones.ts';

const plain = zoneSpec({
  director: { instanceType: 't3.medium', count: 3 },
  workers: [{ instanceType: 't3.medium', count: 1 }],
});
const encrypted = withEncryptSecrets(plain, true);
const world = activeZone(plain);
const imageId = world.manifest?.imageId ?? '';
const KEY = 'pki/secrets-encryption';
const membersOf = (...slots: number[]) =>
  slots.flatMap((slot) =>
    ['member-discovery', 'member-kubernetes', 'voter-discovery', 'voter-kubernetes'].map(
      (step) => `machines/director-${slot}/etcd-${step}`,
    ),
  );

const MILESTONES =
  /^(backup\.proven|authority\.create|manifest\.(encryption|specify)|instance\.create|secrets\.\w+|etcd\.defragment)/;
/** The calls that matter here, in order. Repetitions are listed once. */
const milestonesOf = ({ cloud }: Run): string[] =>
  cloud.calls
    .flatMap((call) => MILESTONES.exec(call)?.[1] ?? [])
    .filter((call, at, all) => call !== all[at - 1]);
const stateOf = ({
  cloud: {
    world: { manifest },
  },
}: Run) => ({
  setting: manifest?.spec.kubernetes.encryptSecrets,
  progress: manifest?.secretsEncryption,
  withoutKey: directorsWithoutSecretsKey(manifest?.made ?? []),
});
const LAST_STEPS = [
  'secrets.switch',
  'secrets.probe',
  'secrets.rewrite',
  'etcd.defragment',
  'manifest.encryption',
];

decisionTable({ type: 'UpdateZone', world, input: { spec: encrypted, imageId }, isAlone: true }, [
  {
    when: 'the file turns on encryption: all directors get the key before one is told to write with it',
    then: 'done',
    left: ['folder', ...membersOf(0, 1, 2), KEY],
    check: (run) => {
      const first = ['backup.proven', 'authority.create', 'manifest.encryption', 'manifest.specify'];
      assert.deepEqual(milestonesOf(run), [...first, 'instance.create', ...LAST_STEPS]);
      assert.equal(run.cloud.calls.filter((call) => call.startsWith('secrets.probe')).length, 3);
      assert.deepEqual(stateOf(run), { setting: true, progress: 'finished', withoutKey: [] });
    },
  },
  {
    when: 'the key cannot be created',
    answers: { 'authority.create': fails('CloudRefused') },
    asks: { 'failure-1': 'roll-back' },
    then: 'CloudRefused',
    left: ['folder'],
    check: (run) => assert.deepEqual([stateOf(run).setting, stateOf(run).progress], [undefined, undefined]),
  },
  {
    when: 'the first new director is unhealthy: the key stays, and no director is told to write with it',
    answers: { 'apiserver.ready': fails('GateFailed') },
    asks: { 'failure-1': 'roll-back' },
    then: 'GateFailed',
    left: ['folder', KEY],
    gone: 'some',
    check: (run) => {
      assert.ok(!milestonesOf(run).includes('secrets.switch'));
      assert.deepEqual(stateOf(run), {
        setting: true,
        progress: 'started',
        withoutKey: ['director-1', 'director-2'],
      });
    },
  },
]);

const interrupted = activeZone(encrypted);
if (interrupted.manifest) interrupted.manifest = { ...interrupted.manifest, secretsEncryption: 'started' };
const isUnfinished = (run: Run) => assert.equal(stateOf(run).progress, 'started');

decisionTable({ type: 'UpdateZone', world: interrupted, input: { spec: plain, imageId } }, [
  {
    when: 'an earlier update stopped after the directors, and the file leaves the setting out',
    answers: { 'secrets.rewrite': ({ from }) => ({ rewritten: 0, ...(from === '' && { next: 'b/c' }) }) },
    then: 'done',
    check: (run) => {
      assert.deepEqual(milestonesOf(run), ['manifest.encryption', 'manifest.specify', ...LAST_STEPS]);
      assert.equal(run.cloud.calls.filter((call) => call.startsWith('secrets.rewrite')).length, 2);
      assert.deepEqual(stateOf(run), { setting: true, progress: 'finished', withoutKey: [] });
    },
  },
  {
    when: 'unencrypted Secrets keep appearing',
    answers: { 'secrets.rewrite': () => ({ rewritten: 1 }) },
    then: 'GateFailed',
    message: /unencrypted ones keep appearing/,
    check: isUnfinished,
  },
  { when: 'the user aborts the rewrite', aborted: 'secrets.rewrite', then: 'Aborted', check: isUnfinished },
  {
    when: 'the file turns encryption off',
    input: { spec: withEncryptSecrets(plain, false) },
    then: 'InvalidInput',
    changes: [],
  },
]);

const converted = activeZone(withEncryptSecrets(zoneSpec(), true));
if (converted.manifest) converted.manifest = { ...converted.manifest, secretsEncryption: 'finished' };
const OLD = converted.stepsBelow('machines/director-0/');
const swapped = {
  gone: OLD,
  left: ['folder', ...OLD.map((step) => step.replace('director-0', 'director-1'))],
};

decisionTable({ type: 'EtcdRestore', world: converted, input: { backup: 'nightly' } }, [
  {
    when: 'the zone did not always encrypt its Secrets: the restored ones are encrypted last',
    then: 'done',
    ...swapped,
    check: (run) => {
      assert.deepEqual(milestonesOf(run).slice(-6), ['manifest.encryption', ...LAST_STEPS]);
      assert.deepEqual(stateOf(run), { setting: true, progress: 'finished', withoutKey: [] });
    },
  },
  {
    when: 'a restored Secret cannot be rewritten: the restore stays, and the next update encrypts',
    answers: { 'secrets.rewrite': fails('GateFailed') },
    asks: { 'failure-1': 'roll-back' },
    then: 'GateFailed',
    ...swapped,
    check: isUnfinished,
  },
]);
