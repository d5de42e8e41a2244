/**
 * Chooses the program that runs the embedded Temporal. Temporal's development server neither migrates nor checks its
 * database, so the data folder keeps a copy of its program, and another program must first prove to use the same schema.
 */
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, readFileSync, realpathSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { constants, copyFile, link, mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { ClientError } from '../../connections/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { cacheRoot } from '../../toolchain/cache-folder.ts';
import { temporal } from '../../toolchain/temporal.ts';
import { readSchema, schemaDifference, schemaOfProgram } from './temporal-schema.ts';

/** Returns the toolchain's program; with `pinned`, never a program from PATH. */
type Obtain = (options: { readonly pinned: boolean }) => Promise<string>;
type Log = (line: string) => void;

interface Program {
  readonly path: string;
  readonly version: string;
}

const DATABASE = 'temporal.db';
export const KEPT_PROGRAM = 'bin/temporal';
/** Three lines: the version that the toolchain pinned at the last start, and the path and version of the program. */
const RECORD = 'temporal.version';

/** Undefined if the program does not run on this machine. */
export function versionOf(path: string): string | undefined {
  const { status, stdout } = spawnSync(path, ['--version'], { encoding: 'utf8' });
  return status === 0 ? stdout.split('\n')[0] : undefined;
}

/**
 * Returns a program that can read the folder's database: the program of the last start, unless the user or a new release
 * chooses another program with the same schema. The database is copied before another version opens it.
 *
 * @throws {ClientError} if no such program is found; the database is then unchanged
 */
export async function programForDatabase(folder: string, obtain: Obtain, log: Log): Promise<string> {
  const record = join(folder, RECORD);
  const [pinned, lastPath, lastVersion] = existsSync(record) ? readFileSync(record, 'utf8').split('\n') : [];
  const kept = join(folder, KEPT_PROGRAM);
  // Only a program of which the folder has a copy has passed the check.
  const checkedVersion = versionOf(kept) === lastVersion ? lastVersion : undefined;
  const known = [lastPath ?? kept, kept].map((path) => async () => path);
  const obtained = [false, true].map((isPinned) => () => obtain({ pinned: isPinned }));
  const isChosen = pinned !== temporal.version || Boolean(process.env['ZONEWRIGHT_TEMPORAL']);
  const candidates = isChosen ? [...obtained, ...known] : [...known, ...obtained];
  const program = await firstThatReads(folder, candidates, { checkedVersion, lastVersion }, log);
  if (program.version !== lastVersion) copyDatabase(folder, program, log);
  const path = program.version === checkedVersion ? kept : await keepProgram(program, kept, log);
  writeFileSync(record, `${temporal.version}\n${path}\n${program.version}\n`);
  return path;
}

async function firstThatReads(
  folder: string,
  candidates: readonly (() => Promise<string>)[],
  { checkedVersion, lastVersion }: Readonly<Record<'checkedVersion' | 'lastVersion', string | undefined>>,
  log: Log,
): Promise<Program> {
  const database = join(folder, DATABASE);
  const problems = new Map<string, string>();
  let unavailable: unknown;
  const skipped = () => [...problems.values(), ...(unavailable ? [reasonOf(unavailable)] : [])].join('; ');
  for (const candidate of candidates) {
    const path = await candidate().catch((error: unknown) => void (unavailable ??= error));
    if (path === undefined || !existsSync(path) || problems.has(path)) continue;
    const version = versionOf(path);
    const needsCheck = version !== checkedVersion && existsSync(database);
    const problem =
      version === undefined
        ? 'does not run'
        : needsCheck && schemaDifference(await readSchema(database), await schemaOfProgram(path));
    if (version === undefined || problem) {
      problems.set(path, `"${path}"${version ? ` (${version})` : ''} ${problem}`);
      continue;
    }
    if (skipped() !== '') log(`warning: using "${version}" for Temporal's database: ${skipped()}`);
    return { path, version };
  }
  if (problems.size === 0) throw unavailable;
  throw new ClientError('refused', `Cannot open "${database}": ${skipped()}`, {
    expectation: `ZONEWRIGHT_TEMPORAL set to the Temporal CLI that created the database${lastVersion ? ` (last opened by "${lastVersion}")` : ''}; or move "${DATABASE}*" away, and recover as after the loss of Temporal's database`,
  });
}

function copyDatabase(folder: string, { version }: Program, log: Log): void {
  const files = [DATABASE, `${DATABASE}-wal`].filter((name) => existsSync(join(folder, name)));
  if (files.length === 0) return;
  const copy = join(folder, `before-${new Date().toISOString().replaceAll(':', '')}`);
  for (const name of files) cpSync(join(folder, name), join(copy, name));
  log(`copied Temporal's database to "${copy}", before "${version}" opens it`);
}

/** Returns the path of the copy, or of the original if no working copy can be made. */
async function keepProgram({ path, version }: Program, kept: string, log: Log): Promise<string> {
  if (path === kept) return kept;
  const draft = join(`${dirname(kept)}.draft`, 'temporal');
  try {
    rmSync(dirname(draft), { recursive: true, force: true });
    for (const file of [draft, kept]) await mkdir(dirname(file), { recursive: true });
    const original = realpathSync(path);
    const copy = () => copyFile(original, draft, constants.COPYFILE_FICLONE);
    // The cache never rewrites a file, so a hard link is as good as a copy, and saves hundreds of megabytes.
    await (original.startsWith(`${cacheRoot()}/`) ? link(original, draft).catch(copy) : copy());
    if (versionOf(draft) !== version) throw new Error('the copy does not run');
    renameSync(draft, kept);
    return kept;
  } catch (error) {
    log(`warning: cannot keep a copy of "${path}", so do not replace or remove it: ${reasonOf(error)}`);
    return path;
  } finally {
    rmSync(dirname(draft), { recursive: true, force: true });
  }
}
