/** The database of the sandbox's Temporal: lost, copied, brought back. */
import { copyFileSync, existsSync, globSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { terminateProcesses } from '../../sandbox/processes.ts';
import { sandboxHome } from '../../sandbox/state.ts';
import { good, sandbox } from './person.ts';

const database = () => join(sandboxHome(), 'temporal.db');
/** With what is not yet written into the file itself. */
const copyTo = (from: string, to: string) => {
  for (const part of ['', '-wal', '-shm'])
    if (existsSync(`${from}${part}`)) copyFileSync(`${from}${part}`, `${to}${part}`);
};
const remove = () => {
  for (const file of globSync(`${database()}*`)) rmSync(file);
};

/** Ends Temporal and these other processes, does something to its database, and starts them again beside the rest. */
async function whileDown(change: () => void, ...others: string[]): Promise<void> {
  await terminateProcesses(
    sandbox().processes.filter(({ name }) => ['temporal', ...others].includes(name)),
    5_000,
  );
  change();
  await good('sandbox', 'up');
}

/** Another Temporal answers afterwards, which knows nothing. */
export const loseTemporal = (): Promise<void> => whileDown(remove);

/** @returns what brings the database back as it is now; no worker lives through that, as it would remember what came later */
export async function copyTemporal(): Promise<() => Promise<void>> {
  const copy = join(mkdtempSync(join(tmpdir(), 'zonewright-temporal-')), 'copy.db');
  await whileDown(() => copyTo(database(), copy));
  return () =>
    whileDown(() => {
      remove();
      copyTo(copy, database());
    }, 'workers');
}
