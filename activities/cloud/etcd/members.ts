import { setTimeout as sleep } from 'node:timers/promises';
import type { Etcd3 } from 'etcd3';
import { NotYet, ZonewrightError } from '../../../domain/errors.ts';
import {
  whyMemberOutageLosesQuorum,
  predictQuorumAfterChange,
  type EtcdMember,
  type MembershipChange,
  type QuorumProjection,
} from '../../../domain/etcd/quorum.ts';
import type { EtcdMembership } from '../../../domain/resources/etcd-member.ts';
import {
  connectEtcd,
  getMemberStatus,
  getMemberStatuses,
  withEtcdVoters,
  type EtcdAccess,
} from './client.ts';

/** Runs `body` with a client of the responding voting members. Transient etcd errors are thrown as `NotYet`. */
export const withEtcd = <T>(
  access: EtcdAccess,
  action: string,
  body: (client: Etcd3) => Promise<T>,
  without?: string,
): Promise<T> => withEtcdVoters(access, body, (error) => fromEtcdError(action, error), without);

type ListedMember = Omit<EtcdMember, 'healthy'> & { readonly clientUrls: readonly string[] };

/** Lists the members with a linearizable read. */
export const listMembers = (access: EtcdAccess): Promise<ListedMember[]> =>
  withEtcd(access, 'list etcd members', async (client) => {
    const { members } = await client.cluster.memberList({ linearizable: true });
    return members.map(({ ID, name, peerURLs, clientURLs, isLearner }) => ({
      id: ID,
      name,
      peerUrls: peerURLs,
      clientUrls: clientURLs,
      isLearner,
      started: name !== '',
    }));
  });

/** Lists the members with their health. A member is healthy if it responds, knows a leader and reports no errors. */
export async function listMembersWithHealth(access: EtcdAccess): Promise<EtcdMember[]> {
  const members = await listMembers(access);
  return Promise.all(
    members.map(async ({ clientUrls, ...member }) => {
      const [url] = clientUrls;
      const status = url === undefined ? undefined : await getMemberStatus(access, url);
      const healthy = status?.id === member.id && status.leader !== undefined && status.errors.length === 0;
      return { ...member, healthy };
    }),
  );
}

export const findMemberByPeerUrl = <M extends Pick<EtcdMember, 'peerUrls'>>(
  members: readonly M[],
  { peerUrl }: Pick<EtcdMembership, 'peerUrl'>,
): M | undefined => members.find(({ peerUrls }) => peerUrls.includes(peerUrl));

const MAX_CHECKS = 3;
const CHECK_INTERVAL_MS = 1_000;

/**
 * Checks that a membership change keeps quorum, given the members' current health. Fails only after three checks in a
 * row, so that a busy member is not mistaken for a dead one.
 *
 * @throws {ZonewrightError} `GateFailed` with the reasons
 */
export async function requireSafeMembershipChange(
  access: EtcdAccess,
  action: string,
  changeOf: (members: readonly EtcdMember[]) => MembershipChange | undefined,
  signal: AbortSignal,
): Promise<QuorumProjection | undefined> {
  for (let attempt = 1; ; attempt++) {
    const members = await listMembersWithHealth(access);
    const change = changeOf(members);
    if (change === undefined) return undefined;
    const projection = predictQuorumAfterChange(members, change);
    if (projection.allowed) return projection;
    if (attempt === MAX_CHECKS) throw unsafeChangeError(action, members, projection);
    await sleep(CHECK_INTERVAL_MS, undefined, { signal });
  }
}

/** @throws {ZonewrightError} `GateFailed` if etcd could not accept writes while this member is down */
export async function requireQuorumWithoutMember(
  access: EtcdAccess,
  member: EtcdMembership,
  signal: AbortSignal,
): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    const members = await listMembersWithHealth(access);
    const away = findMemberByPeerUrl(members, member);
    const reason = away && whyMemberOutageLosesQuorum(members, away.id);
    if (reason === undefined) return;
    if (attempt === MAX_CHECKS)
      throw new ZonewrightError('GateFailed', `Cannot take etcd member "${member.name}" offline: ${reason}`);
    await sleep(CHECK_INTERVAL_MS, undefined, { signal });
  }
}

