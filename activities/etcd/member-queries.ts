import { Context } from '@temporalio/activity';
import type { Projection } from '../../domain/etcd/quorum.ts';
import type { MemberOf } from '../../domain/resources/etcd-member.ts';
import { requireProjection, requireRemovable, requireSpared } from '../cloud/etcd/members.ts';
import { lendEtcd, type EtcdOf } from '../cloud/etcd/client.ts';
import { asActivity } from '../runtime/failures.ts';

const signalOf = () => Context.current().cancellationSignal;

export const etcdMemberQueries = (of: EtcdOf) => ({
  /** Waits until etcd can be read, alarms or not: what can be read can be backed up. */
  'etcd.answers': asActivity('read etcd', () =>
    lendEtcd(of('kubernetes'), async (client) => {
      const { header } = await client.get('/').exec();
      return { revision: header.revision };
    }),
  ),

  /** The gate of a director that joins: everybody healthy, nobody half way. */
  'etcd.admits': asActivity(
    'look whether etcd takes a member',
    async ({ cluster, name, peerUrl }: MemberOf): Promise<Projection> => {
      const projected = await requireProjection(
        of(cluster),
        `add etcd member "${name}"`,
        () => ({ change: 'add-learner', name, peerUrl }),
        signalOf(),
      );
      return projected as Projection;
    },
  ),

  /** The gate of a director that leaves; `undefined` when it is no member any more. */
  'etcd.releases': asActivity('look whether etcd can miss a member', (member: MemberOf) =>
    requireRemovable(of(member.cluster), member, signalOf()),
  ),

  /** The gate of a director whose machine is replaced under it. */
  'etcd.spares': asActivity('look whether etcd can do without a member for a while', (member: MemberOf) =>
    requireSpared(of(member.cluster), member, signalOf()),
  ),
});
