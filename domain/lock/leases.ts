/** The state machine of a zone's lock, as pure functions over the document in `fence.json`. */
import { z } from 'zod';
import { isAdoptZoneRequest } from './epoch.ts';
import { isSameFence, leaseSchema, serviceLockSchema, type Fence, type ServiceLock } from './fence.ts';
import { mayPass, mustAgreeToPass } from './precedence.ts';
import { scopesConflict, lockedPartOf, lockScopeSchema, type LockScope } from './scope.ts';
import { withHolders } from '../store/migrations/fence.ts';
import { declareStoredFormat } from '../store/formats.ts';

/** An operation that uses the lock, or one of its child operations under the same lease. */
const participantSchema = lockScopeSchema.extend({
  /** The operation id, as in the tags of the resources that it creates. */
  operation: z.string().min(1),
  workflowId: z.string().min(1),
  /**
   * The workflow's first run id. It is unchanged by a reset or continue-as-new, but differs if the workflow id is
   * reused.
   */
  firstRunId: z.string().min(1),
  type: z.string().min(1),
  /** Which holders this request preempts. `idle`: blocked or paused holders. `any`: after a while, running holders too. */
  interrupts: z.enum(['idle', 'any']).optional(),
  /** Set for a join that grows a pool. A holder has it only if it shares another's lease. */
  isScaleUp: z.literal(true).optional(),
});

const holderSchema = participantSchema.extend({
  /** The holder's lock on individual services. Absent if the whole zone is locked. */
  turn: serviceLockSchema.optional(),
  /** When the holder's service lock was granted, ISO 8601. */
  since: z.string().optional(),
  /** When the holder's service lock was revoked, ISO 8601. Its API requests might still be in flight. */
  over: z.string().optional(),
  /** Whether scale-ups may share the holder's lease, and when the holder said so, ISO 8601. */
  scaleUps: z.object({ allowed: z.boolean(), at: z.string() }).optional(),
  /** Set for a repair that passes the other holders. */
  isPassing: z.literal(true).optional(),
});
export type LockHolder = z.output<typeof holderSchema>;

export const lockRequestSchema = participantSchema.extend({
  zone: z.string().min(1),
  /** The time of the request, ISO 8601, which determines its position in the queue. */
  askedAt: z.string(),
  /** When the operation started, ISO 8601. Earlier releases do not send it. */
  startedAt: z.string().optional(),
  /** If false, the request is refused instead of queued while the zone is locked. */
  wait: z.boolean(),
  /** The workflow id of the parent operation. While the parent holds the lock, this operation shares its lease. */
  under: z.string().optional(),
  /** Set for a restore, a repair or a rollback, which goes before the other queued requests. */
  urgent: z.literal(true).optional(),
  /** The preempted operations that have not released the lock in time, and so lose their lease. */
  revokes: z.array(z.string()).optional(),
  /** Set for the repair of a machine. It is needed if no other machine of its role can do its work. */
  repairs: z
    .object({
      machine: z.string(),
      isRestart: z.literal(true).optional(),
      isNeeded: z.literal(true).optional(),
    })
    .optional(),
  /** The lock holders that have agreed to wait while this repair runs, or have closed a while ago. */
  passes: z.array(z.string()).optional(),
});
export type LockRequest = z.output<typeof lockRequestSchema>;

/**
 * `zones/<zone>/fence.json`: the fence and the lock's holders. It is written conditionally, so if two lock managers
 * run, only one write succeeds. A zone is in one of three states:
 *
 * - held: the fence names an operation, and all `holders` run under it;
 * - released: the fence names no operation, so no new mutation starts, but requests of `holders` may be in flight;
 * - free: it has no holders.
 *
 * Operations on different services, and one join, can hold the zone together. Each has a `turn`, which also ends in two
 * steps: it is marked `over`, so no new mutation starts, and its services are free once its holder leaves the list.
 */
