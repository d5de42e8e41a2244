/**
 * Preloaded with `node --import` into a test file. Before a Temporal test server stops, it saves the history
 * of every workflow that a test started there, with its children and later runs, in the folder `ZONEWRIGHT_HISTORIES`.
 */
import { WorkflowClient } from '@temporalio/client';
import protos from '@temporalio/proto';
import { TestWorkflowEnvironment } from '@temporalio/testing';
import { AsyncLocalStorage } from 'node:async_hooks';
import { writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';

const { History } = protos.temporal.api.history.v1;

interface Started {
  readonly client: WorkflowClient;
  readonly title: string;
  readonly workflowId: string;
  readonly runId: string;
}

const titles = new AsyncLocalStorage<string>();
const started = new Set<Started>();

function noteTitlesOfTests(): void {
  // The first `import` of the module fixes its exports.
  const nodeTest = createRequire(import.meta.url)('node:test') as typeof import('node:test');
  const { test } = nodeTest;
  const titled = (title: string, ...rest: unknown[]): unknown => {
    const body = rest.pop() as (context: unknown) => unknown;
    return Reflect.apply(test, undefined, [title, ...rest, (t: unknown) => titles.run(title, body, t)]);
  };
  Object.assign(nodeTest, { test: Object.assign(titled, test) });
}

function noteStartsOfWorkflows(): void {
  // oxlint-disable-next-line typescript/unbound-method -- it is called with its `this`
  const { start } = WorkflowClient.prototype;
  WorkflowClient.prototype.start = async function (this: WorkflowClient, ...args) {
    const handle = await start.apply(this, args);
    const { workflowId, firstExecutionRunId: runId } = handle;
    started.add({ client: this, title: titles.getStore() ?? 'outside a test', workflowId, runId });
    return handle;
  };
}

async function save(run: Started): Promise<void> {
  const { client, title, workflowId, runId } = run;
  const history = History.fromObject(await client.getHandle(workflowId, runId).fetchHistory());
  const { events } = History.toObject(history, { longs: String, enums: String, bytes: String });
  const file = join(process.env['ZONEWRIGHT_HISTORIES']!, `${runId}.json.gz`);
  writeFileSync(file, gzipSync(JSON.stringify({ title, workflowId, events })));
  for (const event of history.events) {
    const child = event.childWorkflowExecutionStartedEventAttributes?.workflowExecution;
    const next = event.workflowExecutionContinuedAsNewEventAttributes?.newExecutionRunId;
    if (child) await save({ ...run, workflowId: child.workflowId!, runId: child.runId! });
    if (next) await save({ ...run, runId: next });
  }
}

function saveBeforeTeardown(): void {
  // oxlint-disable-next-line typescript/unbound-method -- it is called with its `this`
  const { teardown } = TestWorkflowEnvironment.prototype;
  TestWorkflowEnvironment.prototype.teardown = async function (this: TestWorkflowEnvironment) {
    try {
      for (const run of started)
        if (run.client.connection === this.connection && started.delete(run)) await save(run);
    } finally {
      await teardown.call(this);
    }
  };
}

noteTitlesOfTests();
noteStartsOfWorkflows();
saveBeforeTeardown();
