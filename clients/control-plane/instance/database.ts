/** Copies the embedded Temporal's database to the bucket, and restores it on an empty volume. */
import { existsSync } from 'node:fs';
import { rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { backup, DatabaseSync } from 'node:sqlite';
import { CONTROL_PLANE_KEYS } from '../../../domain/control-plane/installation.ts';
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
export function copyDatabase(store: Bucket, folder: string): Promise<void> {
  return withScratchDatabase(folder, async (copy) => {
    const database = new DatabaseSync(join(folder, DATABASE), { readOnly: true });
    await backup(database, copy, { rate: ALL_PAGES }).finally(() => database.close());
    await assertIntact(copy);
    await uploadSealedFile(store, CONTROL_PLANE_KEYS.database, copy);
  });
}

/**
 * Restores the last copy, unless the folder has a database.
 *
 * @param program the Temporal that is to open the database
 * @returns whether a copy was restored
 */
export async function restoreDatabaseIfMissing(
  store: Bucket,
  folder: string,
  program: string,
  log: (line: string) => void,
): Promise<boolean> {
  if (existsSync(join(folder, DATABASE))) return false;
  return withScratchDatabase(folder, async (copy) => {
    if (!(await downloadSealedFile(store, CONTROL_PLANE_KEYS.database, copy))) return false;
    const difference = schemaDifference(await readSchema(copy), await schemaOfProgram(program));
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
