/** `temporal setup` and the namespace check of `doctor`, on Temporal's development server. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, test, type TestContext } from 'node:test';
import { Metadata, status } from '@grpc/grpc-js';
import { Client, Connection } from '@temporalio/client';
import { msToTs } from '@temporalio/common/time';
import type { TestWorkflowEnvironment } from '@temporalio/testing';
import { setUpTemporalNamespace, temporalNamespaceIssues } from '../../../clients/setup/temporal.ts';
import { SEARCH_ATTRIBUTES } from '../../../domain/operations/search-attributes.ts';
import { createTestUser, useTemporal } from './cli.ts';
import { runWithEnv, type InProcessResult } from './in-process.ts';
import { startTemporal } from '../../temporal-server.ts';

const NAMES = Object.values(SEARCH_ATTRIBUTES);
const TEXT = 1;
let server: TestWorkflowEnvironment;

before(async () => {
  server = await startTemporal();
});
after(() => server.teardown());

function run(t: TestContext, namespace: string, ...args: string[]): Promise<InProcessResult> {
  const { env, folder } = createTestUser(t);
  useTemporal(env, server.address, namespace);
  // Without AWS credentials, doctor checks only Temporal.
  const none = join(folder, 'none');
  return runWithEnv({ ...env, AWS_CONFIG_FILE: none, AWS_SHARED_CREDENTIALS_FILE: none }, ...args);
}

async function doctorFindings(t: TestContext, namespace: string): Promise<string[]> {
  const { document, stderr } = await run(t, namespace, 'doctor');
  assert.ok(document?.format === 'diagnosis/1', stderr);
  assert.ok(document.checks.some(({ check }) => check === 'temporal namespace'));
  return document.shortfalls
    .filter(({ check }) => check === 'temporal namespace')
    .map(({ path, value }) => `${path}: ${String(value)}`);
}

/** A client whose administrative calls are denied, as on Temporal Cloud. */
async function restrictedClient(t: TestContext, namespace: string): Promise<Client> {
  const connection = await Connection.connect({ address: server.address });
  t.after(() => connection.close());
  const denied = {
    code: status.PERMISSION_DENIED,
    details: 'Request unauthorized.',
    metadata: new Metadata(),
  };
  const deny = (): Promise<never> => Promise.reject(Object.assign(new Error(denied.details), denied));
  t.mock.method(connection.workflowService, 'registerNamespace', deny);
  t.mock.method(connection.operatorService, 'listSearchAttributes', deny);
  t.mock.method(connection.operatorService, 'addSearchAttributes', deny);
  return new Client({ connection, namespace });
}

test('setup registers what doctor reports as missing, and a second run changes nothing', async (t) => {
  assert.deepEqual(await doctorFindings(t, 'prod'), ['temporal.namespace: prod']);
  const first = await run(t, 'prod', 'temporal', 'setup', '--retention', '3d');
  const result = { format: 'temporal-setup/1', namespace: 'prod' };
  assert.deepEqual(
    first.document,
    { ...result, registered: true, addedSearchAttributes: NAMES },
    first.stderr,
  );
  assert.deepEqual(await doctorFindings(t, 'prod'), []);
  const second = await run(t, 'prod', 'temporal', 'setup', '--retention', '9d');
  assert.deepEqual(second.document, { ...result, registered: false, addedSearchAttributes: [] });
  assert.match(second.stdout, /its retention was not changed/);
  const { config } = await server.connection.workflowService.describeNamespace({ namespace: 'prod' });
  assert.equal(Number(config?.workflowExecutionRetentionTtl?.seconds), 3 * 86_400);
});

test('concurrent setups of one namespace all succeed', async () => {
  const client = new Client({ connection: server.connection, namespace: 'shared' });
  const setups = await Promise.all([1, 2, 3].map(() => setUpTemporalNamespace(client)));
  assert.equal(setups.filter(({ registered }) => registered).length, 1);
  assert.deepEqual(await temporalNamespaceIssues(client, assert.fail), []);
});

test('an attribute of another type fails doctor, and setup refuses to continue', async (t) => {
  await server.connection.operatorService.addSearchAttributes({
    namespace: 'default',
    searchAttributes: { ZonewrightState: TEXT },
  });
  const { code, stderr } = await run(t, 'default', 'temporal', 'setup');
  assert.equal(code, 3);
  assert.match(stderr, /"ZonewrightState" has type Text\n.*search-attribute remove/);
  assert.deepEqual(await doctorFindings(t, 'default'), [
    'search attribute ZonewrightZone: missing',
    'search attribute ZonewrightOperation: missing',
    'search attribute ZonewrightActor: missing',
    'search attribute ZonewrightState: Text',
  ]);
});

test('a retention that Temporal rejects is a usage error', async (t) => {
  const { code, stderr } = await run(t, 'brief', 'temporal', 'setup', '--retention', '1m');
  assert.equal(code, 2);
  assert.match(stderr, /Cannot set up Temporal namespace "brief": .*retention/i);
});

test('without administrative access, setup says what to do on Temporal Cloud', async (t) => {
  await server.connection.workflowService.registerNamespace({
    namespace: 'cloud',
    workflowExecutionRetentionPeriod: msToTs('1 day'),
  });
  const advice = { exitCode: 3, expectation: /Temporal Cloud.*tcld .* ZonewrightZone=Keyword/ };
  await assert.rejects(setUpTemporalNamespace(await restrictedClient(t, 'absent')), advice);
  const client = await restrictedClient(t, 'cloud');
  await assert.rejects(setUpTemporalNamespace(client), advice);
  const skipped: string[] = [];
  assert.equal(
    (await temporalNamespaceIssues(client, (reason) => skipped.push(reason))).length,
    NAMES.length,
  );
  assert.match(skipped.join(), /types of search attributes/);

  await setUpTemporalNamespace(new Client({ connection: server.connection, namespace: 'cloud' }));
  assert.deepEqual((await setUpTemporalNamespace(client)).addedSearchAttributes, []);
});
