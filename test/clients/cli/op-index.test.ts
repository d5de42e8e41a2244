/** The records that `op list --since` and `op export --since` find, and the number of S3 requests that they take. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { DAY, HOUR, MINUTE } from '../../../domain/durations.ts';
import { ago, CountedStore, oldOperations, recordOf } from './counted-store.ts';
import { until } from '../../waiting.ts';

let store: CountedStore;
before(async () => {
  store = await CountedStore.open();
});
after(() => store[Symbol.asyncDispose]());

interface Row {
  readonly operation: string;
  readonly state: string;
  readonly record?: { readonly outcome: string };
}

async function list(...args: string[]): Promise<{ found: string[]; requests: number }> {
  const result = await store.op('list', '--json', ...args);
  const { operations } = JSON.parse(result.stdout) as { operations: Row[] };
  return {
    found: operations.map(({ operation, state }) => `${operation} ${state}`).toSorted(),
    requests: result.requests,
  };
}

const exported = async (...args: string[]): Promise<Row[]> =>
  (await store.op('export', ...args)).stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Row);

const RECENT = ['long.aaaaaaaa done', 'twice_1.bbbbbbbb done'];

test('just after an upgrade, recent records of the earlier release are listed with the new ones', async () => {
  store.storeRecord('earlier.cccccccc', ago(30 * MINUTE));
  await store.writeRecord(recordOf('long.aaaaaaaa', ago(MINUTE), 'done', 5 * DAY));
  await store.writeRecord(recordOf('twice_1.bbbbbbbb', ago(3 * MINUTE), 'kept'));
  await store.writeRecord(recordOf('twice_1.bbbbbbbb', ago(2 * MINUTE)));
  await store.writeRecord(recordOf('before.dddddddd', ago(2 * HOUR)));
  assert.deepEqual((await list('--since', '1h')).found, ['earlier.cccccccc done', ...RECENT]);
  store.storeRecord('earlier.cccccccc', ago(3 * DAY));
});

test('a period of over a day has the records of an earlier release, even if the index is older', async () => {
  store.storeRecord('first.eeeeeeee', ago(5 * DAY));
  store.storeIndexEntry('first.eeeeeeee', ago(5 * DAY));
  assert.deepEqual((await list('--since', '4d')).found, [
    'before.dddddddd done',
    'earlier.cccccccc done',
    ...RECENT,
  ]);
});

test('op list --since 1h takes as many requests with 50,000 older records as with three', async () => {
  const few = await list('--since', '1h');
  // Two listings of the index, and one read for each operation that is found.
  assert.deepEqual(few, { found: RECENT, requests: 2 + RECENT.length });

  for (const { operation, endedAt } of oldOperations()) {
    store.storeRecord(operation, endedAt);
    store.storeIndexEntry(operation, endedAt);
  }
  assert.deepEqual(await list('--since', '1h'), few);
  assert.equal((await store.op('export', '--since', '1h')).requests, few.requests);
});

test('op show finds a record that is not in the index', async () => {
  assert.match((await store.op('show', 'earlier')).stdout, /^earlier\.cccccccc {2}ToyZone {2}done/m);
});

test('an operation that a worker of an earlier release ends beside the new one is listed and exported', async () => {
  const run = await store.toys.start();
  await store.toys.client.workflow.getHandle(run.id).result();
  const rowOfRun = async () =>
    (await exported('--since', '1h')).find(({ operation }) => operation.startsWith(run.id));
  const { operation } = await until(
    'Temporal lists the operation as done',
    30,
    async () => {
      const row = await rowOfRun();
      return row?.state === 'done' && row;
    },
    20,
  );
  store.storeRecord(operation, new Date());
  assert.ok((await list('--since', '1h')).found.includes(`${operation} done`));
  assert.equal((await rowOfRun())?.record?.outcome, 'done');
});
