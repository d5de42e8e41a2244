/** A member of an etcd cluster, from the member list. Its health comes from connecting to it directly. */
export interface EtcdMember {
  /** The member id, in decimal. */
  readonly id: string;
  /** Empty until the member has started for the first time. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  /** True for a learner: a member that replicates all data but does not vote. */
  readonly isLearner: boolean;
  /** True once the member has started for the first time. */
  readonly started: boolean;
  /** True if the member responds, has a leader and reports no error. */
  readonly healthy: boolean;
}

export type MembershipChange =
  | { readonly change: 'remove'; readonly id: string }
  | { readonly change: 'add-learner'; readonly name: string; readonly peerUrl: string }
  | { readonly change: 'promote'; readonly id: string };

/** The quorum of a cluster at one moment. */
export interface Quorum {
  readonly voters: number;
  readonly healthy: number;
  /** How many voters must agree. */
  readonly needed: number;
  readonly kept: boolean;
  /** How many more voters can fail before the cluster loses quorum. */
  readonly tolerates: number;
}

export interface QuorumProjection {
  readonly allowed: boolean;
  /** Why the change is refused; empty if it is allowed. */
  readonly reasons: readonly string[];
  readonly before: Quorum;
  /**
   * The worst case during the change: the leaving member is already down, or the new voter does not respond yet. If
   * quorum is not kept in this case, that member must keep running until the change is complete.
   */
  readonly during: Quorum;
  readonly after: Quorum;
  /** The ids of members that must be removed before the change, in order. */
  readonly first: readonly string[];
}

/** The maximum that etcd's documentation recommends. More voters only slow down writes. */
const MAX_VOTERS = 7;

/** Computes the effect of a membership change on quorum, without contacting etcd. */
export function predictQuorumAfterChange(
  members: readonly EtcdMember[],
  change: MembershipChange,
): QuorumProjection {
  const projected = project(members, change);
  const allowed = projected.reasons.length === 0;
  return { ...projected, allowed, first: allowed ? [] : obstacles(members, change) };
}

function project(members: readonly EtcdMember[], change: MembershipChange) {
  const { refusals, during, after } = PROJECTIONS[change.change](members, change as never);
  const before = quorumOf(votersOf(members));
  const reasons = [...(before.kept ? [] : [`quorum is lost: ${quorumText(before)}`]), ...refusals];
  return { reasons, before, during, after };
}

interface ChangeEffect {
  readonly refusals: readonly string[];
  readonly during: Quorum;
  readonly after: Quorum;
}

type ChangeOf<C extends MembershipChange['change']> = Extract<MembershipChange, { change: C }>;

const PROJECTIONS: {
  readonly [C in MembershipChange['change']]: (
    members: readonly EtcdMember[],
    change: ChangeOf<C>,
  ) => ChangeEffect;
} = { remove: projectRemoval, 'add-learner': projectLearner, promote: projectPromotion };

function projectRemoval(members: readonly EtcdMember[], { id }: ChangeOf<'remove'>): ChangeEffect {
  const leaving = members.find((member) => member.id === id);
  const voters = votersOf(members);
  const now = quorumOf(voters);
  if (!leaving) return { refusals: [`there is no etcd member ${id}`], during: now, after: now };
  if (leaving.isLearner) return { refusals: [], during: now, after: now };
  const rest = voters.filter((member) => member.id !== id);
  const during = quorumOf(
    voters.map((member) => (member.id === id ? { ...member, healthy: false } : member)),
  );
  const after = quorumOf(rest);
  if (rest.length === 0)
    return { refusals: [`${memberLabel(leaving)} is the only voter: its data would be lost`], during, after };
  const refusals = after.kept
    ? []
    : [`without ${memberLabel(leaving)} quorum would be lost: ${quorumText(after)}${unhealthySuffix(rest)}`];
  return { refusals, during, after };
}

function projectLearner(
  members: readonly EtcdMember[],
  { name, peerUrl }: ChangeOf<'add-learner'>,
): ChangeEffect {
  const voters = votersOf(members);
  const now = quorumOf(voters);
  const at = members.find(({ peerUrls }) => peerUrls.includes(peerUrl));
  const named = members.find((member) => member.name === name);
  const refusals = [
    ...(at ? [`${memberLabel(at)} already has the address ${peerUrl}`] : []),
    ...(named && named !== at
      ? [`a member named "${name}" already exists at ${named.peerUrls.join(', ')}`]
      : []),
    ...(voters.length >= MAX_VOTERS
      ? [`the cluster already has ${voters.length} voting members, which is the maximum`]
      : []),
    ...unfinished(members.filter((member) => member !== at)),
    // etcd refuses a new member while a voter is unreachable.
    ...voters
      .filter((member) => member.started && !member.healthy)
      .map((member) => `${memberLabel(member)} is not healthy`),
  ];
  return { refusals, during: now, after: now };
}

