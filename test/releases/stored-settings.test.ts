/** Settings that users stored in a context or a schedule of 0.1.0 keep their effect. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { retentionMutations } from '../../activities/etcd/retention-mutations.ts';
import { loadContext, borderTemporalEndpoint, type ZonewrightContext } from '../../connections/contexts.ts';
import { inActivity } from '../activities/run-handler.ts';
import { createTestUser } from '../clients/cli/cli.ts';
import { memoryCloud } from './memory-cloud.ts';
import { exampleUser } from './samples.ts';
import { RELEASES } from './surface.ts';

const sample = (path: string): string => join(RELEASES, '0.1.0', path);

/** The context of the old docker-compose.yml, with the setting that its refusal names. */
function composeContext(t: TestContext): ZonewrightContext {
  const { folder } = createTestUser(t);
  const before = process.env;
  t.after(() => (process.env = before));
  process.env = { ...before, ...exampleUser(folder) };
  const text = readFileSync(sample('files/context/docker-compose.yaml'), 'utf8');
  writeFileSync(
    join(folder, 'contexts/compose.yaml'),
    text.replace('temporal:\n', 'temporal:\n  plaintext: true\n'),
  );
  return loadContext('compose');
}

test('borders dial temporal.fromMachines, unless there is a proxy', (t) => {
  const context = composeContext(t);
  assert.equal(borderTemporalEndpoint(context).address, 'temporal.example.com:7233');
  const zoneProxy = { address: 'proxy:7234', listen: '0.0.0.0:7234', certFile: 'a', keyFile: 'b' };
  assert.equal(borderTemporalEndpoint({ ...context, zoneProxy }).address, 'proxy:7234');
});

test("a backup with its own retention deletes only what neither that nor the zone's rules keep", async () => {
  const { clients, put } = memoryCloud();
  const original = 'backup-zone03.b3328d7d';
  const days = [1, 2, 3, 4, 5];
  for (const file of ['backup.json', 'snapshot.json', `proofs/${original}-5.json`]) {
    const text = readFileSync(sample(`stored/store/zones/zone03/backups/${original}/${file}`), 'utf8');
    for (const day of days) {
      const dated = text
        .replaceAll(original, `day-${day}`)
        .replaceAll(/(?<!"zoneCreatedAt": ?")\d{4}-\d\d-\d\dT/g, `2020-01-0${day}T`);
      put(`zones/zone03/backups/day-${day}/${file}`, dated);
      if (file === 'snapshot.json') put(JSON.parse(dated).key, '');
    }
  }
  const none = { last: 0, hourly: 0, daily: 0, weekly: 0 };
  put('zones/zone03/backups/retention.json', JSON.stringify({ format: 1, rules: { ...none, last: 2 } }));
  const retain = (rules: typeof none): Promise<unknown> =>
    inActivity(() =>
      retentionMutations(clients)['backup.retainAtLeast']({ bucket: 'store', zone: 'zone03', rules }),
    );
  assert.deepEqual(await retain({ ...none, daily: 4 }), { removed: ['day-1'] });
  assert.deepEqual(await retain(none), { removed: ['day-2', 'day-3'] });
});
