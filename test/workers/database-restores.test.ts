/** A real worker process marks Temporal's database when it stops, and checks that mark before it polls. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RESTORE_MARKER_SCHEDULE } from '../../domain/operations/restore-marker.ts';
import { zonewright } from '../clients/cli/cli.ts';
import { untilValue } from '../waiting.ts';
import { openEnvironment } from './environment.ts';
import { startWorker } from './worker.ts';

test('a worker tells an open operation about a database with an older mark, and no button of the UI fakes that', async (t) => {
  const { toys, close } = await openEnvironment('restores-store');
  const workers = [await startWorker(['--host', 'workflows,keeper'], toys.env)];
  t.after(async () => {
    for (const worker of workers) worker.signal('SIGKILL');
    await close();
  });
  // Without an "aws" worker, the operation stays open.
  await toys.client.workflow.start('CleanUp', {
    workflowId: 'open',
    taskQueue: 'zonewright',
    args: [{ actor: 'alice', environment: 'test' }],
  });
  await untilValue(
    () => toys.client.workflow.count("ZonewrightOperation IS NOT NULL AND ExecutionStatus = 'Running'"),
    ({ count }) => count > 0,
  );
  assert.equal(await workers[0].stop(), 0);
  assert.doesNotMatch(workers[0].log(), /restored/);
  assert.doesNotMatch((await zonewright(['schedule', 'list'], { env: toys.env })).stdout, /marker/);

  const marker = toys.client.schedule.getHandle(RESTORE_MARKER_SCHEDULE);
  for (const press of [
    () => marker.unpause('why is it paused? 0'),
    () => marker.trigger(),
    () => marker.delete(),
  ]) {
    await press();
    workers.push(await startWorker(['--host', 'keeper'], toys.env));
    assert.equal(await workers.at(-1).stop(), 0);
    assert.doesNotMatch(workers.at(-1).log(), /restored/, String(press));
  }

  // A restored database has an earlier count.
  const action = { type: 'startWorkflow', workflowType: 'None', taskQueue: 'none', workflowId: 'count-1' };
  await marker.update(() => ({ spec: {}, action, state: { paused: true } }));
  workers.push(await startWorker(['--host', 'keeper'], toys.env));
  assert.match(workers.at(-1).log(), /comes from a restored backup[^]*worker ready/);
});
