import assert from 'node:assert/strict';
import type { RecoveryReport } from '../../../domain/recovery/report.ts';
import { BACKUP } from '../../domain/recovery-fixture.ts';
import { zoneFacts, zoneSpec } from '../../domain/zone-fixtures.ts';
import { fails } from './cloud.ts';
import { decisionTable } from './decisions.ts';
import { CREATING_PLAN } from './object-responses.ts';
import { NO_ANSWER } from './run.ts';
import { WEB_AND_DB, withServices } from './running-services.ts';
import { activeZone } from './zones.ts';

const world = withServices(activeZone(), WEB_AND_DB);
const spec = zoneSpec({ zone: 4, backups: { every: '1h', drill: { every: '7d' } } });
const input = { zone: 'zone04', spec, facts: zoneFacts(), sourceZone: 'zone03', backup: BACKUP };
const silent = { 'services.answer': fails('NotYet', 'web: / returned HTTP 503') };
const restoredScopes = [];

decisionTable({ type: 'RecoverZone', world, input, isAlone: true }, [
  {
    when: 'every step passes: objects come before services, and nothing backs up the empty zone',
    answers: { 'objects.plan': { overwritten: CREATING_PLAN.created } },
    then: 'done',
    zone: 'active',
    successor: 'active',
    check: async (run) => {
      const watched =
        /^(recovery\.(un)?pin|manifest\.open|objects\.restore|service\.grow|services\.answer|schedule\.set|etcd\.snapshot)$/;
      assert.deepEqual(
        run.cloud.calls.filter((call) => watched.test(call)),
        [
          'recovery.pin',
          'manifest.open',
          'objects.restore',
          'service.grow',
          'service.grow',
          'services.answer',
          'recovery.unpin',
          'schedule.set',
          'schedule.set',
        ],
      );
      const { answered, routed } = (await run.end()).result as RecoveryReport;
      assert.deepEqual([answered, routed], [['web'], ['db']]);
    },
  },
  {
    when: 'the map of registries reaches the border that restores the objects',
    input: { mapRegistry: ['a.test=b.test'] },
    answers: { 'objects.restore': ({ scope }) => void restoredScopes.push(scope) },
    then: 'done',
    zone: 'active',
    successor: 'active',
    check: () => assert.deepEqual(restoredScopes.at(-1).mapRegistry, ['a.test=b.test']),
  },
  {
    when: 'its input names two zones',
    input: { zone: 'zone03' },
    then: 'InvalidInput',
    message: /expected "zone04"/,
    changes: [],
  },
  { when: 'the plan is not approved', asks: { approve: NO_ANSWER }, then: 'Declined', changes: [] },
  {
    when: "KMS cannot decrypt the backup's key",
    answers: { 'recovery.keyOpens': fails('CloudRefused', 'the KMS key is missing') },
    then: 'CloudRefused',
    message: /the KMS key is missing/,
    changes: [],
  },
  {
    when: 'a service does not answer, and the question times out',
    answers: silent,
    asks: { 'failure-1': NO_ANSWER },
    then: 'GaveUp',
    message: /HTTP 503 \(created resources were kept/,
    successor: 'active',
    check: ({ cloud: { calls } }) =>
      assert.ok(calls.includes('recovery.unpin') && !calls.includes('schedule.set')),
  },
  {
    when: 'a service does not answer, and the user rolls back',
    answers: silent,
    asks: { 'failure-1': 'roll-back' },
    then: 'GaveUp',
    message: /everything was undone/,
    successor: 'destroyed',
  },
  {
    when: 'it is aborted while the services start',
    aborted: 'service.grow',
    then: 'Aborted',
    successor: 'destroyed',
  },
]);
