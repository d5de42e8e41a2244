/** Today's CLI opens the encrypted backup that each release made of an attached cluster, with only the bucket and the keys. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { obtainAllTools } from '../../toolchain/index.ts';
import { ClusterUser } from '../attached/user.ts';
import { BUCKET, openTestStore } from '../machine/stand-ins.ts';

const RELEASES = join(import.meta.dirname, '../fixtures/releases');
const { etcdutl } = await obtainAllTools(['etcd', 'etcdutl', 'kube-apiserver', 'kubectl']);

for (const folder of globSync('*/attached-cluster', { cwd: RELEASES }))
  test(`the backup in ${folder} is proven, downloads, and has its Secret`, async (t) => {
    const sample = (name: string) => join(RELEASES, folder, name);
    await using store = await openTestStore();
    for (const [Key, Metadata] of Object.entries(JSON.parse(readFileSync(sample('metadata.json'), 'utf8')))) {
      const Body = readFileSync(sample(`bucket/${Key.replaceAll(':', '%3A')}`));
      await store.client.send(new PutObjectCommand({ Bucket: BUCKET, Key, Body, Metadata }));
    }
    const user = new ClusterUser();
    t.after(() => user.close());

    const bucket = [`--store=s3://${BUCKET}`, `--store-endpoint=${store.endpoint}`];
    const download = ['etcd', 'download', 'prod', 'latest', 'snapshot.db', ...bucket];
    assert.match((await user.run(...download)).stderr, /it is encrypted with key \w+; specify its file/);
    const { state } = JSON.parse(
      await user.good(...download, `--key-file=${sample('backup.key')}`, '--json'),
    );
    assert.equal(state, 'proven');
    // etcdutl verifies the snapshot's own checksum.
    execFileSync(etcdutl, ['snapshot', 'restore', 'snapshot.db', '--data-dir=restored'], {
      cwd: user.folder,
      stdio: 'pipe',
    });

    const getPassword = ['kubectl', '-n=shop', 'get', 'secret', 'db', '-o=jsonpath={.data.password}'];
    const open = ['etcd', 'open', 'snapshot.db', `--encryption-config=${sample('encryption.yaml')}`];
    assert.equal(atob(await user.good(...open, '--', ...getPassword)), 'correct-horse');
  });
