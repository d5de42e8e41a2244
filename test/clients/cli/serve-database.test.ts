/** Which program opens the database of the embedded Temporal. Every program here runs the real Temporal CLI. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { after, test, type TestContext } from 'node:test';
import { programForDatabase } from '../../../clients/serve/temporal-program.ts';
import { obtainToolByName } from '../../../toolchain/index.ts';
import { temporal } from '../../../toolchain/temporal.ts';
import { silenceSdkLogs } from '../../workflows/sdk-logs.ts';
import { startTemporal } from '../../temporal-server.ts';

silenceSdkLogs();
const real = await obtainToolByName('temporal');
delete process.env['ZONEWRIGHT_TEMPORAL'];
const root = mkdtempSync(join(tmpdir(), 'zonewright-database-'));
after(() => rmSync(root, { recursive: true }));
const template = join(root, 'template.db');
await (await startTemporal({ dbFilename: template })).teardown();

/** A data folder, and a program on PATH that reports the given version. */
function setUp() {
  const folder = mkdtempSync(join(root, 'data-'));
  const onPath = `${folder}-temporal`;
  const database = join(folder, 'temporal.db');
  const log: string[] = [];
  return {
    folder,
    onPath,
    database,
    log,
    install: (version: string, path = onPath) =>
      writeFileSync(path, `#!/bin/sh\n[ "$1" = --version ] && exec echo ${version}\nexec '${real}' "$@"\n`, {
        mode: 0o755,
      }),
    createDatabase: (change = '') => {
      cpSync(template, database);
      const opened = new DatabaseSync(database, { enableDoubleQuotedStringLiterals: true });
      opened.exec(change);
      opened.close();
    },
    /** Returns the version of the program that `serve` would run. */
    start: async (obtain: Parameters<typeof programForDatabase>[1] = async () => onPath) => {
      const program = await programForDatabase(folder, obtain, (line) => log.push(line));
      return execFileSync(program, ['--version'], { encoding: 'utf8' }).trim();
    },
    copies: () => globSync(join(folder, 'before-*/temporal.db')).length,
  };
}
function choose(t: TestContext, path: string): void {
  process.env['ZONEWRIGHT_TEMPORAL'] = path;
  t.after(() => delete process.env['ZONEWRIGHT_TEMPORAL']);
}
const offline = () => Promise.reject(new Error('no network'));
const AS_OLDER = 'DROP TABLE timer_tasks';

test('the database keeps its program when that is upgraded in place or deleted, and when the folder moves', async () => {
  const { folder, onPath, install, createDatabase, start, copies } = setUp();
  install('first');
  assert.equal(await start(), 'first');
  createDatabase(AS_OLDER);
  install('second');
  assert.equal(await start(), 'first');
  rmSync(onPath);
  assert.deepEqual([await start(offline), copies()], ['first', 0]);
  const moved = setUp();
  cpSync(folder, moved.folder, { recursive: true });
  rmSync(folder, { recursive: true });
  assert.equal(await moved.start(offline), 'first');
});

test('a chosen program with the same schema takes over, after the database is copied', async (t) => {
  const { onPath, install, createDatabase, start, copies } = setUp();
  install('first');
  await start();
  createDatabase();
  install('second');
  choose(t, onPath);
  assert.deepEqual([await start(), await start(), copies()], ['second', 'second', 1]);
});

test("a new release's program with another schema is passed over, with a warning", async () => {
  const { folder, install, createDatabase, start, log } = setUp();
  install('first');
  await start();
  createDatabase('ALTER TABLE timer_tasks DROP COLUMN data_encoding');
  const record = join(folder, 'temporal.version');
  writeFileSync(record, readFileSync(record, 'utf8').replace(temporal.version, '1.0.0'));
  install('second');
  assert.equal(await start(), 'first');
  assert.match(
    log.join(),
    /warning: using "first".*\(second\) needs columns .*: timer_tasks\.data_encoding$/,
  );
});

test('a folder of 0.3.0, which names no program, opens with one that has its schema', async () => {
  const { onPath, install, createDatabase, start, copies } = setUp();
  createDatabase();
  writeFileSync(onPath, '#!/bin/sh\n[ "$1" = --version ] && echo broken\n', { mode: 0o755 });
  install('pinned', `${onPath}-pinned`);
  const obtain = async ({ pinned }: { pinned: boolean }) => (pinned ? `${onPath}-pinned` : onPath);
  assert.deepEqual([await start(obtain), copies()], ['pinned', 1]);
});

for (const [what, change, problem] of [
  ['newer', AS_OLDER, /needs columns that the database lacks: timer_tasks\./],
  ['older', 'CREATE TABLE later (id INT)', /does not know columns that the database has: later\.id/],
] as const)
  test(`a folder of 0.4.0 is refused and unchanged if its program was replaced by one that is ${what}`, async () => {
    const { folder, onPath, database, install, createDatabase, start } = setUp();
    createDatabase(change);
    const record = `${temporal.version}\n${onPath}\nfirst\n`;
    writeFileSync(join(folder, 'temporal.version'), record);
    install('second');
    const before = readFileSync(database);
    await assert.rejects(start(), problem);
    assert.ok(readFileSync(database).equals(before));
    assert.equal(readFileSync(join(folder, 'temporal.version'), 'utf8'), record);
    assert.ok(!existsSync(join(folder, 'bin/temporal')));
  });

test('a damaged database is named', async () => {
  const { database, install, start } = setUp();
  writeFileSync(database, 'no database, but long enough to have a header');
  install('first');
  await assert.rejects(start(), /Cannot read Temporal's database/);
});
