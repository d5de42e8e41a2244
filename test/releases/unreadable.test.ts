/** An unreadable document is reported by name, does not hide other documents, and never causes a deletion. */
import assert from 'node:assert/strict';
import { basename, dirname, join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { MockActivityEnvironment } from '@temporalio/testing';
import { retentionMutations } from '../../activities/etcd/retention-mutations.ts';
import { environmentMutations } from '../../activities/dns/environment-mutations.ts';
import { readRecordedOutcome } from '../../activities/operation/clean-up-mutations.ts';
import { manifestMutations } from '../../activities/zone/zone-manifest-mutations.ts';
import { servicesRecordMutations } from '../../activities/service/record-mutations.ts';
import { s3BackupStore } from '../../activities/cloud/store/backups.ts';
import { readSchedules } from '../../activities/cloud/store/schedules.ts';
import { planStore, readPlan } from '../../activities/cloud/store/plans.ts';
import { readServicesSpecOrThrow, readActiveZoneState } from '../../activities/cloud/store/services.ts';
import { renderedResourceQueries } from '../../activities/zone/rendered-resource-queries.ts';
import { readStoredCa } from '../../activities/pki/authority-store.ts';
import { findOperationRecord, readOperationRecords } from '../../clients/runs/records.ts';
import { readStoredArchiveChecksum } from '../../planning/recipes/upload.ts';
import { listZoneManifests, listManifestsToFindZone } from '../../planning/zones/zone-manifests.ts';
import { canRemoveLeftovers, type InterruptedOperation } from '../../domain/operations/terminated.ts';
import { routingDefinitionKey } from '../../domain/discovery/keys.ts';
import { buildRoutesFromRegistrations } from '../../domain/discovery/projection.ts';
import type { EtcdEntry } from '../../domain/discovery/values.ts';
import { updateRetentionRecord, readBackups } from '../../connections/backups/catalogue.ts';
import { withRetentionRules } from '../../domain/etcd/retention-record.ts';
import { storedSecretSchema, withSecretVersion } from '../../domain/services/state/secret-versions.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import { memoryCloud, withSnapshotObjects, type MemoryCloud } from './memory-cloud.ts';
import { readSamples } from './stored-documents.ts';

const samples = readSamples(join(import.meta.dirname, '../fixtures/releases/0.2.0/stored/'));
const bucket = 'zonewright-dev';
const zone = 'zone03';
const at = '2030-01-01T00:00:00.000Z';
const { signal } = new AbortController();
const BACKUPS = `zones/${zone}/backups/`;
const RETENTION = `${BACKUPS}retention.json`;
const MANIFEST = `zones/${zone}/manifest.json`;

function sampleCloud(): MemoryCloud {
  const cloud = memoryCloud();
  for (const [path, text] of samples)
    if (path.startsWith('store/')) cloud.put(path.slice('store/'.length), text);
  return withSnapshotObjects(cloud);
}

const documentAt = ({ objects }: MemoryCloud, key: string): Record<string, unknown> =>
  JSON.parse(objects.get(key)?.text ?? '');
const amend = (cloud: MemoryCloud, key: string, fields: object): void =>
  cloud.put(key, JSON.stringify({ ...documentAt(cloud, key), ...fields }));

/** Adds an older copy of the sample backup, named `old`, and rules that keep only the newest backup. */
function withOldBackup(): MemoryCloud {
  const cloud = sampleCloud();
  for (const [key, { text }] of Array.from(cloud.objects)) {
    const name = /backups\/([^/]+)\//.exec(key)?.[1];
    if (name !== undefined) cloud.put(key.replaceAll(name, 'old'), text.replaceAll(name, 'old'));
  }
  amend(cloud, `${BACKUPS}old/backup.json`, { startedAt: '2020-01-01T00:00:00.000Z' });
  for (const [key, object] of cloud.objects)
    if (key.includes('/old/')) cloud.objects.set(key, { ...object, modifiedAt: new Date('2020-01-01') });
  amend(cloud, RETENTION, { rules: { last: 1, hourly: 0, daily: 0, weekly: 0 }, pins: {} });
  return cloud;
}

const retain = ({ clients }: MemoryCloud): Promise<unknown> =>
  new MockActivityEnvironment().run(retentionMutations(clients)['backup.retain'], { bucket, zone });

function warningsOf(t: TestContext): string[] {
  const lines: string[] = [];
  t.mock.method(process.stderr, 'write', (line: string) => lines.push(line) > 0);
  return lines;
}

test('retention removes an old backup that it can read', async () => {
  assert.deepEqual(await retain(withOldBackup()), { removed: ['old'] });
});

for (const file of ['backup.json', 'snapshot.json', 'proofs/later.json'])
  for (const text of ['{"cut', '{"format":2}', '{}'])
    test(`a backup whose ${file} is ${text} is listed as unreadable, and is kept`, async () => {
      const cloud = withOldBackup();
      cloud.put(`${BACKUPS}old/${file}`, text);
      const backups = await readBackups(s3BackupStore(cloud.clients.s3, bucket, signal), zone, Date.now());
      assert.deepEqual(backups.map(({ state }) => state).toSorted(), ['proven', 'unreadable']);
      assert.ok(
        backups
          .flatMap(({ unreadable = [] }) => unreadable)
          .join()
          .includes(`${BACKUPS}old/${file}`),
      );
      // Also once a newer backup has been proven.
      const newest = backups.find(({ state }) => state === 'proven');
      amend(cloud, `${newest?.folder}backup.json`, { startedAt: '2999-01-01T00:00:00.000Z' });
      assert.deepEqual(await retain(cloud), { removed: [] });
    });

test('retention removes nothing under rules that it cannot read or does not know', async () => {
  const cloud = withOldBackup();
  amend(cloud, RETENTION, { rules: { last: 1, hourly: 0, daily: 0, weekly: 0, yearly: 12 } });
  assert.deepEqual(await retain(cloud), { removed: [] });
  const atLeast = { bucket, zone, rules: { last: 1, hourly: 0, daily: 0, weekly: 0 } };
  const retainAtLeast = retentionMutations(cloud.clients)['backup.retainAtLeast'];
  assert.deepEqual(await new MockActivityEnvironment().run(retainAtLeast, atLeast), { removed: [] });
  cloud.put(RETENTION, '');
  await assert.rejects(retain(cloud), /retention\.json/);
  assert.ok(cloud.objects.has(`${BACKUPS}old/snapshot.json`));
});

test('an unreadable manifest is skipped by listings, and stops callers that need every zone', async () => {
  const cloud = sampleCloud();
  cloud.put('zones/zone04/manifest.json', '<html>');
  const errors: Error[] = [];
  const listed = await listZoneManifests(cloud.clients, bucket, (error) => errors.push(error));
  assert.deepEqual(
    listed.map((manifest) => manifest.zone),
    [zone],
  );
  assert.match(errors.join(), /zones\/zone04\/manifest\.json/);
  assert.deepEqual(await listManifestsToFindZone(cloud.clients, bucket, zone), listed);
  await assert.rejects(
    listManifestsToFindZone(cloud.clients, bucket, 'zone04.example.com'),
    /zone04\/manifest/,
  );
  await assert.rejects(listZoneManifests(cloud.clients, bucket), /zone04\/manifest/);
});

test('an unreadable operation record is named, and the others are listed', async (t) => {
  const cloud = sampleCloud();
  cloud.put('operations/broken.12345678/1.json', '{');
  const warnings = warningsOf(t);
  const types: string[] = [];
  for await (const { type } of readOperationRecords(cloud.clients, bucket, {})) types.push(type);
  assert.deepEqual(types, ['EtcdBackupRestore']);
  assert.match(warnings.join(), /operations\/broken\.12345678\/1\.json/);
  await assert.rejects(findOperationRecord(cloud.clients, bucket, 'broken'), /expected JSON/);
});

test('clean-up deletes no resource of an operation whose record is unreadable', async () => {
  const { clients, put } = memoryCloud();
  const isRemovedWith = async (text: string): Promise<boolean> => {
    put('operations/bake.12345678/1.json', text);
    const read = (): Promise<InterruptedOperation> =>
      readRecordedOutcome({ s3: clients.s3, bucket, environment: 'dev' }, 'bake.12345678', signal);
    return canRemoveLeftovers((await new MockActivityEnvironment().run(read)) as InterruptedOperation);
  };
  assert.equal(await isRemovedWith('{"type":"BakeAmi","outcome":"done"}'), true);
  for (const text of ['{', '{"type":"BakeAmi"}', '{"format":2,"type":"BakeAmi","outcome":"done"}'])
    assert.equal(await isRemovedWith(text), false, text);
});

test('an unreadable schedule is named, and the others are listed', async () => {
  const cloud = sampleCloud();
  cloud.put('schedules/broken.json', '[]');
  const errors: Error[] = [];
  const schedules = await readSchedules(cloud.clients.s3, bucket, [zone], signal, (error) =>
    errors.push(error),
  );
  assert.deepEqual(
    schedules.map(({ id }) => id),
    [`backup-${zone}`],
  );
  assert.match(errors.join(), /schedules\/broken\.json/);
});

test('a newer format in the metadata of an object is refused by name, by each reader', async () => {
  const cloud = sampleCloud();
  const { clients } = cloud;
  const { s3 } = clients;
  const digestIn = (key: string): string => basename(key, '.json');
  const readers: readonly (readonly [RegExp, (key: string) => Promise<unknown>])[] = [
    [/plan\.json$/, (key) => readPlan(planStore(s3, bucket), basename(dirname(key)), signal)],
    [/^operations.*1\.json$/, (key) => findOperationRecord(clients, bucket, basename(dirname(key)))],
    [/^services\//, (key) => readServicesSpecOrThrow(s3, { bucket, services: digestIn(key) }, signal)],
    [
      /^resources\//,
      (key) =>
        new MockActivityEnvironment().run(renderedResourceQueries(clients)['resources.lasting'], {
          bucket,
          digests: [digestIn(key)],
        }),
    ],
    [/^recipes\//, (key) => readStoredArchiveChecksum(s3, bucket, key)],
    [
      /etcd\/key\.sealed$/,
      () => readStoredCa(s3, { bucket, prefix: `zones/${zone}/pki`, profile: 'etcd' }, signal),
    ],
  ];
  for (const [pattern, read] of readers) {
    const [key, { text }] =
      [...cloud.objects].find(([one]) => pattern.test(one)) ?? assert.fail(String(pattern));
    cloud.put(key, text, { format: '1' });
    assert.notEqual(await read(key), undefined, key);
    cloud.put(key, text, { format: '2' });
    await assert.rejects(
      read(key),
      ({ message }: Error) => message.includes(key) && message.includes('upgrade zonewright'),
      key,
    );
  }
});

test('the projector names a discovery value of a newer format, and reads the others', () => {
  const entry = (key: string, more: object): EtcdEntry => ({
    key,
    value: JSON.stringify({ scheme: 'http', port: 80, ...more }),
    created: 1,
  });
  const entries = [
    entry(routingDefinitionKey('api'), { format: 2 }),
    entry(routingDefinitionKey('web'), { format: 1 }),
  ];
  const { definitions, problems, unread } = buildRoutesFromRegistrations([], [], entries, new Map());
  assert.deepEqual([[...definitions.keys()], [...unread.services]], [['web'], ['api']]);
  assert.match(JSON.stringify(problems), /definitions\/api.*upgrade zonewright/);
});

test('fields of a newer release survive when a document is changed', async () => {
  const cloud = sampleCloud();
  const { clients } = cloud;
  const keys = [
    MANIFEST,
    RETENTION,
    'environment.json',
    `zones/${zone}/services.json`,
    `zones/${zone}/revisions/web.json`,
  ];
  for (const key of keys) amend(cloud, key, { later: true });
  const before = new Map(cloud.objects);
  await new MockActivityEnvironment().run(async () => {
    const mutations = manifestMutations(clients, { dns: undefined as never });
    await mutations['manifest.hold']({ bucket, key: MANIFEST, operation: 'next', at, state: 'active' });
    await updateRetentionRecord(s3BackupStore(clients.s3, bucket, signal), zone, (record) =>
      withRetentionRules(record, { last: 9 }),
    );
    await environmentMutations(clients)['environment.note']({ bucket, operation: 'next', updatedAt: at });
    const web =
      (await readActiveZoneState(clients.s3, { bucket, zone }, signal)).recorded['web'] ?? assert.fail();
    const services = { web: { ...web, spec: { ...web.spec, num_instances: 6 } } };
    await servicesRecordMutations(clients)['services.note']({
      bucket,
      zone,
      at,
      services,
      revisedBy: { actor: 'bob', reason: '' },
    });
  });
  for (const key of keys) {
    assert.notEqual(cloud.objects.get(key)?.text, before.get(key)?.text, key);
    assert.equal(documentAt(cloud, key)['later'], true, key);
  }
  assert.deepEqual(documentAt(cloud, 'environment.json'), { format: 1, later: true, updatedAt: at });
  amend(cloud, 'secrets/token.json', { later: true });
  const secret = parseStoredJsonText(
    storedSecretSchema,
    cloud.objects.get('secrets/token.json')?.text ?? '',
    'the secret',
  );
  assert.partialDeepStrictEqual(withSecretVersion(secret, secret.values[0] ?? assert.fail(), new Set()), {
    later: true,
  });
});