function projectPromotion(members: readonly EtcdMember[], { id }: ChangeOf<'promote'>): ChangeEffect {
  const learner = members.find((member) => member.id === id);
  const voters = votersOf(members);
  const now = quorumOf(voters);
  if (!learner) return { refusals: [`there is no etcd member ${id}`], during: now, after: now };
  if (!learner.isLearner)
    return { refusals: [`${memberLabel(learner)} is already a voting member`], during: now, after: now };
  const during = quorumOf([...voters, { ...learner, healthy: false }]);
  const after = quorumOf([...voters, learner]);
  const refusals = [
    ...(learner.started ? [] : [`${memberLabel(learner)} has not started`]),
    ...(learner.started && !learner.healthy ? [`${memberLabel(learner)} is not healthy`] : []),
    ...(voters.length >= MAX_VOTERS
      ? [`the cluster already has ${voters.length} voting members, which is the maximum`]
      : []),
    ...(after.kept ? [] : [`with ${memberLabel(learner)} quorum would be lost: ${quorumText(after)}`]),
  ];
  return { refusals, during, after };
}

/** Members left over from an incomplete change. etcd allows only one learner at a time. */
const unfinished = (members: readonly EtcdMember[]): string[] =>
  members.flatMap((member) => {
    if (!member.started) return [`${memberLabel(member)} has not started`];
    return member.isLearner ? [`${memberLabel(member)} is still a learner`] : [];
  });

/** Members that block the change and can safely be removed: those that never started, then learners, then voters. */
function obstacles(members: readonly EtcdMember[], change: MembershipChange): string[] {
  const wanted = 'id' in change ? change.id : undefined;
  const rank = ({ started, isLearner }: EtcdMember): number => (started ? (isLearner ? 1 : 2) : 0);
  return members
    .filter(({ id, started, healthy, isLearner }) => {
      const inTheWay = !started || !healthy || (isLearner && change.change === 'add-learner');
      return id !== wanted && inTheWay && project(members, { change: 'remove', id }).reasons.length === 0;
    })
    .toSorted((a, b) => rank(a) - rank(b))
    .map(({ id }) => id);
}

const votersOf = (members: readonly EtcdMember[]): EtcdMember[] =>
  members.filter(({ isLearner }) => !isLearner);

function quorumOf(voters: readonly Pick<EtcdMember, 'started' | 'healthy'>[]): Quorum {
  const healthy = voters.filter((member) => member.started && member.healthy).length;
  const needed = Math.floor(voters.length / 2) + 1;
  return {
    voters: voters.length,
    healthy,
    needed,
    kept: healthy >= needed,
    tolerates: Math.max(0, healthy - needed),
  };
}

const quorumText = ({ voters, healthy, needed }: Quorum): string =>
  `${healthy} of ${voters} voters healthy, ${needed} needed`;

const unhealthySuffix = (voters: readonly EtcdMember[]): string => {
  const bad = voters.filter((member) => !member.started || !member.healthy);
  return bad.length === 0
    ? ''
    : ` (${bad.map((member) => memberLabel(member)).join(', ')} ${bad.length > 1 ? 'are' : 'is'} not)`;
};

/** Names an etcd member in a message. A member that has never started has no name, so its id and address are used. */
const memberLabel = ({ id, name, peerUrls }: EtcdMember): string =>
  name === '' ? `the member ${id} at ${peerUrls.join(', ')}` : `member "${name}"`;

/**
 * Why quorum would be lost while a member is temporarily down; `undefined` if it would not. A single voter is allowed
 * to go down, and the cluster is unavailable until it returns.
 */
export function whyMemberOutageLosesQuorum(members: readonly EtcdMember[], id: string): string | undefined {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const away = voters.find((member) => member.id === id);
  if (away === undefined || voters.length === 1) return undefined;
  const { kept, healthy, needed } = quorumOf(
    voters.map((member) => (member === away ? { ...member, healthy: false } : member)),
  );
  if (kept) return undefined;
  const silent = voters.filter((member) => member !== away && !member.healthy).map(({ name }) => name);
  const because = silent.length === 0 ? '' : ` (${silent.join(', ')} not)`;
  return `${healthy} of ${voters.length} voters would be healthy${because}, ${needed} needed`;
}