export const lockStateSchema = leaseSchema.extend({
  format: z.literal(1).optional(),
  /** When the lease was granted or released, ISO 8601. */
  since: z.string(),
  /** When `zone adopt` last took the zone over, which began the current epoch, ISO 8601. */
  adopted: z.string().optional(),
  /** The id of the Temporal namespace whose lock manager owns the zone. Earlier releases did not write it. */
  namespace: z.string().optional(),
  /** The zone's workflow run that was terminated last. Temporal forgets this if it is restored from an earlier backup. */
  terminated: z.object({ workflowId: z.string(), runId: z.string(), at: z.string() }).optional(),
  /** Set once Temporal has forgotten a termination. An operation that started before this time may have been revived. */
  revivedBefore: z.string().optional(),
  /** Counts each grant and each end of a service lock under this lease. */
  turns: z.number().int().min(0).default(0),
  /** The operation that got the lease, followed by those that share it. They stay listed until the zone is free. */
  holders: z.array(holderSchema),
});
declareStoredFormat(lockStateSchema, { migrations: [{ from: 1, migrate: withHolders }] });
export type LockState = z.output<typeof lockStateSchema>;

export const lockManagerWorkflowId = (zone: string): string => `keeper-${zone}`;

/** The lock state of a zone that has never been locked. */
export const initialLockState = (zone: string): LockState => ({
  zone,
  epoch: 1,
  number: 0,
  operation: '',
  since: '',
  turns: 0,
  holders: [],
});

export const isLockHeld = ({ operation }: Pick<LockState, 'operation'>): boolean => operation !== '';

/**
 * An operation's liveness. `at work`: it is running. `ended`: it finished by itself, so none of its requests is in
 * flight. `lost`: it was terminated, reset or abandoned, and its requests may still take effect.
 */
export type OperationLiveness = 'at work' | 'ended' | 'lost';

/** What the lock manager has observed since it read the current lock state. */
export interface LockObservations {
  /** The liveness of each lock holder and requester, keyed by operation id. */
  readonly lives: ReadonlyMap<string, OperationLiveness>;
  /**
   * When the zone lock or a service lock was released. Set only once all API requests from before then have finished.
   */
  readonly quiet?: string | undefined;
  /** The current time, ISO 8601. */
  readonly at: string;
}

/**
 * Computes the next state of a zone's lock, or returns the same object if nothing changes. Store each state before
 * checking the holders' liveness again, because a holder can still start API requests until its release is stored.
 */
export function nextLockState(
  holding: LockState,
  requests: readonly LockRequest[],
  findings: LockObservations,
): LockState {
  const { lives, quiet, at } = findings;
  const isRunning = ({ operation }: { readonly operation: string }) => lives.get(operation) === 'at work';
  const queued = requests.toSorted(compareByGrantOrder).filter(isRunning);
  const number = holding.number + 1;
  if (isLockHeld(holding)) {
    if (!holding.holders.some(isRunning)) return { ...holding, number, operation: '', since: at };
    return (
      endTurns(holding, findings) ??
      admitPassingRepair(holding, queued, findings) ??
      admitScaleUp(holding, queued, findings) ??
      admitRequests(holding, queued, at)
    );
  }
  const isFree = holding.holders.every(({ operation }) => lives.get(operation) === 'ended');
  if (!isFree && quiet !== holding.since) return holding;
  const first = queued.find(isAdoptZoneRequest) ?? queued[0];
  if (first !== undefined) {
    const given = { ...holding, number, operation: first.operation, since: at, turns: 0, holders: [] };
    const isNew = isAdoptZoneRequest(first);
    return admitRequests(isNew ? { ...given, epoch: holding.epoch + 1, adopted: at } : given, [first], at);
  }
  return holding.holders.length === 0 ? holding : { ...holding, holders: [] };
}

/**
 * Ends the service locks of stopped operations in two steps: first marks them `over`, and in a later call removes their
 * holders. Returns `undefined` if nothing changes.
 */
function endTurns(holding: LockState, { lives, quiet, at }: LockObservations): LockState | undefined {
  const { holders, turns } = holding;
  const isRunning = ({ turn }: LockHolder) =>
    holders.some((other) => other.turn?.number === turn?.number && lives.get(other.operation) === 'at work');
  const idle = holders.filter((holder) => holder.over === undefined && !isRunning(holder));
  if (idle.length > 0) {
    const over = holders.map((holder) => (idle.includes(holder) ? { ...holder, over: at } : holder));
    return { ...holding, turns: turns + 1, holders: over };
  }
  const left = holders.filter(
    ({ operation, over }) => over === undefined || (over !== quiet && lives.get(operation) !== 'ended'),
  );
  return left.length === holders.length ? undefined : { ...holding, holders: left };
}

