import { BORDERS_PREFIX, routerReportKey } from '../../domain/discovery/keys.ts';
import { borderSchema } from '../../domain/discovery/values.ts';
import type { EtcdAccess } from '../cloud/etcd/client.ts';
import { readEtcdKeysWithPrefix, withDiscoveryEtcd } from '../cloud/etcd/discovery.ts';
import { asActivity } from '../runtime/failures.ts';

export const routerMutations = (discovery: EtcdAccess) => ({
  /**
   * Asks a border's router to close each keep-alive connection after its next response. The request is a flag in the
   * router's own report, the one key that the etcd user of every release's router may watch.
   */
  'router.reconnect': asActivity(
    'ask the router to close its connections',
    ({ machine }: { readonly machine: string }) =>
      withDiscoveryEtcd(discovery, async (client): Promise<void> => {
        for (const { key: border, value } of (await readEtcdKeysWithPrefix(client, BORDERS_PREFIX)).entries) {
          if (borderSchema.parse(JSON.parse(value)).name !== machine) continue;
          const key = routerReportKey(border.slice(BORDERS_PREFIX.length));
          const report = await client.get(key).json();
          if (report === null) continue;
          await client
            .put(key)
            .value(JSON.stringify({ ...report, reconnect: true }))
            .ignoreLease()
            .exec();
        }
      }),
  ),
});
