/** The watches and the queries of a zone work under a border of the previous release. The decision tables check the operations. */
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { mayCallOnBorder } from '../workflows/decisions/previous-border.ts';
import { borderActivityLines, ROOT } from './surface.ts';

const WATCHES_AND_QUERIES = 'workflows/zone/{*-watch,watch-*,spot-*,open-repairs,inspect}.ts';

test('the watches and the queries call only activities that a border of the previous release has', async () => {
  const files = globSync(WATCHES_AND_QUERIES, { cwd: ROOT });
  const source = files.map((file) => readFileSync(join(ROOT, file), 'utf8')).join('\n');
  const called = (await borderActivityLines(ROOT)).filter((name) => source.includes(`'${name}'`));
  assert.ok(called.includes('cluster.watch') && called.includes('demand.watch'));
  assert.deepEqual(
    called.filter((name) => !mayCallOnBorder('ZoneWatch', name)),
    [],
  );
});