export const holderAllowingScaleUps = (holders: readonly LockHolder[]): LockHolder | undefined =>
  holders.find(({ scaleUps, over }) => scaleUps?.allowed && over === undefined);

/** Returns the same object if nothing changes. A late attempt to allow scale-ups cannot reverse their stop. */
export function withScaleUps(
  holding: LockState,
  operation: string,
  scaleUps: NonNullable<LockHolder['scaleUps']>,
): LockState {
  const holder = holding.holders.find((one) => one.operation === operation && one.over === undefined);
  const { allowed = false, at = '' } = holder?.scaleUps ?? {};
  const isNewer = scaleUps.at > at || (scaleUps.at === at && allowed && !scaleUps.allowed);
  if (!isLockHeld(holding) || !holder || !isNewer) return holding;
  return { ...holding, holders: holding.holders.map((one) => (one === holder ? { ...one, scaleUps } : one)) };
}

/**
 * Lets one scale-up at a time share the lease of a holder that allows it. The scale-up passes the queue, which waits for
 * that holder anyway, unless a restore or a repair is preempting the holder.
 */
function admitScaleUp(
  holding: LockState,
  requests: readonly LockRequest[],
  { lives, at }: LockObservations,
): LockState | undefined {
  const running = holding.holders.filter(({ operation }) => lives.get(operation) === 'at work');
  const waiting = requests.filter((request) => !holdsLock(holding, request));
  const owner = holderAllowingScaleUps(running);
  const request = waiting.find((one) => one.isScaleUp);
  if (!owner || !request || running.some((one) => one.isScaleUp ?? one.isPassing)) return undefined;
  if (waiting.some((one) => one.interrupts === 'any' && scopesConflict(one, owner))) return undefined;
  const holder = { ...asHolder(request), ...shareOf(owner, at), isScaleUp: true as const };
  return { ...holding, holders: [...holding.holders, holder] };
}

/** Lets a repair run under the lease of the holders that it passes. Beside service locks, it gets a turn of its own. */
function admitPassingRepair(
  holding: LockState,
  requests: readonly LockRequest[],
  { lives, at }: LockObservations,
): LockState | undefined {
  const hasEnded = ({ operation }: LockHolder): boolean => lives.get(operation) === 'ended';
  const letsPass = (holder: LockHolder, request: LockRequest): boolean => {
    const hasAgreed = request.passes?.includes(holder.operation) === true;
    // A terminated holder of the whole zone stays listed for as long as another holder runs.
    if (lives.get(holder.operation) !== 'at work') return hasAgreed && holder.turn === undefined;
    return mayPass(request, holder) && (hasAgreed || !mustAgreeToPass(holder));
  };
  const request = requests.find(
    (one) =>
      one.repairs &&
      !holdsLock(holding, one) &&
      holding.holders.every((holder) => hasEnded(holder) || letsPass(holder, one)),
  );
  if (request === undefined) return undefined;
  const hasTurns = holding.holders.some(({ turn }) => turn !== undefined);
  const turns = holding.turns + Number(hasTurns);
  const own = hasTurns && {
    turn: { number: turns, operation: request.operation, repairs: true as const },
    since: at,
  };
  // A repair is tried without end, and its earlier attempts must not fill the list.
  const others = holding.holders.filter((holder) => !(holder.isPassing && hasEnded(holder)));
  return { ...holding, turns, holders: [...others, { ...asHolder(request), ...own, isPassing: true }] };
}

const asHolder = ({ operation, workflowId, firstRunId, type, interrupts }: LockRequest): LockHolder => ({
  operation,
  workflowId,
  firstRunId,
  type,
  ...(interrupts && { interrupts }),
});

/** The maximum number of holders of one lease. It keeps the lock document small, because every mutation reads it. */
const MAX_HOLDERS = 20;

/**
 * Grants each lock request that conflicts with no holder and no earlier request. A child operation shares its
 * parent's lease.
 */
