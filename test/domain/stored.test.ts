import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import { InvalidInput } from '../../domain/errors.ts';
import { proofRecordSchema, snapshotRecordSchema } from '../../domain/etcd/backup.ts';
import { checkRestoredSnapshot, proofVerdict } from '../../domain/etcd/proof.ts';
import { lockStateSchema } from '../../domain/lock/leases.ts';
import { parseStoredDocument, declareStoredFormat } from '../../domain/store/formats.ts';
import { newManifest, zoneManifestSchema } from '../../domain/zone/state/zone-manifest.ts';
import { backup } from './backup-fixture.ts';
import { planOf, zoneFacts, zoneSpec } from './zone-fixtures.ts';

const manifest = newManifest(planOf(), zoneSpec(), '2026-01-01T00:00:00.000Z', zoneFacts());
const written = JSON.parse(JSON.stringify(manifest)) as typeof manifest;

test('unknown fields from a newer release are read and written back unchanged', () => {
  const [pool] = written.spec.workers;
  const newer = {
    ...written,
    spec: { ...written.spec, moons: 3, workers: [{ ...pool, orbit: { low: true } }] },
  };
  const read = parseStoredDocument(zoneManifestSchema, newer, 'the manifest');
  assert.deepEqual(JSON.parse(JSON.stringify(read)), newer);
  assert.deepEqual(parseStoredDocument(zoneManifestSchema, written, 'the manifest'), manifest);
});

test('a value of the wrong type is still refused', () => {
  const wrong = { ...written, spec: { ...written.spec, moons: 3, zone: 'three' } };
  assert.throws(
    () => parseStoredDocument(zoneManifestSchema, wrong, 'the manifest'),
    (error) => {
      assert.ok(error instanceof InvalidInput);
      return /zone: "three"/.test(error.message) && !/moons/.test(error.message);
    },
  );
});

test('rules for user input do not apply to a stored specification, but those of the document do', () => {
  const spec = {
    ...written.spec,
    zone: 99,
    kubernetes: { ...written.spec.kubernetes, serviceCidr: '10.64.0.0/16' },
  };
  assert.deepEqual(parseStoredDocument(zoneManifestSchema, { ...written, spec }, 'the manifest').spec, spec);
  assert.throws(() => zoneManifestSchema.parse({ ...written, spec }));
  assert.throws(
    () => parseStoredDocument(zoneManifestSchema, { ...written, zone: '' }, 'the manifest'),
    InvalidInput,
  );
});

test('migrations run in order from the format of the document, which is 1 if absent', () => {
  const schema = z.object({ format: z.literal(3), steps: z.array(z.number()) });
  const migrations = [1, 2].map((from) => ({
    from,
    migrate: ({ steps }: Readonly<Record<string, unknown>>) => ({
      format: from + 1,
      steps: [steps, from].flat(),
    }),
  }));
  declareStoredFormat(schema, { newest: 3, migrations });
  const stepsFrom = (format?: number): number[] =>
    parseStoredDocument(schema, { format, steps: [] }, 'it').steps;
  assert.deepEqual([undefined, 1, 2, 3].map(stepsFrom), [[1, 2], [1, 2], [2], []]);
  assert.throws(() => stepsFrom(4), /at most 3; a newer version wrote this document, so upgrade zonewright/);
  assert.equal(
    parseStoredDocument(zoneManifestSchema, { ...written, format: undefined }, 'the manifest').format,
    1,
  );
});

test('a fence that has lost only its holders is not mistaken for one of 0.1.0', () => {
  const fence = { zone: 'zone03', epoch: 1, number: 4, operation: 'roll.1' };
  assert.deepEqual(parseStoredDocument(lockStateSchema, fence, 'the fence').holders, []);
  assert.throws(
    () => parseStoredDocument(lockStateSchema, { ...fence, since: 'noon' }, 'the fence'),
    /holders/,
  );
});

test('a snapshot record of 0.1.0 supports only the hash comparison that it recorded', () => {
  const { hash: _hash, revision, alarms: _alarms, ...rest } = backup().snapshot ?? assert.fail();
  const hashes = [
    { hash: 'before', compactRevision: '10' },
    { hash: 'after', compactRevision: '20' },
  ];
  const record = parseStoredDocument(snapshotRecordSchema, { ...rest, hashes }, 'the record');
  const verdictFor = (hash: string, compactRevision: string): string => {
    const restored = { revision, nonce: rest.nonce, keys: rest.keys, hash: { hash, compactRevision } };
    return proofVerdict(checkRestoredSnapshot(record, { object: rest, restored }));
  };
  assert.equal(verdictFor('after', '20'), 'proven');
  assert.equal(verdictFor('before', '20'), 'not proven');
  assert.equal(verdictFor('after', '30'), 'partly proven');
  assert.throws(
    () => parseStoredDocument(snapshotRecordSchema, { ...rest, hashes: [] }, 'the record'),
    /hash/,
  );
});

test('a proof of 0.1.0 that could not compare everything counts as partly proven', () => {
  const { key, versionId, sha256, bytes, startedAt, endedAt } = backup().snapshot ?? assert.fail();
  const proof = {
    format: 1,
    backup: 'b',
    operation: 'o',
    object: { key, versionId, sha256, bytes },
    etcd: '3',
    startedAt,
    endedAt,
  };
  const verdictFor = (verdict: string, outcome: string): string =>
    parseStoredDocument(
      proofRecordSchema,
      { ...proof, verdict, checks: [{ check: 'HashKV', outcome, text: '' }] },
      'the proof',
    ).verdict;
  assert.equal(verdictFor('proven', 'same'), 'proven');
  assert.equal(verdictFor('proven', 'not compared'), 'partly proven');
  assert.equal(verdictFor('not proven', 'not compared'), 'not proven');
});