function unsafeChangeError(
  action: string,
  members: readonly EtcdMember[],
  { reasons, first }: QuorumProjection,
): ZonewrightError {
  const named = first.map((id) => {
    const member = members.find((each) => each.id === id);
    return member?.name ? `"${member.name}"` : `${id} at ${member?.peerUrls.join(', ')}`;
  });
  const hint = named.length === 0 ? '' : `; remove first: ${named.join(', then ')}`;
  return new ZonewrightError('GateFailed', `Cannot ${action}: ${reasons.join('; ')}${hint}`, {
    details: { reasons, first },
  });
}

/** Errors that resolve by themselves: a member that only just connected, a lagging learner, a leader election. */
const TRANSIENT_ERRORS =
  /unhealthy cluster|not enough started members|in sync with leader|too many learner|already exist|leader changed|no leader|request timed out|not leader/;

function fromEtcdError(action: string, error: Error): Error {
  if (TRANSIENT_ERRORS.test(error.message))
    return new NotYet(`cannot ${action} yet: ${error.message}`, 1_000, { etcd: error.message });
  if (/UNAVAILABLE|DEADLINE_EXCEEDED|EtcdError|Grpc|GRPC/.test(`${error.name} ${error.message}`))
    return new ZonewrightError('CloudUnavailable', `Cannot ${action}: ${error.message}`, { cause: error });
  return error;
}

/** Checks that a member can be removed; `undefined` if it is already gone. @throws {ZonewrightError} `GateFailed` */
export const requireMemberRemovable = (access: EtcdAccess, member: EtcdMembership, signal: AbortSignal) =>
  requireSafeMembershipChange(
    access,
    `remove etcd member "${member.name}"`,
    (members) => {
      const found = findMemberByPeerUrl(members, member);
      return found && { change: 'remove', id: found.id };
    },
    signal,
  );

/**
 * Removes a voter or learner if the remaining members keep quorum. Succeeds if the member is already gone. The request
 * goes to the other members, because the removed one shuts down before it can respond.
 *
 * @param afterwards runs after the removal, with a client of the remaining members
 * @throws {ZonewrightError} `GateFailed` if quorum would be lost
 */
export async function removeMember(
  access: EtcdAccess,
  member: EtcdMembership,
  signal: AbortSignal,
  afterwards: (client: Etcd3) => Promise<void>,
): Promise<void> {
  const action = `remove etcd member "${member.name}"`;
  const projection = await requireMemberRemovable(access, member, signal);
  const id = projection && findMemberByPeerUrl(await listMembers(access), member)?.id;
  if (id !== undefined) await transferLeadership(access, action, id);
  const remove = async (client: Etcd3) => {
    try {
      if (id !== undefined) await client.cluster.memberRemove({ ID: id });
    } catch (error) {
      if (!/member not found/.test(String(error))) throw error;
    }
    await afterwards(client);
  };
  await withEtcd(access, action, remove, id);
}

/**
 * Moves etcd leadership to another voter if member `id` is the leader. Removing the leader directly would leave etcd
 * without one for a second, and stall in-flight writes for seven seconds.
 */
async function transferLeadership(access: EtcdAccess, action: string, id: string): Promise<void> {
  const members = await getMemberStatuses(access);
  const leader = members.find((member) => member.id === id && member.leader === id);
  const successor = members.find((member) => member.id !== id && member.leader === id && !member.isLearner);
  if (!leader || !successor) return;
  const client = connectEtcd(access, [leader.endpoint]);
  try {
    await client.maintenance.moveLeader({ targetID: successor.id });
  } catch (error) {
    throw error instanceof Error ? fromEtcdError(action, error) : error;
  } finally {
    client.close();
  }
}
