import assert from 'node:assert/strict';
import { MINUTE } from '../../../domain/durations.ts';
import { zoneFacts } from '../../domain/zone-fixtures.ts';
import { annotated, deployment, object, read } from '../../services/manifest-fixtures.ts';
import { DEFAULT_REPLY, fails, inSequence } from './cloud.ts';
import { decisionTable, type Case } from './decisions.ts';
import { NO_ANSWER } from './run.ts';
import { WEB_AND_DB, withServices } from './running-services.ts';
import { activeZone } from './zones.ts';

const world = withServices(activeZone(), WEB_AND_DB);
const input = { bucket: zoneFacts().bucket, into: [4] };
const silent = { 'services.answer': fails('NotYet', 'web: / returned HTTP 503') };

const withAws = withServices(activeZone(), WEB_AND_DB);
const role = annotated(object('ServiceAccount', 'upload'), { 'eks.amazonaws.com/role-arn': 'arn' });
for (const [service, spec] of Object.entries(await read([deployment('upload'), deployment('thumbs'), role])))
  withAws.services = { ...withAws.services, [service]: { ...withAws.services['web'], spec } };
const unready = fails('NotYet', 'waiting for Deployment upload: 0 of 2 pods are available');
const reportOf = async (run) =>
  Object.fromEntries(
    (await run.handle.result()).withoutAws.map(({ service, problem }) => [service, problem]),
  );

decisionTable({ type: 'RecoveryDrill', world: withAws, input, isAlone: true }, [
  {
    when: 'one of two services does not start without its AWS role, until after the timeout',
    input: { timeoutMs: 2 * MINUTE },
    answers: { 'objects.ready': ({ objects }) => (objects[0].name === 'upload' ? unready : DEFAULT_REPLY) },
    then: 'done',
    successor: 'destroyed',
    check: async (run) => {
      const { upload, ...others } = await reportOf(run);
      assert.match(upload, /0 of 2 pods are available/);
      assert.deepEqual(others, { thumbs: undefined });
    },
  },
  {
    when: 'services without their AWS role are ready at first, and then exit',
    answers: { 'objects.ready': inSequence(DEFAULT_REPLY, DEFAULT_REPLY, unready) },
    then: 'done',
    successor: 'destroyed',
    check: async (run) => assert.match((await reportOf(run)).upload, /to be ready again/),
  },
  {
    when: 'it is aborted while it waits for them',
    aborted: 'objects.ready',
    then: 'Aborted',
    successor: 'destroyed',
  },
]);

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
