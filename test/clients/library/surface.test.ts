/** The names that the package exports are a promise. Add to these lists; never remove from them. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import * as library from '../../../clients/library/index.ts';
import * as workflow from '../../../clients/library/workflow.ts';
import { createTestUser, useTemporal } from '../cli/cli.ts';

test('the library exports exactly these values and types', () => {
  assert.deepEqual(Object.keys(library), ['ZonewrightClientError', 'connect', 'loadPayloadCodec']);
  const source = readFileSync(join(import.meta.dirname, '../../../clients/library/api.ts'), 'utf8');
  const exported = /^export (?:type \{([^}]+)\}|(?:declare )?\w+ (\w+))/gm;
  assert.deepEqual(
    [...source.matchAll(exported)]
      .flatMap(([, list = '', name]) => name ?? list.trim().split(', '))
      .toSorted(),
    [
      'AnswerOptions',
      'ConnectOptions',
      'ControlOptions',
      'FollowOptions',
      'ListFilter',
      'ListedOperation',
      'Operation',
      'OperationInputs',
      'OperationResults',
      'OperationType',
      'Outcome',
      'Payload',
      'PayloadCodec',
      'Plan',
      'Question',
      'ServicesFile',
      'StartOptions',
      'Status',
      'Step',
      'ZoneFile',
      'Zonewright',
      'ZonewrightClientError',
      'connect',
      'loadPayloadCodec',
    ],
  );
});

test('zonewright/workflow exports exactly these values, and its signals have their documented names', () => {
  const described = Object.entries(workflow).map(([key, value]) =>
    typeof value === 'object' ? `${key}: ${value.name}` : key,
  );
  assert.deepEqual(described, [
    'TASK_QUEUE',
    'abortSignal: abort',
    'answerApproval',
    'approvalRequestSignal: zonewrightApprovalRequest',
    'decideSignal: decide',
    'executeOperation',
    'pauseSignal: pause',
    'resumeSignal: resume',
    'startOperation',
  ]);
});

test('connect() rejects with the documented error for a bad option, context or Temporal address', async (t) => {
  const { env } = createTestUser(t);
  useTemporal(env, '127.0.0.1:1');
  Object.assign(process.env, env);
  for (const [options, message] of [
    [{ contxt: 'prod' }, /contxt: "prod" — expected no such key; did you mean "context"\?/],
    [{ context: 'nowhere' }, /Cannot use context "nowhere": no such context/],
    [{}, /Cannot reach Temporal at "127.0.0.1:1"/],
  ] as const) {
    const connecting = library.connect(options as library.ConnectOptions);
    await assert.rejects(connecting, library.ZonewrightClientError);
    await assert.rejects(connecting, { type: 'usage', exitCode: 2, message });
  }
});

test('connect() names the supported versions of Node on an older one', async (t) => {
  const { node } = process.versions;
  Object.defineProperty(process.versions, 'node', { value: '25.9.0' });
  t.after(() => Object.defineProperty(process.versions, 'node', { value: node }));
  await assert.rejects(library.connect(), {
    type: 'usage',
    message: /Node 25\.9\.0/,
    expectation: /Node 26/,
  });
});
