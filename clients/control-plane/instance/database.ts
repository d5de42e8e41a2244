/** Copies the embedded Temporal's database to the bucket, and restores it on an empty volume. */
import { existsSync } from 'node:fs';
import { chmod, mkdir, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { backup, DatabaseSync } from 'node:sqlite';
import { databaseKeys } from '../../../domain/control-plane/installation.ts';
import { KEPT_PROGRAM } from '../../serve/temporal-program.ts';
import { readSchema, schemaDifference, schemaOfProgram } from '../../serve/temporal-schema.ts';
import {
  downloadSealedFile,
  uploadSealedFile,
  type Bucket,
} from '../../../connections/control-plane/sealed-objects.ts';
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';

const DATABASE = 'temporal.db';
/** SQLite starts a backup again if the database changes between two steps, so one step copies all pages. */
const ALL_PAGES = 2 ** 31 - 1;

/** Temporal can keep writing meanwhile. A damaged database does not replace the last copy. */
export function copyDatabase(store: Bucket, folder: string, temporalId = ''): Promise<void> {
  return withScratchDatabase(folder, async (copy) => {
    const database = new DatabaseSync(join(folder, DATABASE), { readOnly: true });
    await backup(database, copy, { rate: ALL_PAGES }).finally(() => database.close());
    await assertIntact(copy);
    await uploadSealedFile(store, databaseKeys(temporalId).database, copy);
  });
}

/** Copies the program that `serve` has kept. After a change of Temporal's schema, the image's program cannot open the database. */
export const copyProgram = (store: Bucket, folder: string, temporalId = ''): Promise<void> =>
  uploadSealedFile(store, databaseKeys(temporalId).program, join(folder, KEPT_PROGRAM));

/** Puts the copied program where `serve` looks for it. Returns undefined if there is no copy. */
async function restoreProgram(
  store: Bucket,
  folder: string,
  temporalId: string,
): Promise<string | undefined> {
  const kept = join(folder, KEPT_PROGRAM);
  await mkdir(dirname(kept), { recursive: true });
  // An existing file can be a hard link to another program.
  await rm(kept, { force: true });
  if (!(await downloadSealedFile(store, databaseKeys(temporalId).program, kept))) return undefined;
  await chmod(kept, 0o700);
  return kept;
}

/**
 * Restores the last copy, unless the folder has a database.
 *
 * @param program the image's Temporal; if it cannot open the copy, the copied program is restored too
 * @returns whether a copy was restored
 */
export async function restoreDatabaseIfMissing(
  store: Bucket,
  folder: string,
  program: string,
  log: (line: string) => void,
  temporalId = '',
): Promise<boolean> {
  if (existsSync(join(folder, DATABASE))) return false;
  return withScratchDatabase(folder, async (copy) => {
    if (!(await downloadSealedFile(store, databaseKeys(temporalId).database, copy))) return false;
    const schema = await readSchema(copy);
    let difference = schemaDifference(schema, await schemaOfProgram(program));
    const restored = difference && (await restoreProgram(store, folder, temporalId));
    if (restored) difference = schemaDifference(schema, await schemaOfProgram(restored));
    if (difference !== undefined) {
      log(`warning: starting with an empty database instead of the copy, because Temporal ${difference}`);
      return false;
    }
    await rename(copy, join(folder, DATABASE));
    log("restored Temporal's database from the bucket");
    return true;
  });
}

const QUICK_CHECK = `const { parentPort, workerData } = process.getBuiltinModule('node:worker_threads');
const database = new (process.getBuiltinModule('node:sqlite').DatabaseSync)(workerData, { readOnly: true });
const result = database.prepare('PRAGMA quick_check(1)').get().quick_check;
database.close();
parentPort.postMessage(result);`;

/** Runs in a thread, because systemd's watchdog would take a long check for a hang. */
async function assertIntact(file: string): Promise<void> {
  const [result] = await once(new Worker(QUICK_CHECK, { eval: true, workerData: file }), 'message');
  if (result !== 'ok') throw new Error(`Temporal's database is damaged: ${String(result)}`);
}

async function withScratchDatabase<T>(folder: string, body: (file: string) => Promise<T>): Promise<T> {
  const file = join(folder, 'scratch.db');
  const remove = (): Promise<unknown> =>
    Promise.all(['', '-wal', '-shm', '-journal'].map((suffix) => rm(file + suffix, { force: true })));
  await remove();
  return body(file).finally(remove);
}
