/** Deletes, copies and restores the database of the sandbox's Temporal server. */
import { copyFileSync, existsSync, globSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { backup, DatabaseSync } from 'node:sqlite';
import { terminateProcesses } from '../../sandbox/processes.ts';
import { sandboxHome } from '../../sandbox/state.ts';
import { good, run, sandbox, until } from './cli.ts';

const database = () => join(sandboxHome(), 'temporal.db');
/** Copies a SQLite database with its write-ahead log. */
const copyTo = (from: string, to: string) => {
  for (const part of ['', '-wal', '-shm'])
    if (existsSync(`${from}${part}`)) copyFileSync(`${from}${part}`, `${to}${part}`);
};
const remove = () => {
  for (const file of globSync(`${database()}*`)) rmSync(file);
};

/** Stops Temporal and the `others` processes, runs `change`, and restarts them. */
async function whileDown(change: () => void, ...others: string[]): Promise<void> {
  await terminateProcesses(
    sandbox().processes.filter(({ name }) => ['temporal', ...others].includes(name)),
    5_000,
  );
  change();
  await good('sandbox', 'up');
}

/** Restarts Temporal with an empty database, and waits for the workers, which take up to ten seconds to register again. */
export async function loseTemporal(): Promise<void> {
  await whileDown(remove);
  await until('the workers to make their version the current one', 60, async () => {
    const { stdout } = await run('workers', 'versions', '--json');
    return stdout.includes('"state": "current"');
  });
}

/** @returns a function that restores the copy. It also restarts the workers, whose caches would hold later state. */
export async function copyTemporal(): Promise<() => Promise<void>> {
  const copy = join(mkdtempSync(join(tmpdir(), 'zonewright-temporal-')), 'copy.db');
  await whileDown(() => copyTo(database(), copy));
  return () => restore(copy);
}

/** Like `copyTemporal`, while Temporal runs, as the installed control plane does it. */
export async function copyRunningTemporal(): Promise<() => Promise<void>> {
  const copy = join(mkdtempSync(join(tmpdir(), 'zonewright-temporal-')), 'copy.db');
  using source = new DatabaseSync(database(), { readOnly: true });
  await backup(source, copy, { rate: 2 ** 31 - 1 });
  return () => restore(copy);
}

const restore = (copy: string): Promise<void> =>
  whileDown(() => {
    remove();
    copyTo(copy, database());
  }, 'workers');
