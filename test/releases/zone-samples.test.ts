/** Today's code opens the zone store that each release wrote for a real zone. `zone-samples-on-machines` restores the backups. */
import assert from 'node:assert/strict';
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { CreateAliasCommand, CreateKeyCommand } from '@aws-sdk/client-kms';
import { MockActivityEnvironment } from '@temporalio/testing';
import { s3BackupStore } from '../../activities/cloud/store/backups.ts';
import { backupMutations } from '../../activities/etcd/backup-mutations.ts';
import { loadCaKeyPair } from '../../activities/pki/authority-store.ts';
import { recoveryKeyQueries } from '../../activities/pki/recovery-key-queries.ts';
import { encryptionConfigurationFor } from '../../activities/pki/secrets-encryption.ts';
import { readStoredSecret } from '../../activities/pki/stored-secrets.ts';
import { readBackups } from '../../connections/backups/catalogue.ts';
import { requireProvenSnapshot } from '../../domain/plans/etcd/restore.ts';
import { isOlderRelease } from '../../domain/release.ts';
import { STANDBY_LIST_ID, standbyListSchema } from '../../domain/services/state/standby.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import { SECRETS_KMS_KEY_ALIAS } from '../../domain/store/keys.ts';
import { zoneManifestSchema, zoneOverview } from '../../domain/zone/state/zone-manifest.ts';
import { planOperation } from '../../planning/plan-operation.ts';
import { obtainAllTools, SANDBOX_KUBERNETES } from '../../toolchain/index.ts';
import { startCloud, type Cloud } from '../activities/emulator.ts';
import { zonewright } from '../clients/cli/cli.ts';
import { documentsAmong, lostIn } from './stored-documents.ts';
import {
  documentOf,
  loadZoneSample,
  readZoneSample,
  SAMPLE_VALUES,
  SAMPLE_ZONE as zone,
  SAMPLED_RELEASES,
  userFileOf,
  zoneFileOf,
  zoneSampleFolder,
} from './zone-sample.ts';

const tools = await obtainAllTools(['etcd', 'etcdutl', 'kube-apiserver', 'kubectl']);
const { signal } = new AbortController();
const inActivity = (activity, input) => new MockActivityEnvironment().run(activity, input);

/** Objects without a schema: certificates, logs, snapshots, markers, and the plans and checkpoints of ended operations. */
const WITHOUT_SCHEMA =
  /\.(pem|pub|db|txt|receipt|jsonl\.gz)$|\/(log|digest-key|(plan|leases)\.json)$|\/\.(by-end|temporal)\/|^store\/services\//;

