import { withTemporal } from '../../connections/session.ts';
import { awsProxy, json, until } from '../system/cli.ts';

/**
 * Starts a join for which EC2 has no capacity, and runs `meanwhile` once that join asks what to do.
 *
 * @param args the arguments of `node join`
 * @param types the instance types that have no capacity until `meanwhile` ends, or calls `awsProxy().exhaust([])`
 */
export async function whileJoinAsks(args: string[], types: string[], meanwhile) {
  await awsProxy().exhaust(types.map((instanceType) => ({ instanceType })));
  try {
    const { operation } = await json('node', 'join', ...args, '--yes', '--detach');
    await withTemporal(async ({ client }) => {
      const handle = client.workflow.getHandle(operation);
      await until('the question', 120, async () => (await handle.query('explain')).question);
      await meanwhile(handle);
    });
  } finally {
    await awsProxy().exhaust([]);
  }
}
