import type { Etcd3 } from 'etcd3';
import { z } from 'zod';
import { AGENTS } from '../../domain/agents.ts';
import type { DiscoveryUser } from '../../domain/discovery/access.ts';
import {
  borderKey,
  discoveryMemberKey,
  nodePrefix,
  nodeRouterReportKey,
  routerReportKey,
} from '../../domain/discovery/keys.ts';
import { borderSchema, memberSchema } from '../../domain/discovery/values.ts';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { predictQuorumAfterChange } from '../../domain/etcd/quorum.ts';
import { discoveryEtcdUsersForMachine } from '../../domain/machines/agent.ts';
import { nodeName } from '../../domain/pki/facts.ts';
import type { EtcdMembership } from '../../domain/resources/etcd-member.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import type { Owner } from '../../domain/resources/resource.ts';
import { ensureDiscoveryUser, removeDiscoveryUser, withDiscoveryEtcd } from '../cloud/etcd/discovery.ts';
import {
  listMembersWithHealth,
  listMembers,
  findMemberByPeerUrl,
  removeMember,
  requireSafeMembershipChange,
  withEtcd,
} from '../cloud/etcd/members.ts';
import type { EtcdAccess, EtcdAccessLookup } from '../cloud/etcd/client.ts';
import type { FoundResource } from '../cloud/aws/found.ts';
import { describeDifferences } from '../cloud/aws/tags.ts';
import type { ResourceHandler, HandlerSettings } from '../runtime/handler-types.ts';

type Plan = PlanOf<'etcd-member'>;
type Ref = RefOf<'etcd-member'>;

/** The etcd key that records which operation added a member, because etcd members cannot be tagged. */
const ownerKey = (name: string): string => `/zonewright/members/${name}`;
const ownerSchema = z.object({ operation: z.string() });

/** Handler that adds an etcd member as a learner, before its machine starts. Learners do not count towards quorum. */
export const etcdMemberHandler = (etcdOf: EtcdAccessLookup): ResourceHandler<Plan, Ref> => ({
  describe: (plan, { owner }) => describeMember(etcdOf(plan.cluster), plan, owner),

  async create(plan, { owner, signal }) {
    const access = etcdOf(plan.cluster);
    const action = `add etcd member "${plan.name}"`;
    await requireSafeMembershipChange(
      access,
      action,
      (members) => {
        const others = Object.fromEntries(members.map(({ name, peerUrls }) => [name, peerUrls[0] ?? '']));
        const started = Object.fromEntries(Object.entries(others).filter(([name]) => name !== ''));
        requirePlannedMembers(action, started, plan.others);
        return { change: 'add-learner', name: plan.name, peerUrl: plan.peerUrl };
      },
      signal,
    );
    return withEtcd(access, action, async (client) => {
      await client.put(ownerKey(plan.name)).value(JSON.stringify({ operation: owner.operation }));
      const { member } = await client.cluster.memberAdd({ peerURLs: [plan.peerUrl], isLearner: true });
      return { id: member.ID };
    });
  },

  async remove(_ref, plan, { signal }) {
    if (plan) await removeEtcdMemberAndOwnerKey(etcdOf(plan.cluster), plan, signal);
  },

  leftovers: 'with its parent',
});

function requirePlannedMembers(
  action: string,
  real: Readonly<Record<string, string>>,
  planned: Readonly<Record<string, string>>,
): void {
  const texts = [real, planned].map((members) =>
    Object.entries(members)
      .map(([name, url]) => `${name} (${url})`)
      .toSorted()
      .join(', '),
  );
  if (texts[0] === texts[1]) return;
  throw new ZonewrightError(
    'GateFailed',
    `Cannot ${action}: the plan expects the other members to be ${texts[1] || 'none'}; found ${texts[0] || 'none'}`,
  );
}

/** Finds the member at the planned peer URL, and checks whether this operation added it. */
async function describeMember(
  access: EtcdAccess,
  member: EtcdMembership,
  { operation }: Owner,
): Promise<(FoundResource<Ref> & { readonly isLearner: boolean; readonly started: boolean })[]> {
  const found = findMemberByPeerUrl(await listMembers(access), member);
  if (!found) return [];
  const { id, name, started, isLearner } = found;
  const text = await withEtcd(access, 'read the owner of an etcd member', (client) =>
    client.get(ownerKey(member.name)).string(),
  );
  const owned = text !== null && ownerSchema.parse(JSON.parse(text)).operation === operation;
  const mismatch = started ? describeDifferences({ name: [name, member.name] }) : [];
  return [{ ref: { id }, owned, attempt: 0, mismatch, isLearner, started }];
}

/**
 * Removes an etcd member and its owner key.
 *
 * @throws {ZonewrightError} `GateFailed` if quorum would be lost
 */
export const removeEtcdMemberAndOwnerKey = (
  access: EtcdAccess,
  member: EtcdMembership,
  signal: AbortSignal,
): Promise<void> =>
  removeMember(access, member, signal, async (client) => {
    await client.delete().key(ownerKey(member.name));
  });

