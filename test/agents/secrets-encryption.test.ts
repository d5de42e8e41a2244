/**
 * Turns on the encryption of Secrets on one director, with the real join agent, the image's units, etcd and API server,
 * in a network namespace. The tests build on each other.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, statSync } from 'node:fs';
import { after, before, test } from 'node:test';
import { etcdAccessLookup, withEtcdVoters } from '../../activities/cloud/etcd/client.ts';
import { connectKubernetes } from '../../activities/cloud/kubernetes/client.ts';
import { readEtcdUsage } from '../../activities/cloud/etcd/usage.ts';
import { secretMutations } from '../../activities/etcd/secret-mutations.ts';
import { etcdUpkeepMutations } from '../../activities/etcd/upkeep-mutations.ts';
import { encryptForMachine } from '../../activities/pki/seal-for-machine.ts';
import { deriveSecretboxKey } from '../../activities/pki/secrets-encryption.ts';
import { MACHINE_CONFIG_PATH } from '../../domain/machine-config.ts';
import {
  directorEncryptionKeys,
  ENCRYPTION_CONFIG_PATH,
  SECRETS_ENCRYPTION_KEY,
} from '../../domain/pki/secrets-encryption.ts';
import { inActivity } from '../activities/run-handler.ts';
import { until } from '../system/cli.ts';
import { openDirector, type Director } from './director-fixture.ts';
import { machineConfig, requestsIn } from './machine-fixture.ts';
import { deadlineMs } from '../waiting.ts';

const PRIVATE_IP = '172.16.0.70';
const VALUE = 'a value that no snapshot may contain';
/** More than two pages. */
const NAMES = Array.from({ length: 90 }, (_, at) => `secret-${at}`);

if (process.env['ZONEWRIGHT_TEST_INSIDE'] === undefined) {
  test(
    'a director starts to encrypt Secrets, with real etcd and Kubernetes',
    { timeout: deadlineMs(400) },
    () => {
      const inside = `ip link set lo up && ip addr add ${PRIVATE_IP}/32 dev lo && exec "$0" --test --test-force-exit "$1"`;
      const { status, stdout } = spawnSync(
        'unshare',
        ['--net', 'sh', '-c', inside, process.execPath, import.meta.filename],
        {
          env: { ...process.env, ZONEWRIGHT_TEST_INSIDE: '1', NODE_TEST_CONTEXT: undefined },
          encoding: 'utf8',
        },
      );
      assert.equal(status, 0, stdout);
      assert.match(stdout, /pass 6/);
    },
  );
} else {
  insideNamespace();
}

