import assert from 'node:assert/strict';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { good, json } from '../system/cli.ts';
import { sharedZone, ZONE, ZONE_FILE } from './shared-zone.ts';
import { loadContext } from '../../connections/contexts.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { zoneWatchWorkflowId } from '../../domain/zone/automation/watch.ts';
import { inside } from '../system/machines.ts';
import { eventually } from '../waiting.ts';

test('a lost schedule and watch are reported, and an update brings them back', async (t) => {
  await sharedZone();
  // The recipe's path is relative to the file.
  const file = ZONE_FILE.replace('.yaml', '-automated.yaml');
  writeFileSync(file, `${readFileSync(ZONE_FILE, 'utf8')}\nbackups: { every: 24h }\nselfReplace: {}\n`);
  t.after(() => rmSync(file));
  t.after(() => good('zone', 'update', ZONE_FILE, '--yes'));
  await good('zone', 'update', file, '--yes');
  await good('schedule', 'rm', `backup-${ZONE}`, '--yes');
  await good('zone', 'watch', ZONE, '--end');
  for (const command of ['health', 'drift'])
    assert.match(
      (await good('zone', command, ZONE)).stdout,
      /has no backup schedule, although.*\n.*has no watch, although/,
    );
  await good('zone', 'update', file, '--yes');
  assert.doesNotMatch((await json('zone', 'health', ZONE)).warnings.join(), /has no (backup schedule|watch)/);
  assert.match((await good('zone', 'update', file, '--plan')).stdout, /needs no changes/);
});

test('a destruction that is aborted before its first deletion leaves the zone watched', async (t) => {
  const border = (await sharedZone()).get('border-0');
  const client = await connectTemporal(loadContext('sandbox'));
  t.after(() => client.connection.close());
  const watchStatus = async () =>
    (await client.workflow.getHandle(zoneWatchWorkflowId(ZONE)).describe()).status.name;
  await good('zone', 'watch', ZONE);
  t.after(() => good('zone', 'watch', ZONE, '--end'));

  // The destruction waits 20 s for the border before it deletes anything, which leaves time to pause it.
  await inside(border, 'systemctl', 'stop', 'zonewright-zone-worker');
  const { operation } = await json('zone', 'destroy', ZONE, '--yes', '--detach');
  const destruction = client.workflow.getHandle(operation);
  await eventually(async () =>
    assert.match(JSON.stringify(await destruction.fetchHistory()), /cluster\.made/),
  );
  await good('op', 'pause', operation);
  await inside(border, 'systemctl', 'start', 'zonewright-zone-worker');
  await eventually(async () => assert.equal(await watchStatus(), 'COMPLETED'), 120);

  await good('op', 'abort', operation, '--yes');
  await assert.rejects(destruction.result());
  assert.equal(await watchStatus(), 'RUNNING');
});