for (const release of SAMPLED_RELEASES)
  suite(`the zone of ${release}`, () => {
    const sample = readZoneSample(zoneSampleFolder(release));
    const { bucket } = sample;
    const services = userFileOf(release, 'services.yml');
    const hasRecoverySet = !isOlderRelease(release, '0.3.0');
    const openCa = (profile: string) =>
      loadCaKeyPair(cloud.clients, { bucket, prefix: `zones/${zone}/pki`, profile }, signal);
    let cloud: Cloud;
    let home;
    let context;
    let backup;

    before(async () => {
      home = mkdtempDisposableSync(join(tmpdir(), 'zonewright-sample-'));
      cloud = await startCloud();
      await cloud.bucket(bucket);
      const { s3, kms } = cloud.clients;
      const { KeyMetadata } = await kms.send(new CreateKeyCommand({}));
      await kms.send(
        new CreateAliasCommand({ AliasName: SECRETS_KMS_KEY_ALIAS, TargetKeyId: KeyMetadata.KeyId }),
      );
      await loadZoneSample(cloud.clients, sample);
      [backup] = await readBackups(s3BackupStore(s3, bucket, signal), zone, Date.now());
      context = {
        temporal: { address: '127.0.0.1:1', namespace: 'dev' },
        aws: cloud.aws,
        store: { bucket },
        environment: { name: 'dev', domain: 'dev.zonewright.test' },
      };
      mkdirSync(join(home.path, 'contexts'));
      writeFileSync(join(home.path, 'contexts/sample.yaml'), JSON.stringify(context));
    });
    after(async () => {
      await cloud.stop();
      home.remove();
    });

    async function cli(...args: string[]): Promise<string> {
      const env = { ZONEWRIGHT_HOME: home.path, ZONEWRIGHT_CONTEXT: 'sample' };
      const { code, stdout, stderr } = await zonewright(args, { env });
      assert.equal(code, 0, stderr);
      return stdout;
    }

    test('every document is read, and no value is lost', () => {
      const texts = new Map(sample.objects.map(({ key, body }) => [`store/${key}`, body]));
      const documents = documentsAmong(texts);
      const unread = [...texts.keys()].filter((path) => !documents.some((one) => one.path === path));
      assert.deepEqual(
        unread.filter((path) => !WITHOUT_SCHEMA.test(path)),
        [],
      );
      for (const { path, text, schema } of documents) {
        // A standby list is among a machine's secrets, but is not encrypted.
        const reader = path.endsWith(`/${STANDBY_LIST_ID}.json`) ? standbyListSchema : schema;
        assert.deepEqual(lostIn(parseStoredJsonText(reader, text, path), JSON.parse(text)), [], path);
      }
    });

    test('the backup is listed as proven, and its zone could restore it', async () => {
      const { backups } = JSON.parse(await cli('etcd', 'backups', zone, '--json'));
      assert.deepEqual(
        backups.map((one) => [one.backup, one.state]),
        [[documentOf(sample, '/backup.json').backup, 'proven']],
      );
      const manifest = parseStoredJsonText(
        zoneManifestSchema,
        JSON.stringify(documentOf(sample, '/manifest.json')),
        zone,
      );
      assert.equal(requireProvenSnapshot(zoneOverview(manifest), backup).sha256, backup.snapshot.sha256);
    });

    test('the backup is proven again, with a real etcd', async () => {
      const readKey = async () => encryptionConfigurationFor((await openCa('secrets-encryption')).keyPem);
      const access = {
        s3: cloud.clients.s3,
        scratch: { folder: home.path, etcd: tools.etcd, etcdutl: tools.etcdutl },
        apiServer: { path: tools['kube-apiserver'], readKey },
      };
      const { verdict, checks } = await inActivity(backupMutations(undefined, access)['etcd.prove'], {
        bucket,
        folder: backup.folder,
        backup: backup.backup,
        operation: 'prove',
        ...(hasRecoverySet && { apiServer: { keyId: 'key' } }),
      });
      assert.equal(verdict, 'proven', JSON.stringify(checks));
      assert.equal(
        checks.some(({ check }) => check === 'Secret'),
        hasRecoverySet,
      );
    });

    test('"etcd open" reads its ConfigMap and its Secret', async () => {
      const open = ['etcd', 'open', 'latest', `--zone=${zone}`, `--kubernetes-version=${SANDBOX_KUBERNETES}`];
      const get = ['kubectl', 'get', 'configmap/books', 'secret/books', '-o=json'];
      const { items } = JSON.parse(await cli(...open, '--', ...get));
      assert.deepEqual(
        items.map(({ data }) => data),
        [{ title: SAMPLE_VALUES.configMap }, { password: btoa(SAMPLE_VALUES.secret) }],
      );
    });

    test("the CAs' keys and the service's secret decrypt", async () => {
      const keys = sample.objects.filter(({ key }) => key.endsWith('/key.sealed'));
      assert.ok(keys.length >= 4);
      for (const { key } of keys) {
        const { certificatePem, keyPem } = await openCa(basename(dirname(key)));
        assert.ok(new X509Certificate(certificatePem).checkPrivateKey(createPrivateKey(keyPem)), key);
      }
      const secret = await readStoredSecret(cloud.clients, bucket, { name: 'password' }, signal);
      assert.equal(secret?.value, services.web.secrets && SAMPLE_VALUES.password);
    });

    function planRecovery() {
      const file = join(home.path, 'zone.yaml');
      const image = { id: cloud.front.sourceImageId };
      writeFileSync(file, zoneFileOf(release, 4, image));
      // No name server listens here.
      const dns = { resolvers: ['127.0.0.1:1'] };
      const sources = { context: { name: 'sample', ...context, dns }, progress: () => undefined };
      return planOperation(sources, 'RecoverZone', { file, fromBackup: zone });
    }

    if (hasRecoverySet)
      test('a new zone is planned from the backup, whose keys and manifests open', async () => {
        const { plan } = await planRecovery();
        const planned = /^ {2}services {2}(.*)$/m.exec(plan)[1];
        assert.deepEqual(planned.match(/\w+(?= ×)/g).toSorted(), Object.keys(services).toSorted());
        assert.match(planned, /web × 2/);
        await inActivity(recoveryKeyQueries(cloud.clients, { bucket })['recovery.keyOpens'], {
          zone,
          backup: backup.backup,
        });
      });
    else
      test('without a recovery set, a new zone is refused with the command that restores the backup', () =>
        assert.rejects(planRecovery(), /no recovery set.*"zonewright etcd restore zone03"/));
  });
