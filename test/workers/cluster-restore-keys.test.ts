/** A restore of a whole cluster compares the backup's encryption keys with the node's before it stops anything. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { StaticPod } from '../../domain/kubeadm/static-pods.ts';
import { checkEncryptionKeys, readUsedKeys } from '../../workers/cluster-restore/encryption-keys.ts';
import { startEtcd } from '../activities/etcd-fixture.ts';

const secret = Buffer.alloc(32).toString('base64');
const aescbc = (...names: string[]): object => ({
  aescbc: { keys: names.map((name) => ({ name, secret })) },
});
const KMS = { kms: { apiVersion: 'v2', name: 'vault', endpoint: 'unix:///run/kms.sock' } };

test('a missing key of a Secret refuses the restore, and that of another kind is a warning', async (t) => {
  const etcd = await startEtcd();
  t.after(() => etcd.stop());
  // The prefixes are those in Kubernetes' guides to encryption at rest. The old key is beyond the first page.
  for (let at = 0; at < 150; at++)
    await etcd.client.put(`/registry/secrets/a/${at}`).value('k8s:enc:aescbc:v1:new:data');
  await etcd.client.put('/registry/secrets/b/dated').value('k8s:enc:aescbc:v1:clé-10:00:00Z:data');
  await etcd.client.put('/registry/secrets/z/last').value('k8s:enc:aescbc:v1:old:data');
  await etcd.client.put('/registry/example.com/widgets/a/one').value('k8s:enc:kms:v2:vault:data');
  await etcd.client.put('/registry/configmaps/a/plain').value('k8s\0k8s:enc:aescbc:v1:quoted:data');
  const used = await readUsedKeys(etcd.client, t.signal);

  const apiServer: StaticPod = {
    image: 'kube-apiserver',
    command: ['kube-apiserver', '--encryption-provider-config=/etc/enc/keys.yaml'],
    mounts: [{ name: 'enc', hostPath: etcd.folder, type: '', mountPath: '/etc/enc', readOnly: true }],
  };
  const checkWith = (...providers: object[]): Promise<string[]> => {
    const resources = [
      { resources: ['*.*'], providers: [...providers, aescbc('clé-10:00:00Z'), { identity: {} }] },
    ];
    writeFileSync(
      join(etcd.folder, 'keys.yaml'),
      JSON.stringify({ kind: 'EncryptionConfiguration', resources }),
    );
    return checkEncryptionKeys(apiServer, used);
  };
  assert.deepEqual(await checkWith(aescbc('new', 'old'), KMS), []);
  await assert.rejects(
    checkWith(aescbc('new'), KMS),
    /secrets .* aescbc key "old", which \S+keys\.yaml lacks/,
  );
  assert.match(
    (await checkWith(aescbc('new', 'old'))).join('\n'),
    /^[^\n]* kms key "vault"[^\n]*unreadable$/,
  );
  assert.match((await checkWith({ unknown: {} })).join(), /were not compared/);
  await assert.rejects(
    checkEncryptionKeys({ ...apiServer, command: ['kube-apiserver'] }, used),
    /has no --encryption-provider-config/,
  );
});
