/** A restore of a whole cluster tries the node's encryption keys on the backup before it stops anything. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { promisify } from 'node:util';
import { Server, ServerCredentials, status } from '@grpc/grpc-js';
import type { StaticPod } from '../../domain/kubeadm/static-pods.ts';
import { checkEncryptionKeys, readUsedKeys } from '../../workers/cluster-restore/encryption-keys.ts';
import { startEtcd } from '../activities/etcd-fixture.ts';

const KEY = '0123456789abcdefghijklmnopqrstuv';
/** What kube-apiserver 1.34 wrote to etcd after the prefix, cut short except for KMS. aesgcm had the first half of the key. */
const WRITTEN = {
  aescbc: '1hFOMMzV3jGrC6S9ylRDDFkpz1ia/z1EFEmiIoYH6g2A1M327CTxrln/23m6i9xYchLH0cmdApJoJ5Cm',
  aesgcm: 'iVPypOVV8zIJmrPe0CcI5SUdF3RIv9HxzsDdLmmzxqCpb4/HY8ESpSKaOf+8oZZQmlL+fDIzo+xcSnPu',
  secretbox: 'tGq72YLkS3H6MPkKp7xnjfECOIXFWVRnKSea+j27bkSKB9z7T4W9GQMQqkOVJOUDtxivZ677baXKjSMW',
  kms: 'CqABXhaqKzLOFfoSnpED0DXulEKFT1o7h0YeeAo3LGIS9YqHZLBOmmOg3PEQj65SN/3lt9RMinutNPIDOUtmuyYAXzpTlXgTnRyk127K/innUAJzfI+I3t85lZ8UNe987Ob4/iFDH0H33foNzI0sUun7sW+Bvy70B3ZO5mg3frQyXFRs5jdewVqXkeg9BgfBPqUhXE41G/6LHnOklZNwfEwhQhIFa2V5LTEaIFMGQOlOhoRI+MeUCeih+xX+dmG+nVZaPH7UkOE2GDbEIhUKDWEuZXhhbXBsZS5jb20SBG5vdGUoAQ==',
};
/** What that API server then sent to its plugin. The request has a random id. */
const KMS_REQUEST =
  'CiBTBkDpToaESPjHlAnoofsV/nZhvp1WWjx+1JDhNhg2xBIkODAzODU3NDktYjU3NC00OTdlLTkzMGItNGM3NWM4N2FmN2Q2GgVrZXktMSIVCg1hLmV4YW1wbGUuY29tEgRub3Rl';

const valueOf = (provider: string, name: string): Buffer =>
  Buffer.concat([
    Buffer.from(`k8s:enc:${provider}:${provider === 'kms' ? 'v2' : 'v1'}:${name}:`),
    Buffer.from(WRITTEN[provider], 'base64'),
  ]);
const aescbc = (...names: string[]): object => ({
  aescbc: { keys: names.map((name) => ({ name, secret: btoa(KEY) })) },
});
const KMS = { kms: { apiVersion: 'v2', name: 'vault', endpoint: 'unix:///etc/enc/kms.sock' } };

const folder = mkdtempSync(join(tmpdir(), 'zonewright-keys-'));
after(() => rmSync(folder, { recursive: true }));
const apiServer: StaticPod = {
  image: 'kube-apiserver',
  command: ['kube-apiserver', '--encryption-provider-config=/etc/enc/keys.yaml'],
  mounts: [{ name: 'enc', hostPath: folder, type: '', mountPath: '/etc/enc', readOnly: true }],
};

function configure(...providers: object[]): void {
  const resources = [{ resources: ['*.*'], providers: [...providers, { identity: {} }] }];
  writeFileSync(join(folder, 'keys.yaml'), JSON.stringify({ kind: 'EncryptionConfiguration', resources }));
}

const usedBy = (resource: string, provider: string, key: string) => [
  { provider, key, resource, sample: valueOf(provider, key) },
];