function insideNamespace(): void {
  let director: Director;
  let joining: Promise<void>;
  before(async () => {
    director = await openDirector(PRIVATE_IP);
  });
  after(() => director.stop());

  const credentials = (caFile: string, name: string) => ({
    caFile: director.at(caFile),
    certFile: director.at(`/etc/kubernetes/pki/${name}.crt`),
    keyFile: director.at(`/etc/kubernetes/pki/${name}.key`),
  });
  const kubernetes = () => ({
    server: 'https://127.0.0.1:6443',
    ...credentials('/etc/kubernetes/pki/ca.crt', 'bootstrap-admin'),
  });
  const etcd = () => ({
    endpoints: [`https://${PRIVATE_IP}:2379`],
    ...credentials('/etc/etcd/pki/ca.crt', 'apiserver-etcd-client'),
  });
  const core = () => connectKubernetes(kubernetes(), new AbortController().signal).core;
  const probe = () =>
    inActivity(() => secretMutations(kubernetes(), etcd())['secrets.probe']({ address: PRIVATE_IP }));
  /** Rewrites a single page. */
  const rewrite = (from = '') =>
    inActivity(() => secretMutations(kubernetes(), etcd(), 0)['secrets.rewrite']({ from }));
  const readValue = async (name: string) =>
    atob((await core().readNamespacedSecret({ namespace: 'default', name })).data?.['value'] ?? '');

  function snapshotHasValue(): boolean {
    const { endpoints, caFile, certFile, keyFile } = etcd();
    const file = director.at('/snapshot.db');
    const options = [
      `--endpoints=${endpoints.join()}`,
      `--cacert=${caFile}`,
      `--cert=${certFile}`,
      `--key=${keyFile}`,
    ];
    const saved = spawnSync(director.tools['etcdctl'] ?? '', [...options, 'snapshot', 'save', file]);
    assert.equal(saved.status, 0, String(saved.stderr));
    return readFileSync(file).includes(VALUE);
  }

  test('without the setting, Secrets are found in a snapshot', async () => {
    await director.join();
    for (const name of [...NAMES, 'deleted']) {
      const body = { metadata: { name }, immutable: name === NAMES[1], stringData: { value: VALUE } };
      await core().createNamespacedSecret({ namespace: 'default', body });
    }
    await core().deleteNamespacedSecret({ namespace: 'default', name: 'deleted' });
    assert.ok(snapshotHasValue());
  });

  test('a director with the key writes unencrypted until it is told otherwise, and a rewrite says so', async () => {
    const { store, machine, running, authorities } = director;
    const config = machineConfig('director', PRIVATE_IP);
    const text = JSON.stringify({ ...config, cluster: { ...config.cluster, encryptSecrets: true } });
    machine.files.write({ path: MACHINE_CONFIG_PATH, text });
    await assert.rejects(director.join(), /Cannot find the key that encrypts Secrets/);

    const { id, sealedFor } = SECRETS_ENCRYPTION_KEY;
    const key = deriveSecretboxKey(authorities.services.keyPem);
    const settings = JSON.stringify({ keys: [key], write: 'plain' });
    const sealed = encryptForMachine(requestsIn(store).get(sealedFor) ?? '', id, settings);
    store.objects.set(directorEncryptionKeys(store.keys).sealed, JSON.stringify(sealed));
    joining = director.join();
    await until('the key', 30, async () => machine.files.read(ENCRYPTION_CONFIG_PATH)?.includes(key.secret));
    assert.equal(statSync(director.at(ENCRYPTION_CONFIG_PATH)).mode & 0o777, 0o600);
    assert.ok(![...store.objects.values()].some((object) => object.includes(key.secret)));

    // In a zone, the director is a new machine.
    const apiServer = running.get('kube-apiserver.service') ?? assert.fail();
    apiServer.kill('SIGKILL');
    await once(apiServer, 'exit');
    await until('the API server', 90, async () => (await readValue('secret-0')) === VALUE);
    await assert.rejects(probe(), { type: 'NotYet', message: /to load its encryption key/ });
    await assert.rejects(rewrite(), {
      type: 'GateFailed',
      message: /"default\/secret-0": an API server stored it unencrypted/,
    });
  });

  test('once told, the API server encrypts without a restart', async () => {
    const { store, running } = director;
    const { pid } = running.get('kube-apiserver.service') ?? assert.fail();
    store.objects.set(directorEncryptionKeys(store.keys).writeEncrypted, '{}');
    await joining;
    await until('the probe to pass', 120, () => probe().then(() => true), 3_000);
    assert.equal(running.get('kube-apiserver.service')?.pid, pid);
    assert.deepEqual((await core().listNamespacedSecret({ namespace: 'kube-system' })).items, []);
  });

  test('the rewrite goes through all pages, changes no value, and finds nothing the second time', async () => {
    const pass = async (from = ''): Promise<number[]> => {
      const { rewritten, next } = await rewrite(from);
      return [rewritten, ...(next === undefined ? [] : await pass(next))];
    };
    assert.deepEqual(await pass(), [40, 40, 10]);
    assert.deepEqual(await pass(), [0, 0, 0]);
    for (const name of NAMES) assert.equal(await readValue(name), VALUE);
  });

  test('old revisions stay in a snapshot until etcd is compacted and defragmented', async () => {
    assert.ok(snapshotHasValue());
    const { members, revision } = await readEtcdUsage(etcd(), 'kubernetes');
    const upkeep = etcdUpkeepMutations(etcdAccessLookup({ kubernetes: etcd() }));
    for (const { id } of members)
      await inActivity(() =>
        upkeep['etcd.defragment']({ cluster: 'kubernetes', id, compactTo: revision ?? '' }),
      );
    assert.ok(!snapshotHasValue());
    assert.equal(await readValue('secret-0'), VALUE);
  });

  test('a Secret that the API server refuses to rewrite is named, with the reason', async () => {
    const orphan = {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { namespace: 'gone', name: 'orphan', uid: '1' },
      type: 'Opaque',
    };
    await withEtcdVoters(etcd(), async (client) =>
      client.put('/registry/secrets/gone/orphan').value(JSON.stringify(orphan)),
    );
    await assert.rejects(rewrite('gone/'), {
      type: 'GateFailed',
      message: /Cannot encrypt Secret "gone\/orphan": .*"gone" not found/,
    });
  });
}
