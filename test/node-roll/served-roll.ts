/** A played cluster, and a user whose context has a running control plane. */
import { attachCommand, ClusterUser } from '../attached/user.ts';
import { openTestStore } from '../machine/stand-ins.ts';
import { PlayedCluster, workload } from './played-cluster.ts';
import { RollUser } from './roll-user.ts';

export const ROLL = 'node roll --run ./action --expect reboot --soak 1s --yes';

export async function startServedRoll(stack: AsyncDisposableStack) {
  const cluster = stack.adopt(await PlayedCluster.start(), (one) => one.stop());
  for (const name of ['w1', 'w2']) await cluster.addNode(name);
  await cluster.apply('shop', workload('Deployment', 'cart'));
  const store = stack.use(await openTestStore());
  const operator = stack.adopt(new ClusterUser(), (one) => one.close());
  await operator.good(...attachCommand(cluster, store), '--no-kubeconfig');
  await operator.useFreePorts();
  await operator.serve();
  const user = await RollUser.of(cluster);
  user.env = { ...user.env, ...operator.env };
  return { cluster, operator, user };
}