type VoterPlan = PlanOf<'etcd-voter'>;

/** Handler that promotes a learner once it has caught up; etcd refuses earlier. The undo removes the member. */
export const etcdVoterHandler = (
  etcdOf: EtcdAccessLookup,
  { pollMs }: Pick<HandlerSettings, 'pollMs'>,
): ResourceHandler<VoterPlan, RefOf<'etcd-voter'>> => ({
  async describe(plan, { owner }) {
    const found = await describeMember(etcdOf(plan.cluster), plan, owner);
    return found.filter(({ isLearner }) => !isLearner);
  },

  async create(plan) {
    const access = etcdOf(plan.cluster);
    const members = await listMembersWithHealth(access);
    const member = findMemberByPeerUrl(members, plan);
    if (!member)
      throw new ZonewrightError(
        'GateFailed',
        `Cannot promote etcd member "${plan.name}": no member has peer URL ${plan.peerUrl}`,
      );
    const { allowed, reasons } = predictQuorumAfterChange(members, { change: 'promote', id: member.id });
    if (!allowed)
      throw new NotYet(`waiting to promote etcd member "${plan.name}": ${reasons.join('; ')}`, pollMs);
    await withEtcd(access, `promote etcd member "${plan.name}"`, (client) =>
      client.cluster.memberPromote({ ID: member.id }),
    );
    return { id: member.id };
  },

  async remove(_ref, plan, { signal }) {
    if (plan) await removeEtcdMemberAndOwnerKey(etcdOf(plan.cluster), plan, signal);
  },

  leftovers: 'with its parent',
});

type DiscoveryMemberPlan = PlanOf<'discovery-member'>;

/**
 * Handler that registers a machine in the discovery etcd: its member key, and the etcd users of its agents.
 * The key contains the instance id, so a retry finds it and only creates the missing users.
 */
export function discoveryMemberHandler(
  access: EtcdAccess,
): ResourceHandler<DiscoveryMemberPlan, RefOf<'discovery-member'>> {
  return {
    async describe(plan) {
      const { key, value } = memberOf(plan);
      const stored = await withDiscoveryEtcd(access, (client) => client.get(key).string());
      if (stored === null) return [];
      const mismatch = describeDifferences({ value: [stored, value] });
      return [{ ref: { id: key }, owned: true, attempt: 0, mismatch }];
    },

    async create(plan) {
      const { key, value } = memberOf(plan);
      await withDiscoveryEtcd(access, (client) => client.put(key).value(value).exec());
      return { id: key };
    },

    async complete(ref, plan) {
      await withDiscoveryEtcd(access, async (client) => {
        for (const user of memberOf(plan).users) await ensureDiscoveryUser(client, user);
      });
      return ref;
    },

    async remove(ref, plan) {
      await withDiscoveryEtcd(access, async (client) => {
        if (plan !== undefined) await removeUsersAndKeys(client, plan);
        // Deleted last, because a retry uses this key to detect unfinished work.
        await client.delete().key(ref.id).exec();
      });
    },

    leftovers: 'with its parent',
  };
}

/** Returns the key, value and etcd users that represent a machine in the discovery etcd. */
function memberOf({ machine, instanceId, privateIp, podCidr, router, withheld }: DiscoveryMemberPlan): {
  readonly key: string;
  readonly value: string;
  readonly users: readonly DiscoveryUser[];
} {
  const role = podCidr === undefined ? 'border' : 'worker';
  const isRouting = router && withheld === undefined;
  const all = Object.entries(discoveryEtcdUsersForMachine({ instanceId, role, isRouting }, AGENTS));
  // The ingress controller must not judge host names before the services' definitions are back.
  const without = withheld === undefined ? [] : [`discovery-${withheld}`, 'discovery-ingress'];
  const users = all.filter(([id]) => !without.includes(id)).map(([, user]) => user);
  if (podCidr === undefined)
    return {
      key: borderKey(instanceId),
      value: JSON.stringify(borderSchema.parse({ name: machine, privateIp })),
      users,
    };
  const value = JSON.stringify(memberSchema.parse({ podCidr, instanceId, name: machine, privateIp }));
  return { key: discoveryMemberKey(nodeName({ instanceId, role })), value, users };
}

async function removeUsersAndKeys(client: Etcd3, plan: DiscoveryMemberPlan): Promise<void> {
  // Delete the users first, so the machine's agents cannot write the keys again.
  for (const user of memberOf(plan).users) await removeDiscoveryUser(client, user);
  if (plan.podCidr === undefined) {
    await client.delete().key(routerReportKey(plan.instanceId)).exec();
    return;
  }
  const node = nodeName({ instanceId: plan.instanceId, role: 'worker' });
  await client.delete().prefix(nodePrefix(node)).exec();
  await client.delete().key(nodeRouterReportKey(node)).exec();
}
