import assert from 'node:assert/strict';
import { test } from 'node:test';
import { instanceWeights } from '../../domain/discovery/traffic.ts';
import { readRecoverySource } from '../../connections/backups/recovery-source.ts';
import { secretsOf } from '../../domain/services/state/record.ts';
import { restoredServiceRecord, splitForCommittedVersion } from '../../domain/services/state/restored.ts';
import { revisionsKey } from '../../domain/services/state/revisions.ts';
import { servicesOf, withServices } from '../workflows/decisions/running-services.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { BACKUP_KEYS, backupDocuments, storeWith } from './recovery-fixture.ts';

const zone = activeZone();
const [good, bad] = ['web:good', 'web:bad'].map(
  (web) => withServices(zone, servicesOf({ web })).services.web,
);
const revisionOf = ({ spec, version, operation, at }) => ({
  revision: 1,
  actor: 'alice',
  reason: '',
  spec,
  version,
  operation,
  at,
});

test('a zone that is built from a backup taken during a roll gets the committed version', async () => {
  const documents = backupDocuments(zone.manifest, {
    web: { ...bad, generations: [...good.generations, ...bad.generations] },
  });
  const text = JSON.stringify({
    format: 1,
    zoneCreatedAt: zone.manifest.createdAt,
    revisions: [revisionOf(good)],
  });
  documents[BACKUP_KEYS.recoverySet].documents.push({ key: revisionsKey('zone03', 'web'), text });
  const { services } = await readRecoverySource(storeWith(documents), { zone: 'zone03' }, Date.now());
  assert.equal(services.web.containers[0].image, 'web:good');
});

test('a record that is newer than the restored pods gets their spec and secret versions', () => {
  const [first, second] = [good, bad].map((one, at) => ({
    ...one,
    spec: { ...one.spec, secrets: [{ name: 'pw', version: `v${at}` }] },
  }));
  const restored = restoredServiceRecord(
    { workers: [] },
    {
      service: 'web',
      generations: first.generations,
      recorded: second,
      revisions: [first, second].map(revisionOf),
    },
  );
  assert.deepEqual([restored.version, secretsOf(restored)[0].version], [good.version, 'v0']);
});

test('after a restore, only the instances of the committed version get traffic', () => {
  const generations = [...good.generations, { ...bad.generations[0], generation: 2, first: 4 }];
  const routed = (recorded) => {
    const restored = restoredServiceRecord(
      { workers: [] },
      { service: 'web', generations, recorded, revisions: [] },
    );
    return [...instanceWeights([1, 2, 3, 4, 5, 6], splitForCommittedVersion(restored)).keys()];
  };
  assert.deepEqual(routed({ ...bad, committed: { spec: good.spec, version: good.version } }), [1, 2, 3]);
  // The roll was committed between the snapshot and the copy of the record.
  assert.deepEqual(routed(bad), [4, 5, 6]);
});
