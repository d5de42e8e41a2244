import assert from 'node:assert/strict';
import { test } from 'node:test';
import { retentionMutations } from '../../activities/etcd/retention-mutations.ts';
import { memoryCloud } from '../releases/memory-cloud.ts';
import { inActivity } from './run-handler.ts';

// This store's listing has the version id "null" for every object, as a bucket without versioning does.
for (const versionId of ['null', 'only-in-the-upload'])
  test(`recording a backup deletes only the snapshots of other attempts (version id ${versionId})`, async () => {
    const { clients, objects, put } = memoryCloud();
    const folder = 'zones/prod/backups/one/';
    for (const name of ['backup.json', 'first/snapshot.db', 'second/snapshot.db']) put(folder + name, '');
    const record = { key: `${folder}second/snapshot.db`, versionId };
    await inActivity(() => retentionMutations(clients)['backup.settle']({ bucket: 'store', folder, record }));
    assert.deepEqual(
      [...objects.keys()].map((key) => key.slice(folder.length)),
      ['backup.json', 'second/snapshot.db', 'snapshot.json'],
    );
  });
