/** Temporal's development server does not migrate its database, so the database stays with the program that wrote it. */
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporal } from '../../toolchain/temporal.ts';

const versionOf = (program: string): string | undefined =>
  spawnSync(program, ['--version'], { encoding: 'utf8' }).stdout?.split('\n')[0];

/** Returns the program of the last start, unless the user or a new release chooses another. Then it copies the database. */
export async function programForDatabase(
  folder: string,
  obtain: () => Promise<string>,
  log: (line: string) => void,
): Promise<string> {
  const file = join(folder, 'temporal.version');
  const [pinned, path, version] = existsSync(file) ? readFileSync(file, 'utf8').split('\n') : [];
  const isChosen = pinned !== temporal.version || Boolean(process.env['ZONEWRIGHT_TEMPORAL']);
  if (path && !isChosen && versionOf(path) === version) return path;
  const program = await obtain();
  const next = versionOf(program);
  const files = ['temporal.db', 'temporal.db-wal'].filter((name) => existsSync(join(folder, name)));
  if (next !== version && files.length > 0) {
    const copy = join(folder, `before-${new Date().toISOString().replaceAll(':', '')}`);
    for (const name of files) cpSync(join(folder, name), join(copy, name));
    log(`copied Temporal's database to "${copy}", before "${next}" opens it`);
  }
  writeFileSync(file, `${temporal.version}\n${program}\n${next}\n`);
  return program;
}
