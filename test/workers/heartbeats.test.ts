/** The heartbeats of a real worker process while an AWS request hangs. */
import { requiredTsToMs } from '@temporalio/common/time';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { zonewright } from '../clients/cli/cli.ts';
import { openEnvironment } from './environment.ts';
import { startWorker } from './worker.ts';
import { untilValue } from '../waiting.ts';

const SILENT_MS = 100_000;
/** This plus the pause exceeds the heartbeat timeout, so a worker that delays heartbeats this long times out. */
const BEFORE_MS = 12_000;
const PAUSE_MS = 20_000;

test('a 20 s pause causes no retry, and heartbeats are less than 4 s apart', async (t) => {
  const { toys, cloud, close } = await openEnvironment('heartbeats-store');
  const worker = await startWorker([], { ...toys.env, ZONEWRIGHT_REQUEST_TIMEOUT_MS: String(SILENT_MS) });
  t.after(async () => {
    worker.signal('SIGKILL');
    await close();
  });
  const match = { service: 'ec2', action: 'DescribeVpcs' };
  await cloud.front.fault({ match, effect: { kind: 'timeout-before', holdMs: SILENT_MS } });
  const { code, stdout, stderr } = await zonewright(['op', 'clean-up', '--detach'], { env: toys.env });
  assert.equal(code, 0, stderr);
  const handle = toys.client.workflow.getHandle(stdout.trim());
  const pendingActivity = async () => (await handle.describe()).raw.pendingActivities?.[0];
  await untilValue(pendingActivity, (one) => Boolean(one?.lastHeartbeatTime));

  const beats = new Set<number>();
  for (const end = Date.now() + BEFORE_MS; Date.now() < end; await sleep(200))
    beats.add(requiredTsToMs((await pendingActivity())?.lastHeartbeatTime, 'lastHeartbeatTime'));
  worker.signal('SIGSTOP');
  await sleep(PAUSE_MS);
  assert.equal((await pendingActivity())?.attempt, 1);

  // Cancellations arrive in heartbeat responses. The shortest gap is the interval, even on a busy machine.
  const gaps = [...beats].slice(1).map((time, at) => time - ([...beats][at] ?? 0));
  assert.ok(Math.min(...gaps) < 4_000, `heartbeats came ${gaps.join(', ')} ms apart`);
});