function admitRequests(holding: LockState, requests: readonly LockRequest[], since: string): LockState {
  const waiting: LockRequest[] = [];
  let { turns } = holding;
  const holders = [...holding.holders];
  for (const request of requests) {
    if (holdsLock({ ...holding, holders }, request)) continue;
    const parent = holders.find(({ workflowId, over }) => workflowId === request.under && over === undefined);
    const { operation } = request;
    const holder = asHolder(request);
    if (parent) holders.push({ ...holder, ...shareOf(parent, since) });
    else if (mustWait(request, holders, waiting)) waiting.push(request);
    else if (lockedPartOf(request) === 'zone') holders.push(holder);
    else {
      const joins = lockedPartOf(request) === 'joins' && { joins: true as const };
      holders.push({
        ...holder,
        ...scopeOf(request),
        turn: { number: (turns += 1), operation, ...joins },
        since,
      });
    }
  }
  return holders.length === holding.holders.length ? holding : { ...holding, turns, holders };
}

function mustWait(
  request: LockRequest,
  holders: readonly LockHolder[],
  waiting: readonly LockRequest[],
): boolean {
  const conflicts = (other: LockScope): boolean => scopesConflict(other, request);
  if (holders.some(conflicts)) return true;
  // A restore or a repair preempts the roll, so a join would only delay it.
  if (isJoinBesideRoll(request, holders))
    return waiting.some((one) => one.interrupts === 'any' && conflicts(one));
  return holders.length >= MAX_HOLDERS || waiting.some(conflicts);
}

/**
 * Such a join passes the queue: the roll may be waiting for its nodes, while the queue waits for the roll. No request
 * starves, because no further roll passes the queue.
 */
export const isJoinBesideRoll = (request: LockScope, holders: readonly LockHolder[]): boolean =>
  lockedPartOf(request) === 'joins' &&
  holders.some((holder) => lockedPartOf(holder) === 'services' && holder.over === undefined);

const scopeOf = ({ services, part }: LockScope): LockScope => (services ? { services } : { part });

const shareOf = ({ turn, ...parent }: LockHolder, since: string) =>
  turn === undefined ? {} : { ...scopeOf(parent), turn, since };

export const isServiceLockRevoked = ({ over }: LockHolder): boolean => over !== undefined;

/** True if the operation currently holds the lock, alone or with others. */
export const holdsLock = (holding: LockState, { operation }: Pick<LockHolder, 'operation'>): boolean =>
  isLockHeld(holding) &&
  holding.holders.some((holder) => holder.operation === operation && holder.over === undefined);

export const compareByArrival = (a: LockRequest, b: LockRequest): number =>
  a.askedAt.localeCompare(b.askedAt) || a.operation.localeCompare(b.operation);

/** A drift check changes nothing and can run at any time, so no request waits for a queued drift check. */
export const yieldsToOthers = ({ type }: LockRequest): boolean => type === 'CheckDrift';

const rankOf = (request: LockRequest): number => (request.urgent ? -1 : Number(yieldsToOthers(request)));

/** The order in which requests are granted. */
export const compareByGrantOrder = (a: LockRequest, b: LockRequest): number =>
  rankOf(a) - rankOf(b) || compareByArrival(a, b);

/** Builds the fencing token of the current lease. Pass the holder's service lock, or omit it for a whole-zone lock. */
export const fencingTokenOf = ({ zone, epoch, number, operation }: LockState, turn?: ServiceLock): Fence => ({
  zone,
  epoch,
  number,
  operation,
  ...(turn === undefined ? {} : { turn }),
});

/** The stored lock state that a mutation checks its fence against. */
export type CurrentLease = Omit<Fence, 'turn'> & Partial<Pick<LockState, 'holders'>>;

/**
 * Whether a fencing token matches the current lease and service lock. A whole-zone token is invalid if service locks
 * exist.
 */
export const isFenceValid = (open: CurrentLease, fence: Fence): boolean => {
  const { holders = [], ...lease } = open;
  if (fence.turn === undefined)
    return isSameFence(lease, fence) && holders.every(({ turn }) => turn === undefined);
  return holders.some(({ turn, over }) => over === undefined && isSameFence({ ...lease, turn }, fence));
};
