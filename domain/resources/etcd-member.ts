import { z } from 'zod';
import { ETCD_CLUSTERS } from '../etcd/clusters.ts';
import { defineResourceKind } from './resource.ts';

/** Identifies an etcd member by its cluster, its member name and its peer URL. */
export const etcdMemberSchema = z.strictObject({
  cluster: z.enum(ETCD_CLUSTERS),
  name: z.string().min(1),
  peerUrl: z.url(),
});
export type EtcdMembership = z.output<typeof etcdMemberSchema>;

/** An etcd member, added as a learner before its machine starts. */
export const etcdMember = defineResourceKind({
  kind: 'etcd-member',
  noun: 'etcd member',
  plan: etcdMemberSchema.extend({
    /**
     * Peer URLs of the other members, keyed by member name. etcd does not start if they differ from the cluster's list.
     */
    others: z.record(z.string(), z.string()),
  }),
  /** `id` is the etcd member id, in decimal. */
  ref: z.object({ id: z.string() }),
  identity: 'name',
  actions: [],
});
