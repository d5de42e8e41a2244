/** Records the bucket of an attached cluster: this checkout's CLI backs up a real kubeadm control plane, with encryption. */
import { randomBytes } from 'node:crypto';
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { GetObjectCommand, ListObjectsV2Command } from '@aws-sdk/client-s3';
import { startKubeadmCluster } from '../attached/kubeadm.ts';
import { attachCommand, ClusterUser } from '../attached/user.ts';
import { BUCKET, openTestStore, type TestStore } from '../machine/stand-ins.ts';

const README = `\`test/releases/record-attached.ts\` made these files with this release's CLI. Do not edit them.
\`bucket/\` is the whole bucket after an attached kubeadm cluster was backed up; \`%3A\` in a name stands for a colon.
\`metadata.json\` has the S3 metadata of each object. \`backup.key\` decrypts the snapshot, and \`encryption.yaml\` its
Secrets. The keys are for tests and protect nothing.
`;

const encryptionConfiguration = () =>
  JSON.stringify({
    apiVersion: 'apiserver.config.k8s.io/v1',
    kind: 'EncryptionConfiguration',
    resources: [
      {
        resources: ['secrets'],
        providers: [{ aescbc: { keys: [{ name: 'one', secret: randomBytes(32).toString('base64') }] } }],
      },
    ],
  });

export async function recordAttachedBucket(folder: string): Promise<void> {
  await using store = await openTestStore();
  const cluster = await startKubeadmCluster({ encryptionConfiguration: encryptionConfiguration() });
  const user = new ClusterUser();
  try {
    await cluster.kubectl('create', 'namespace', 'shop');
    await cluster.kubectl(
      '-n=shop',
      'create',
      'secret',
      'generic',
      'db',
      '--from-literal=password=correct-horse',
    );
    const keyFile = join(folder, 'backup.key');
    mkdirSync(folder, { recursive: true });
    writeFileSync(keyFile, randomBytes(32).toString('base64'));
    writeFileSync(join(folder, 'README.md'), README);
    copyFileSync(cluster.encryptionConfigFile, join(folder, 'encryption.yaml'));
    await user.good(
      ...attachCommand(cluster, store),
      `--key-file=${keyFile}`,
      `--kubeconfig=${cluster.kubeconfig}`,
      `--encryption-config=${cluster.encryptionConfigFile}`,
    );
    await user.useFreePorts();
    await user.serve();
    await user.good('etcd', 'backup', 'prod');
    await user.good('etcd', 'backup', 'prod', '--every=7d');
    await copyBucket(store, folder);
  } finally {
    await user.close();
    await cluster.stop();
  }
}

async function copyBucket({ client }: TestStore, folder: string): Promise<void> {
  const { Contents = [] } = await client.send(new ListObjectsV2Command({ Bucket: BUCKET }));
  const metadata = {};
  for (const { Key } of Contents) {
    const { Body, Metadata } = await client.send(new GetObjectCommand({ Bucket: BUCKET, Key }));
    const file = join(folder, 'bucket', Key.replaceAll(':', '%3A'));
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, await Body.transformToByteArray());
    metadata[Key] = Metadata;
  }
  writeFileSync(join(folder, 'metadata.json'), JSON.stringify(metadata, undefined, 1));
}