test('a missing key of a Secret refuses the restore, and that of another kind is a warning', async (t) => {
  const etcd = await startEtcd();
  t.after(() => etcd.stop());
  // The old key is beyond the first page.
  for (let at = 0; at < 150; at++)
    await etcd.client.put(`/registry/secrets/a/${at}`).value(valueOf('aescbc', 'new'));
  await etcd.client.put('/registry/secrets/b/dated').value(valueOf('aescbc', 'clé-10:00:00Z'));
  await etcd.client.put('/registry/secrets/z/last').value(valueOf('aescbc', 'old'));
  await etcd.client.put('/registry/example.com/widgets/a/one').value(valueOf('aescbc', 'other'));
  await etcd.client.put('/registry/configmaps/a/plain').value('k8s\0k8s:enc:aescbc:v1:quoted:data');
  const used = await readUsedKeys(etcd.client, t.signal);

  const checkWith = (...providers: object[]): Promise<string[]> => {
    configure(...providers, aescbc('clé-10:00:00Z'));
    return checkEncryptionKeys(apiServer, used);
  };
  assert.deepEqual(await checkWith(aescbc('new', 'old', 'other')), []);
  await assert.rejects(
    checkWith(aescbc('new', 'other')),
    /secrets .* aescbc key "old", which \S+keys\.yaml lacks/,
  );
  assert.match(
    (await checkWith(aescbc('new', 'old'))).join('\n'),
    /^[^\n]* aescbc key "other"[^\n]*unreadable$/,
  );
  assert.match((await checkWith({ unknown: {} })).join(), /were not compared/);
  await assert.rejects(
    checkEncryptionKeys({ ...apiServer, command: ['kube-apiserver'] }, used),
    /has no --encryption-provider-config/,
  );
});

for (const [provider, key] of Object.entries({ aescbc: KEY, aesgcm: KEY.slice(0, 16), secretbox: KEY }))
  test(`a wrong ${provider} key with the right name refuses the restore, unless the user accepts it`, async () => {
    const secrets = usedBy('secrets', provider, 'key1');
    configure({ [provider]: { keys: [{ name: 'key1', secret: btoa(key) }] } });
    assert.deepEqual(await checkEncryptionKeys(apiServer, secrets), []);
    configure({ [provider]: { keys: [{ name: 'key1', secret: btoa(key.replace('0', '1')) }] } });
    await assert.rejects(checkEncryptionKeys(apiServer, secrets), /has a different key of that name/);
    assert.match((await checkEncryptionKeys(apiServer, secrets, true)).join(), /unreadable$/);
    assert.match(
      (await checkEncryptionKeys(apiServer, usedBy('pods', provider, 'key1'))).join(),
      /unreadable$/,
    );
  });

const asIs = (bytes: Buffer): Buffer => bytes;
const withoutId = (request: Buffer): string => request.toString('latin1').replace(/[\da-f-]{36}/, '');

test('a KMS plugin that is absent or does not decrypt is a warning', async (t) => {
  configure(KMS);
  const check = async () => (await checkEncryptionKeys(apiServer, usedBy('secrets', 'kms', 'vault'))).join();
  assert.match(await check(), /kms key "vault", and may be unreadable.*ENOENT/);

  const plugin = new Server();
  t.after(() => plugin.forceShutdown());
  let known = withoutId(Buffer.from(KMS_REQUEST, 'base64'));
  const decrypt = ({ request }, reply) =>
    reply(
      withoutId(request) === known ? null : { code: status.UNKNOWN, details: 'no such key' },
      Buffer.alloc(0),
    );
  plugin.register('/v2.KeyManagementService/Decrypt', decrypt, asIs, asIs, 'unary');
  await promisify(plugin.bindAsync.bind(plugin))(
    `unix://${folder}/kms.sock`,
    ServerCredentials.createInsecure(),
  );
  assert.equal(await check(), '');
  known = '';
  assert.match(await check(), /may be unreadable.*no such key/);
});
