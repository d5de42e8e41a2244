import assert from 'node:assert/strict';
import { MINUTE } from '../../../domain/durations.ts';
import { zoneFacts } from '../../domain/zone-fixtures.ts';
import { DEFAULT_REPLY, fails, inSequence } from './cloud.ts';
import { decisionTable, type Case } from './decisions.ts';
import { NO_ANSWER } from './run.ts';
import { WEB_AND_DB, withServices } from './running-services.ts';
import { activeZone } from './zones.ts';

const world = withServices(activeZone(), WEB_AND_DB);
const input = { bucket: zoneFacts().bucket, into: [4] };
const silent = { 'services.answer': fails('NotYet', 'web: / returned HTTP 503') };

decisionTable({ type: 'RecoveryDrill', world, input, isAlone: true }, [
  {
    when: 'a schedule starts it: it asks for no approval, and restores in isolation',
    input: { actor: 'schedule:drill-zone03', limitMs: 600 * MINUTE },
    answers: {
      'objects.plan': ({ scope }) => (scope.isolated ? DEFAULT_REPLY : fails('GateFailed', 'not isolated')),
    },
    then: 'done',
    zone: 'active',
    successor: 'destroyed',
    check: async (run) => {
      assert.deepEqual(await run.asked(), []);
      assert.ok(run.cloud.calls.includes('services.answer'));
    },
  },
  { when: 'the plan is not approved', asks: { approve: NO_ANSWER }, then: 'Declined', changes: [] },
  { when: "the number is the original's", input: { into: [3] }, then: 'Conflict', changes: [] },
  {
    when: 'a service does not answer, and the zone cannot list its volumes',
    answers: { ...silent, 'cluster.made': fails('GateFailed') },
    then: 'GaveUp',
    message: /HTTP 503 \(everything was undone/,
    successor: 'destroyed',
  },
  {
    when: 'a step of a child operation fails: the child does not ask either',
    answers: { 'objects.restore': fails('GateFailed', 'the API server refused') },
    then: 'GateFailed',
    message: /the API server refused/,
    successor: 'destroyed',
  },
  {
    when: 'a service answers, and then restarts',
    answers: {
      'service.instances': inSequence(
        ...[0, 0, 1].map((restarts) => [{ instance: 1, healthy: true, routed: true, restarts }]),
      ),
    },
    then: 'GateFailed',
    message: /@1 did not stay healthy/,
    successor: 'destroyed',
  },
  {
    when: 'its time is up',
    input: { timeoutMs: 4 * MINUTE },
    answers: silent,
    then: 'GaveUp',
    message: /did not finish within 4 min/,
    successor: 'destroyed',
  },
  {
    when: 'the user asked to keep the zone of a failed drill',
    input: { onFailure: 'keep' },
    answers: silent,
    then: 'GaveUp',
    message: /created resources were kept/,
    successor: 'active',
  },
  {
    when: 'the temporary zone cannot be destroyed',
    answers: { 'manifest.summary': fails('CloudRefused', 'access denied') },
    then: 'Leftover',
    message: /run "zonewright zone destroy zone04".*access denied.*zone04 still exists/,
    successor: 'active',
  },
  ...['instance.create machines/worker-0/instance', 'service.grow'].map((during): Case<'RecoveryDrill'> => ({
    when: `it is aborted during ${during}`,
    aborted: during,
    then: 'Aborted',
    successor: 'destroyed',
  })),
]);
