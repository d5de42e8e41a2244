/** What zonewright needs from a production Temporal cluster, without a sandbox. */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, suite, test, type TestContext } from 'node:test';
import type { Client } from '@temporalio/client';
import { listOperations, type OperationFilter } from '../../planning/runs/operations.ts';
import { temporalNamespaceIssues } from '../../clients/setup/temporal.ts';
import { deleteQueryWorkflow, startQueryWorkflow } from '../../planning/zones/inspect.ts';
import type { ContextFile } from '../../domain/context.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import { OUTCOMES } from '../../domain/operations/states.ts';
import { createTestUser } from '../clients/cli/cli.ts';
import { runWithEnv, type InProcessResult } from '../clients/cli/in-process.ts';
import { skipWithout } from '../optional-tools.ts';
import { CLUSTER_TOOLS, TemporalCluster } from './temporal-cluster.ts';
import { until } from '../waiting.ts';

const NAMESPACE = 'prod';

function runSetup(t: TestContext, temporal: ContextFile['temporal']): Promise<InProcessResult> {
  const { env, folder } = createTestUser(t);
  const contexts = join(folder, 'config/contexts');
  const context = {
    temporal,
    aws: { region: 'eu-central-1' },
    store: { bucket: 'none' },
    environment: { name: 'none', domain: 'none.example.com' },
  };
  mkdirSync(contexts, { recursive: true });
  writeFileSync(join(contexts, 'test.yaml'), JSON.stringify(context));
  return runWithEnv({ ...env, ZONEWRIGHT_CONTEXT: 'test' }, 'temporal', 'setup');
}

suite('a Temporal cluster', { timeout: 600_000, skip: await skipWithout(...CLUSTER_TOOLS) }, () => {
  let cluster: TemporalCluster;
  let client: Client;
  before(async () => {
    cluster = await TemporalCluster.start();
    client = cluster.client(NAMESPACE);
  });
  after(() => cluster.stop());

  const countIs = (query: string, expected: number): Promise<true> =>
    until(
      `${expected} of ${query}`,
      90,
      async () => (await client.workflow.count(query)).count === expected || undefined,
    );
  const start = (workflowId: string, zone: string) =>
    client.workflow.start('Unserved', {
      workflowId,
      taskQueue: 'none',
      searchAttributes: { [SEARCH_ATTRIBUTES.zone]: [zone] },
    });

  test('is set up through the load balancer, with a client certificate', async (t) => {
    const [issue] = await temporalNamespaceIssues(client, assert.fail);
    assert.equal(issue?.path, 'temporal.namespace');
    const { document, stderr } = await runSetup(t, cluster.contextSettings(NAMESPACE));
    assert.ok(document?.format === 'temporal-setup/1', stderr);
    assert.deepEqual(document.addedSearchAttributes, Object.values(SEARCH_ATTRIBUTES));
    assert.deepEqual(await temporalNamespaceIssues(client, assert.fail), []);
    await cluster.setUpNamespace(NAMESPACE);
  });

  test('lists a query workflow only on request, and deletes it', async () => {
    await start('listed', 'zone01');
    const { workflowId } = await startQueryWorkflow(client, 'Unserved', { zone: 'zone01' }, 300_000);
    const hidden = "TemporalNamespaceDivision = 'zonewright-query'";
    await countIs(hidden, 1);
    await countIs("WorkflowType = 'Unserved'", 1);
    await deleteQueryWorkflow(client, workflowId);
    await countIs(hidden, 0);
  });

  test('lists operations by every filter, with more requests at once than the default limit of 10 a second', async () => {
    const actor = "CORP\\o'brien";
    await client.workflow.start('NodeJoin', {
      workflowId: 'join',
      taskQueue: 'none',
      searchAttributes: { [SEARCH_ATTRIBUTES.actor]: [actor], [SEARCH_ATTRIBUTES.state]: ['waiting'] },
    });
    await countIs("WorkflowType = 'NodeJoin'", 1);
    const now = new Date();
    const matching = [
      {},
      { actor },
      { type: 'NodeJoin' },
      { state: 'waiting' },
      { since: now, until: now },
    ] as const;
    const others = [{ zone: 'zone01' }, { actor: 'CORP\\ada' }, ...OUTCOMES.map((outcome) => ({ outcome }))];
    const assertLists = async (filter: Partial<OperationFilter>, ids: string[]): Promise<void> => {
      const found = await listOperations(client, { ...filter, limit: 10 });
      assert.deepEqual(
        found.map(({ id }) => id),
        ids,
        JSON.stringify(filter),
      );
    };
    await Promise.all(
      [1, 2, 3].flatMap(() => [
        ...matching.map((filter) => assertLists(filter, ['join'])),
        ...others.map((filter) => assertLists(filter, [])),
      ]),
    );
  });

  test('starts a scheduled workflow', async () => {
    const schedule = await client.schedule.create({
      scheduleId: 'hourly',
      spec: { intervals: [{ every: '1 hour' }] },
      action: { type: 'startWorkflow', workflowType: 'Scheduled', taskQueue: 'none' },
    });
    await schedule.trigger();
    await countIs("WorkflowType = 'Scheduled'", 1);
  });

  test('keeps its workflows when a node is killed and PostgreSQL restarts', async () => {
    // Enough workflows that both nodes own some of their shards.
    const handles = await Promise.all(
      Array.from({ length: 16 }, (_, index) => start(`open-${index}`, 'zone02')),
    );
    await cluster.killNode(0);
    await cluster.restartDatabase();
    for (const handle of handles) await until(`${handle.workflowId} to end`, 120, () => handle.terminate());
    await countIs(`${SEARCH_ATTRIBUTES.zone} = 'zone02' AND ExecutionStatus = 'Terminated'`, handles.length);
    await cluster.startNode(0);
    const rejoined = cluster.client(NAMESPACE, cluster.nodeAddress(0));
    const { status } = await until('node 0 to answer', 60, () =>
      rejoined.workflow.getHandle('listed').describe(),
    );
    assert.equal(status.name, 'RUNNING');
  });
});
