/** Records the operations that serve an attached cluster, a team's workflow with its child, and a reset. */
import { Client, Connection } from '@temporalio/client';
import { NativeConnection, Worker } from '@temporalio/worker';
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ATTACHED_CLUSTER_OPERATIONS } from '../../../domain/attached-cluster.ts';
import { obtainAllTools } from '../../../toolchain/index.ts';
import { startKubeadmCluster } from '../../attached/kubeadm.ts';
import { attachCommand, ClusterUser } from '../../attached/user.ts';
import { openTestStore } from '../../machine/stand-ins.ts';
import { outcomeOf, reset, resetPoints } from '../../temporal-buttons.ts';
import { toyBundle } from '../toy-bundle.ts';
import { recordHistory, recordLatest, runsOf } from './histories.ts';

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
  const client = new Client({ connection });
  for (const type of ATTACHED_CLUSTER_OPERATIONS) await recordLatest(client, `${type}-attached`);

  await cluster.kubectl('delete', 'configmap', 'recorded');
  await recordTeam(client, user.addresses.temporal);
  await user.good('etcd', 'backup', 'prod');
  await recordReset(client);
}

async function recordTeam(client: Client, address: string): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const connection = stack.adopt(await NativeConnection.connect({ address }), (one) => one.close());
  const workflowBundle = await toyBundle('test/workflows/replay/toys-team.ts', []);
  const worker = await Worker.create({ connection, workflowBundle, taskQueue: 'team' });
  const team = await client.workflow.start('ToyTeam', {
    taskQueue: 'team',
    workflowId: 'team',
    args: ['prod'],
  });
  await worker.runUntil(team.result());
  console.log(await recordHistory('ToyTeam-approved', team));
  await recordLatest(client, 'RestoreObjects-as-a-child');
}

/** A reset run has the original's run id, so the latest backup must not have been recorded. */
async function recordReset(client: Client): Promise<void> {
  const [ended] = await runsOf(client, `WorkflowType = 'EtcdBackupRestore'`);
  const points = await resetPoints(ended);
  const run = await reset(client, await ended!.describe(), points[Math.floor(points.length / 2)]!);
  await outcomeOf(run);
  console.log(await recordHistory('EtcdBackupRestore-reset-after-its-end', run));
}
