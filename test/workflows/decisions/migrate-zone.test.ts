import assert from 'node:assert/strict';
import { zoneFacts } from '../../domain/zone-fixtures.ts';
import { fails } from './cloud.ts';
import { decisionTable } from './decisions.ts';
import { NO_ANSWER, type Run } from './run.ts';
import { activeZone } from './zones.ts';

const BORDER = 'machines/border-0/';
const NEW_CAS = ['pki/services', 'pki/ssh-hosts', 'pki/ssh-people'];
const input = { imageId: 'ami-2', temporal: { address: 'proxy.example.com:7234', namespace: 'dev' } };

/** A zone without the certificate authorities that came after 0.1.0. */
const world = activeZone();
world.things = world.things.filter(({ owner }) => !NEW_CAS.includes(owner.step));
if (world.manifest)
  world.manifest = {
    ...world.manifest,
    made: world.manifest.made.filter(({ step }) => !NEW_CAS.includes(step)),
  };

const entryOf = ({ cloud }: Run, step: string) => cloud.world.manifest?.made.find((one) => one.step === step);
const imageOf = (run: Run, machine: string) =>
  (entryOf(run, `machines/${machine}/instance`)?.plan as { imageId: string } | undefined)?.imageId;

decisionTable({ type: 'MigrateZone', world, input }, [
  {
    when: 'the zone was created by an older release',
    input: { schedules: ['backup-zone03'] },
    then: 'done',
    left: NEW_CAS,
    check: (run) => {
      const old = zoneFacts().imageId;
      assert.deepEqual(
        ['border-0', 'director-0', 'worker-0'].map((one) => imageOf(run, one)),
        ['ami-2', old, old],
      );
      assert.deepEqual(run.cloud.world.manifest?.facts?.temporal, input.temporal);
      assert.match(
        JSON.stringify(entryOf(run, 'network/security-group-rules-border')?.plan),
        /"toPort":7234/,
      );
      assert.ok(run.cloud.changes.includes('schedule.migrate'));
    },
  },
  { when: 'the plan is not approved', asks: { approve: NO_ANSWER }, then: 'Declined', changes: [] },
  {
    when: 'a certificate authority cannot be created',
    answers: { 'authority.create': fails('CloudRefused') },
    asks: { 'failure-1': 'roll-back' },
    then: 'CloudRefused',
    check: (run) => assert.equal(run.cloud.world.manifest?.imageId, zoneFacts().imageId),
  },
  {
    when: 'the new border cannot be started, nor one with the previous image',
    answers: { 'instance.create': fails('MachineFailed') },
    then: 'MachineFailed',
    message: /previous settings either.*\nborder-0 serves no requests/,
    left: NEW_CAS,
    gone: [`${BORDER}certificates`, `${BORDER}elastic-ip`, `${BORDER}instance`],
  },
  {
    when: 'the directors are down',
    input: { directorsDown: true },
    answers: {
      'discovery-member.create': fails('GateFailed'),
      'discovery-member.delete': fails('GateFailed'),
      'discovery.loaded': fails('GateFailed'),
    },
    then: 'done',
    left: NEW_CAS,
    check: (run) => {
      const { plan, former } = entryOf(run, `${BORDER}discovery`) ?? {};
      const ids = [plan, ...(former ?? [])].map((one) => (one as { instanceId: string }).instanceId);
      assert.deepEqual(ids, [entryOf(run, `${BORDER}instance`)?.ref?.id, world.idOf(`${BORDER}instance`)]);
    },
  },
]);
