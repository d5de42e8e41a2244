/** Today's code uses what the optional features of each release stored. `stored.test.ts` checks that no value is lost. */
import assert from 'node:assert/strict';
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { createReadStream, globSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { text as textOf } from 'node:stream/consumers';
import { after, describe, test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { parseAllDocuments } from 'yaml';
import { openBundle } from '../../activities/cloud/store/bundles.ts';
import { readRecoverySet } from '../../activities/cloud/store/recovery-sets.ts';
import { decryptWithKmsDataKey } from '../../activities/cloud/store/sealing.ts';
import { loadCaKeyPair } from '../../activities/pki/authority-store.ts';
import { readOAuth2ClientSecret } from '../../activities/pki/oauth2-clients.ts';
import { decryptForMachine } from '../../agents/host/open-sealed.ts';
import { accessAuditRecordKey } from '../../domain/access.ts';
import { expiryOfSpentProof } from '../../domain/approvals/proof-store.ts';
import { encryptionKeyOfRecoverySet } from '../../domain/backups/recovery-set.ts';
import { describeCopy } from '../../domain/backups/replica.ts';
import { borrowedBackupsPrefix } from '../../domain/objects/source.ts';
import { scheduleOptions, storedScheduleSchema } from '../../domain/schedules.ts';
import { requestIdForServiceSecrets } from '../../domain/services/spec/secrets.ts';
import { resourceSecretsKey } from '../../domain/zone/kubernetes/resource-secrets.ts';
import { memoryCloud } from './memory-cloud.ts';
import { readSamples } from './stored-documents.ts';
import { bundleKey } from '../../domain/services/spec/deployment.ts';
import {
  isStatefulSetService,
  objectsOfUnpackedBundle,
} from '../../domain/store/migrations/stateful-set-services.ts';
import { planUpdate } from '../../domain/plans/zone/update.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { issuerKeysHandler } from '../../activities/pki/issuer-keys-handler.ts';
import { readAttachedCluster } from '../../activities/cloud/store/attached-clusters.ts';
import { readSnapshotKeys } from '../../connections/backups/snapshot-keys.ts';
import { decryptIfEncrypted, NoMatchingKey } from '../../connections/backups/age.ts';
import { parseStoredDocument } from '../../domain/store/formats.ts';
import { servicesRecordSchema } from '../../domain/services/state/record.ts';
import { readLockRecord } from '../../activities/cloud/store/locks.ts';
import { nextLockState } from '../../domain/lock/leases.ts';
import { zoneManifestSchema } from '../../domain/zone/state/zone-manifest.ts';
import { readServices } from '../../planning/services/read-services.ts';
import { MockActivityEnvironment } from '@temporalio/testing';
import { bundleQueries } from '../../activities/pki/bundle-queries.ts';
import { readInstallation, readReport, readSettings } from '../../connections/control-plane/documents.ts';
import { InstallationLock } from '../../clients/control-plane/state/lock.ts';
import { read as readApplication } from '../services/read-manifests.ts';
import { bucketOfSealedObjects } from './record-control-plane.ts';
import { s3BackupStore } from '../../activities/cloud/store/backups.ts';
import { readBackups } from '../../connections/backups/catalogue.ts';
import { mapImage } from '../../domain/registry-map.ts';
import { recordStoredSamples } from './record-stored.ts';

const RELEASES = join(import.meta.dirname, '../fixtures/releases');
const bucket = 'zonewright-dev';
const zone = 'zone03';
const { signal } = new AbortController();
/** These samples were recorded with an unofficial build of Node, whose zlib gave their manifests another digest. */
const COMPRESSED_BY_ANOTHER_ZLIB = ['0.5.0', '0.6.0'];

// A release's samples cannot be corrected afterwards, so those that the next release would record are tested too.
const unreleased = mkdtempSync(join(tmpdir(), 'zonewright-stored-'));
after(() => rmSync(unreleased, { recursive: true, force: true }));
await recordStoredSamples(unreleased);
const folders = [
  ...globSync('*/stored/features', { cwd: RELEASES }).map((path) => [
    path.split('/')[0],
    join(RELEASES, path),
  ]),
  ['this checkout', join(unreleased, 'features')],
];

for (const [release, folder] of folders) {
  const open = (feature: string) => {
    const samples = [...readSamples(join(folder, feature))];
    const { clients, put } = memoryCloud();
    for (const [key, text] of samples) put(key, text);
    const find = (part: string) => samples.find(([key]) => key.includes(part)) ?? assert.fail(part);
    return { clients, samples, find };
  };

  describe(`the features of ${release}`, () => {
    test('a copy in the replica is proven', () => {
      const { samples, find } = open('replica');
      const [key, text] = find('copy.json');
      const name = { zone, domain: `${zone}.dev.zonewright.test`, backup: basename(dirname(key)) };
      const versions = samples.map(([one]) => ({ key: one, versionId: 'null' }));
      assert.equal(describeCopy(name, text, versions).state, 'proven');
    });

    test('a borrowed backup has the key for its Secrets', async () => {
      const place = { bucket, folder: `${borrowedBackupsPrefix('zone04')}run/` };
      const set = await readRecoverySet(open('borrowed-backup').clients.s3, place, signal);
      assert.match(encryptionKeyOfRecoverySet(set!)?.key ?? '', /secrets-encryption\/key\.sealed$/);
    });

    test('an access record and a spent proof are where they are looked for', () => {
      const { find } = open('identity');
      const [key, text] = find('/access/');
      assert.equal(accessAuditRecordKey(zone, JSON.parse(text)), key);
      assert.ok(expiryOfSpentProof(find('/spent/')[0]) > Date.parse(JSON.parse(text).issuedAt));
    });

    test("a machine's secrets decrypt to those of the stored OAuth client", async () => {
      const { clients, find } = open('secrets');
      const sealed = JSON.parse(find('/secrets/web.json')[1]);
      const [, key] = find('machine-key.pem');
      const values = JSON.parse(decryptForMachine(sealed, requestIdForServiceSecrets('web'), key));
      assert.equal(values.length, 2);
      for (const one of values)
        assert.deepEqual(
          await readOAuth2ClientSecret(clients, bucket, { zone, service: 'web' }, one, signal),
          one,
        );
    });

    test('the Secrets of initial resources decrypt', async () => {
      const { clients, find } = open('secrets');
      const [key, text] = find(resourceSecretsKey(zone));
      const opened = await decryptWithKmsDataKey(clients.kms, JSON.parse(text), `${bucket}/${key}`, signal);
      assert.match(opened, /stringData/);
    });

    test('the keys of each rotation phase open', async () => {
      const expected = { trust: 'next', use: 'previous', drop: 'retired' };
      const place = { bucket, prefix: `zones/${zone}/pki`, profile: 'secrets-encryption' };
      for (const [phase, state] of Object.entries(expected)) {
        const pair = await loadCaKeyPair(open(`rotation-${phase}`).clients, place, signal);
        assert.deepEqual(
          pair.keyset.others?.map((one) => one.state),
          [state],
        );
        assert.ok(new X509Certificate(pair.certificatePem).checkPrivateKey(createPrivateKey(pair.keyPem)));
      }
    });

    test('a cron schedule is recreated with its time and time zone', () => {
      const stored = storedScheduleSchema.parse(JSON.parse(open('calendar').find('schedules/')[1]));
      const { cronExpressions, timezone } = scheduleOptions(stored).spec;
      assert.deepEqual([cronExpressions?.[0]?.slice(0, 5), timezone], ['30 2 ', 'Europe/Berlin']);
    });

    if (release === '0.3.0') return;

    test("a service's manifests decrypt, and hold the objects that its record lists", async () => {
      const { clients, find } = open('manifests');
      const { spec } = JSON.parse(find('services.json')[1]).services.shop;
      const [key, text] = find(bundleKey(spec.from.bundle));
      const opened = await decryptWithKmsDataKey(clients.kms, JSON.parse(text), `${bucket}/${key}`, signal);
      const objects = isStatefulSetService(spec)
        ? objectsOfUnpackedBundle(opened, spec.from.namespace)
        : JSON.parse(gunzipSync(Buffer.from(JSON.parse(opened).packed, 'base64')).toString());
      const contentOf = ({ kind, name }) =>
        objects.find(({ content }) => content.kind === kind && content.metadata.name === name)?.content;
      assert.deepEqual(
        spec.from.objects.filter((one) => !contentOf(one)),
        [],
      );
      assert.equal(atob(contentOf({ kind: 'Secret', name: 'shop' }).data.password), 'first-password');
    });

    test("a service's manifests keep a later release's fields", () => {
      const record = JSON.parse(open('manifests').find('services.json')[1]);
      const { from } = record.services.shop.spec;
      for (const part of [from, from.template, from.template.spec, ...from.objects]) part.later = 1;
      assert.deepEqual(parseStoredDocument(servicesRecordSchema, record, 'it').services.shop.spec.from, from);
    });

    test('a zone with spot and tainted pools needs no change', () => {
      const manifest = JSON.parse(open('pools').find('manifest.json')[1]);
      const { spec, facts } = manifest;
      assert.deepEqual(planUpdate(manifest, { spec, imageId: facts.imageId }, nodeUserData).moves, []);
    });

    test('a zone with routes, API server flags and its other optional keys needs no change', () => {
      const manifest = parseStoredDocument(
        zoneManifestSchema,
        JSON.parse(open('zone-settings').find('manifest.json')[1]),
        'it',
      );
      const { spec, facts } = manifest;
      assert.deepEqual(planUpdate(manifest, { spec, imageId: facts.imageId }, nodeUserData).moves, []);
    });

    test('the unchanged file of a gRPC service with a strategy gives the recorded service', async () => {
      const { spec } = JSON.parse(open('service-settings').find('services.json')[1]).services.orders;
      const { orders } = await readServices(join(folder, 'service-settings/services.yml'));
      assert.deepEqual(JSON.parse(JSON.stringify(orders)), spec);
    });

    test('an urgent operation keeps its lease, and stays marked as urgent', async () => {
      const { holding } = await readLockRecord(open('urgent-lease').clients.s3, bucket, zone, signal);
      const lives = new Map([[holding.operation, 'at work' as const]]);
      const { holders } = nextLockState(holding, [], { lives, at: '2030-01-01T00:00:00.000Z' });
      assert.partialDeepStrictEqual(holders, [{ type: 'EtcdRestore', interrupts: 'any' }]);
    });

    test("the token issuer's key set has the zone's key", async () => {
      const { clients, put } = memoryCloud();
      for (const [key, text] of readSamples(join(folder, '../store'))) put(key, text);
      put(...open('token-issuer').find('keys.json'));
      const found = await issuerKeysHandler(clients, { bucket }).describe({ zone }, { signal });
      assert.deepEqual(found, [{ ref: { id: zone }, owned: true, attempt: 0, mismatch: [] }]);
    });

    test('an attached cluster is found, and its snapshot decrypts', async () => {
      const cluster = await readAttachedCluster(open('attached').clients.s3, bucket, 'prod', signal);
      assert.equal(cluster?.snapshotsEncrypted, true);
      const file = (name) => join(folder, 'attached', name);
      const decrypt = (keys) => textOf(decryptIfEncrypted(createReadStream(file('snapshot.db')), keys));
      assert.match(await decrypt(await readSnapshotKeys(file('backup.key'))), /^a placeholder/);
      await assert.rejects(decrypt([]), NoMatchingKey);
    });

    if (release === '0.4.0') return;

    for (const [feature, which] of Object.entries({
      'existing-vpc': 'in an existing VPC, without a public domain and with pools that scale,',
      'without-nat': 'without a NAT gateway',
    }))
      test(`a zone ${which} needs no change`, () => {
        const stored = JSON.parse(open(feature).find('manifest.json')[1]);
        const manifest = parseStoredDocument(zoneManifestSchema, stored, 'it');
        const { spec, facts } = manifest;
        assert.deepEqual(planUpdate(manifest, { spec, imageId: facts.imageId }, nodeUserData).moves, []);
      });

    test('a recovered application keeps pulling from the other registry', () => {
      const stored = JSON.parse(open('mapped-registry').find('services.json')[1]);
      const { from } = parseStoredDocument(servicesRecordSchema, stored, 'it').services.store.spec;
      assert.equal(mapImage('old.example.com/web:1', from.mapRegistry), 'new.example.com/copies/web:1');
    });

    test('a shared lease keeps out what its holders have locked, and admits another service', async () => {
      const { holding } = await readLockRecord(open('shared-lease').clients.s3, bucket, zone, signal);
      const at = '2030-01-01T00:00:00.000Z';
      const admits = (scope) => {
        const request = {
          operation: 'new',
          workflowId: 'new',
          firstRunId: '1',
          type: 'Any',
          askedAt: at,
          ...scope,
        };
        const lives = new Map([...holding.holders, request].map(({ operation }) => [operation, 'at work']));
        return nextLockState(holding, [request], { lives, at }).holders.some(
          ({ operation }) => operation === 'new',
        );
      };
      const locked = [{}, { part: 'joins' }, { services: ['web'] }, { services: ['application shop'] }];
      assert.deepEqual(locked.filter(admits), []);
      assert.ok(admits({ services: ['other'] }));
    });

    test('a backup that was rolled back under Object Lock is abandoned, despite its proof', async () => {
      const { clients, put } = memoryCloud();
      for (const [key, text] of [
        ...readSamples(join(folder, '../store')),
        ...open('locked-rollback').samples,
      ])
        put(key, text);
      const backups = await readBackups(s3BackupStore(clients.s3, bucket, signal), zone, Date.now());
      assert.deepEqual(
        backups.map(({ state }) => state),
        ['abandoned'],
      );
    });

    test("an application's unchanged file gives the stored manifests", async () => {
      const { clients, find } = open('application-bundle');
      const digest = basename(find('.sealed')[0], '.sealed');
      const texts = new Map();
      const written = parseAllDocuments(find('shop.yml')[1]).map((one) => one.toJS());
      const { shop } = await readApplication(written, { texts });
      const unpack = (text) => gunzipSync(Buffer.from(JSON.parse(text).packed, 'base64')).toString();
      assert.equal(
        unpack(texts.get(shop.from.bundle)),
        unpack(await openBundle(clients, bucket, digest, signal)),
      );
      assert.equal(shop.from.bundle === digest, !COMPRESSED_BY_ANOTHER_ZLIB.includes(release));
    });

    test("an application's manifests open under their stored digest, and only with their receipt", async () => {
      const { samples, find } = open('application-bundle');
      const { clients, objects, put } = memoryCloud();
      for (const [key, text] of [...readSamples(join(folder, '../store')), ...samples]) put(key, text);
      const use = { zone, services: ['shop'], bundle: basename(find('.sealed')[0], '.sealed') };
      const inspect = () =>
        new MockActivityEnvironment().run(bundleQueries(clients, { bucket })['manifests.inspect'], use);
      assert.deepEqual(await inspect(), {});
      objects.delete(find('.receipt')[0]);
      await assert.rejects(inspect(), /not uploaded for this zone/);
    });

    test("the control plane's record leads to its settings and report, which decrypt", async () => {
      const { clients, find } = open('control-plane');
      const sample = (name) => JSON.parse(find(name)[1]);
      const { wanted } = await readInstallation({ aws: clients, bucket });
      const store = bucketOfSealedObjects(bucket, sample('sealed-objects.json'));
      assert.deepEqual(await readSettings(store, wanted), sample('decrypted/settings.json'));
      assert.deepEqual(await readReport(store), sample('decrypted/report.json'));
    });

    test("a command waits for the holder of the control plane's lock, and then takes over", async () => {
      const lock = new InstallationLock({ aws: open('control-plane').clients, bucket }, 'another command', 5);
      const lines = [];
      await lock.acquire((line) => lines.push(line));
      await lock.release();
      assert.deepEqual(lines, ["checking whether alice's update is still running"]);
    });
  });
}
