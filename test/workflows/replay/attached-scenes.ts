/** Records the operations that serve an attached cluster. */
import { Client, Connection } from '@temporalio/client';
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ATTACHED_CLUSTER_OPERATIONS } from '../../../domain/attached-cluster.ts';
import { obtainAllTools } from '../../../toolchain/index.ts';
import { startKubeadmCluster } from '../../attached/kubeadm.ts';
import { attachCommand, ClusterUser } from '../../attached/user.ts';
import { openTestStore } from '../../machine/stand-ins.ts';
import { recordLatest } from './histories.ts';

export async function recordAttached(): Promise<void> {
  await obtainAllTools(['temporal', 'etcd', 'etcdutl']);
  await using stack = new AsyncDisposableStack();
  const cluster = stack.adopt(await startKubeadmCluster({}), (one) => one.stop());
  const store = stack.use(await openTestStore());
  const user = stack.adopt(new ClusterUser(), (one) => one.close());
  writeFileSync(join(user.folder, 'backup.key'), randomBytes(32).toString('base64'));
  await user.good(
    ...attachCommand(cluster, store),
    '--key-file=backup.key',
    `--kubeconfig=${cluster.kubeconfig}`,
  );
  await user.useFreePorts();
  await user.serve();

  await cluster.kubectl('create', 'configmap', 'recorded', '--from-literal=value=1');
  await user.good('etcd', 'backup', 'prod');
  await user.good('etcd', 'prove', 'prod', 'latest', '--yes');
  await cluster.kubectl('label', 'configmap', 'recorded', 'changed=yes');
  await user.good('etcd', 'restore', 'prod', 'latest', '--namespace=default', '--yes');

  const connection = stack.adopt(await Connection.connect({ address: user.addresses.temporal }), (one) =>
    one.close(),
  );
  for (const type of ATTACHED_CLUSTER_OPERATIONS)
    await recordLatest(new Client({ connection }), `${type}-attached`);
}
