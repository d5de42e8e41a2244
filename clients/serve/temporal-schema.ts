/** Compares the schema of the embedded Temporal's database with the schema that a Temporal program expects. */
import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ClientError } from '../../connections/errors.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { acceptsConnections } from '../../connections/tcp.ts';
import { SupervisedProcess } from './supervised-process.ts';

/** The columns of all tables, as `table.column`. */
type Schema = ReadonlySet<string>;

/** Reading the columns of a virtual table would need its SQLite module, so only its name is compared. */
const COLUMNS = `
  SELECT t.name || '.' || c.name AS name FROM sqlite_master t, pragma_table_xinfo(t.name) c
    WHERE t.type = 'table' AND t.rootpage > 0 AND t.name NOT LIKE 'sqlite%'
  UNION SELECT name FROM sqlite_master WHERE type = 'table' AND rootpage = 0`;
const MAX_NAMED = 3;

/** @throws {ClientError} if the file is not an SQLite database */
export async function readSchema(file: string): Promise<Schema> {
  const { DatabaseSync } = await import('node:sqlite');
  try {
    using database = new DatabaseSync(file, { readOnly: true });
    return new Set(
      database
        .prepare(COLUMNS)
        .all()
        .map(({ name }) => String(name)),
    );
  } catch (cause) {
    throw new ClientError('refused', `Cannot read Temporal's database "${file}"`, {
      cause,
      expectation: "an SQLite database; restore a copy, or recover as after the loss of Temporal's database",
    });
  }
}

/** Lets the program create an empty database, which takes a few seconds. Returns undefined if it cannot. */
export async function schemaOfProgram(program: string): Promise<Schema | undefined> {
  const address = { host: '127.0.0.1', port: await findFreeLocalPort() };
  using folder = mkdtempDisposableSync(join(tmpdir(), 'zonewright-schema-'));
  const file = join(folder.path, 'temporal.db');
  const flags = ['--headless', `--ip=${address.host}`, `--port=${address.port}`, `--db-filename=${file}`];
  const server = new SupervisedProcess(
    {
      name: 'temporal',
      command: [program, 'server', 'start-dev', ...flags, '--sqlite-pragma=journal_mode=wal'],
      env: { ...process.env, TEMPORAL_VERSION_CHECK_DISABLED: '1' },
      ready: () => acceptsConnections(address),
    },
    () => {},
  );
  try {
    await server.start().finally(() => server.stop(0));
    return await readSchema(file);
  } catch {
    return undefined;
  }
}

/** Says why a program cannot use a database, as a verb phrase. Returns undefined if it can. */
export function schemaDifference(database: Schema, program: Schema | undefined): string | undefined {
  if (program === undefined) return 'cannot start a server';
  const only = (one: Schema, other: Schema): string => {
    const names = [...one].filter((name) => !other.has(name));
    return names.slice(0, MAX_NAMED).join(', ') + (names.length > MAX_NAMED ? ' and more' : '');
  };
  const missing = only(program, database);
  const unknown = only(database, program);
  if (missing !== '') return `needs columns that the database lacks: ${missing}`;
  return unknown === '' ? undefined : `does not know columns that the database has: ${unknown}`;
}
