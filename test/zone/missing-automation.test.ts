import assert from 'node:assert/strict';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { good, json } from '../system/cli.ts';
import { sharedZone, ZONE, ZONE_FILE } from './shared-zone.ts';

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
