import { Context } from '@temporalio/activity';
import type { QuorumProjection } from '../../domain/etcd/quorum.ts';
import type { EtcdMembership } from '../../domain/resources/etcd-member.ts';
import {
  requireSafeMembershipChange,
  requireMemberRemovable,
  requireQuorumWithoutMember,
} from '../cloud/etcd/members.ts';
import { withEtcdVoters, type EtcdAccessLookup } from '../cloud/etcd/client.ts';
import { asActivity } from '../runtime/failures.ts';

const signalOf = () => Context.current().cancellationSignal;

export const etcdMemberQueries = (etcdFor: EtcdAccessLookup) => ({
  /** Waits until etcd serves reads. Alarms are ignored, because a readable etcd can be backed up. */
  'etcd.answers': asActivity('read etcd', () =>
    withEtcdVoters(etcdFor('kubernetes'), async (client) => {
      const { header } = await client.get('/').exec();
      return { revision: header.revision };
    }),
  ),

  /** Checks that a director can join: all members are healthy and none is still joining. */
  'etcd.admits': asActivity(
    'check whether etcd can add a member',
    async ({ cluster, name, peerUrl }: EtcdMembership): Promise<QuorumProjection> => {
      const projected = await requireSafeMembershipChange(
        etcdFor(cluster),
        `add etcd member "${name}"`,
        () => ({ change: 'add-learner', name, peerUrl }),
        signalOf(),
      );
      return projected as QuorumProjection;
    },
  ),

  /** Checks that a director can be removed without losing quorum. Returns `undefined` if it is no longer a member. */
  'etcd.releases': asActivity('check whether an etcd member can be removed', (member: EtcdMembership) =>
    requireMemberRemovable(etcdFor(member.cluster), member, signalOf()),
  ),

  /** Checks that etcd keeps quorum while a director's machine is replaced. */
  'etcd.spares': asActivity('check whether etcd tolerates a member being down', (member: EtcdMembership) =>
    requireQuorumWithoutMember(etcdFor(member.cluster), member, signalOf()),
  ),
});
