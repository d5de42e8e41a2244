import { etcdMemberSchema } from './etcd-member.ts';
import { defineResourceKind } from './resource.ts';
import { z } from 'zod';

/**
 * The promotion of an etcd learner that has caught up to a voting member. It is a separate resource because it happens
 * after the member's machine has started, and must be undone before that machine is terminated.
 */
export const etcdVoter = defineResourceKind({
  kind: 'etcd-voter',
  noun: 'voting etcd member',
  plan: etcdMemberSchema,
  /** `id` is the etcd member id. */
  ref: z.object({ id: z.string() }),
  identity: 'name',
  waitsFor: 'the etcd member to start and to catch up',
  actions: [],
});
