/** The state machine of a zone's lock, as pure functions over the document in `fence.json`. */
import { z } from 'zod';
import { isAdoption } from './epoch.ts';
import { isSameFence, leaseSchema, serviceLockSchema, type Fence, type ServiceLock } from './fence.ts';
import { scopesConflict, scopeSchema } from './scope.ts';
import { storedFormat, type RawDocument } from '../store/formats.ts';

/** An operation that uses the lock, or one of its child operations under the same lease. */
const participantSchema = scopeSchema.extend({
  /** The operation id, as in the tags of the resources that it creates. */
  operation: z.string().min(1),
  workflowId: z.string().min(1),
  /** The workflow's first run id. It survives a reset or continue-as-new, and differs for a later operation. */
  firstRunId: z.string().min(1),
  type: z.string().min(1),
});

const holderSchema = participantSchema.extend({
  /** Absent if the whole zone is locked. */
  turn: serviceLockSchema.optional(),
  /** When its turn was granted, ISO 8601. */
  since: z.string().optional(),
  /** When its turn was revoked, ISO 8601. Its requests may still be in flight. */
  over: z.string().optional(),
});
export type Holder = z.output<typeof holderSchema>;

export const requestSchema = participantSchema.extend({
  zone: z.string().min(1),
  /** The time of the request, ISO 8601, which determines its position in the queue. */
  askedAt: z.string(),
  /** When the operation started, ISO 8601. Earlier releases do not send it. */
  startedAt: z.string().optional(),
  /** If false, the request is refused instead of queued while the zone is locked. */
  wait: z.boolean(),
  /** The workflow id of the parent operation, whose lease this one shares while it is open. */
  under: z.string().optional(),
});
export type AdmissionRequest = z.output<typeof requestSchema>;

/**
 * `zones/<zone>/fence.json`: the fence and the lock's holders. It is written conditionally, so if two lock managers
 * run, only one write succeeds. A zone is in one of three states:
 *
 * - held: the fence names an operation, and all `holders` run under it;
 * - released: the fence names no operation, so no new mutation starts, but requests of `holders` may be in flight;
 * - free: it has no holders.
 *
 * Operations on different services can hold the zone together. Each has a turn, which ends like a lease: first it is
 * marked `over`, so no new mutation starts, and its services are free once its holder is removed from the list.
 */
export const lockStateSchema = leaseSchema.extend({
  format: z.literal(1).optional(),
  /** When the lease was granted or released, ISO 8601. */
  since: z.string(),
  /** When the zone was last adopted, which began its epoch, ISO 8601. */
  adopted: z.string().optional(),
  /** The id of the Temporal namespace whose lock manager owns the zone. Earlier releases did not write it. */
  namespace: z.string().optional(),
  /** Counts each grant and each end of a turn under this lease. */
  turns: z.number().int().min(0).default(0),
  /** The operation that got the lease, followed by those that joined it. They stay listed until the zone is free. */
  holders: z.array(holderSchema),
});
storedFormat(lockStateSchema, { migrations: [{ from: 1, migrate: withHolders }] });
export type LockState = z.output<typeof lockStateSchema>;

/**
 * Release 0.1.0 stored only the last lease, and did not clear it when it ended. With no holders, the next
 * `keeper.settle` raises the number, which also fences off an operation of 0.1.0 that still runs.
 */
function withHolders(fence: RawDocument): RawDocument {
  return 'holders' in fence || 'since' in fence ? fence : { ...fence, since: '', holders: [] };
}

export const keeperId = (zone: string): string => `keeper-${zone}`;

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

export const isHeld = ({ operation }: Pick<LockState, 'operation'>): boolean => operation !== '';

/**
 * An operation's liveness. `at work`: it is running. `ended`: it finished by itself, so none of its requests is in
 * flight. `lost`: it was terminated, reset or abandoned, and its requests may still take effect.
 */
export type Liveness = 'at work' | 'ended' | 'lost';

/** What the lock manager has observed since it read the current lock state. */
export interface LockObservations {
  /** The liveness of each holder and requester, by operation id. */
  readonly lives: ReadonlyMap<string, Liveness>;
  /** The time at which the zone was released or a turn ended, if no request from before then can still be in flight. */
  readonly quiet?: string | undefined;
  /** The current time, ISO 8601. */
  readonly at: string;
}

/**
 * The next lock state, or the same object if nothing changes. Each state must be stored before liveness is checked
 * again, because a holder can still start requests until the release is stored.
 */
export function nextLockState(
  holding: LockState,
  requests: readonly AdmissionRequest[],
  findings: LockObservations,
): LockState {
  const { lives, quiet, at } = findings;
  const isRunning = ({ operation }: { readonly operation: string }) => lives.get(operation) === 'at work';
  const queued = inQueueOrder(requests).filter(isRunning);
  const number = holding.number + 1;
  if (isHeld(holding)) {
    if (!holding.holders.some(isRunning)) return { ...holding, number, operation: '', since: at };
    return endTurns(holding, findings) ?? admitRequests(holding, queued, at);
  }
  const isFree = holding.holders.every(({ operation }) => lives.get(operation) === 'ended');
  if (!isFree && quiet !== holding.since) return holding;
  const first = queued.find(isAdoption) ?? queued[0];
  if (first !== undefined) {
    const given = { ...holding, number, operation: first.operation, since: at, turns: 0, holders: [] };
    const isNew = isAdoption(first);
    return admitRequests(isNew ? { ...given, epoch: holding.epoch + 1, adopted: at } : given, [first], at);
  }
  return holding.holders.length === 0 ? holding : { ...holding, holders: [] };
}

/**
 * Ends turns in two steps: marks them `over`, and later removes their holders. Returns `undefined` if nothing changes.
 */
function endTurns(holding: LockState, { lives, quiet, at }: LockObservations): LockState | undefined {
  const { holders, turns } = holding;
  const isRunning = ({ turn }: Holder) =>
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

/** The maximum number of holders of one lease. It keeps the document small, because every mutation reads it. */
const MAX_HOLDERS = 20;

/**
 * Admits each request that conflicts with no holder and no earlier request. A child operation shares its parent's
 * lease.
 */
function admitRequests(holding: LockState, requests: readonly AdmissionRequest[], since: string): LockState {
  const waiting: AdmissionRequest[] = [];
  let { turns } = holding;
  const holders = [...holding.holders];
  for (const request of requests) {
    if (isHolder({ ...holding, holders }, request)) continue;
    const parent = holders.find(({ workflowId, over }) => workflowId === request.under && over === undefined);
    const { operation, workflowId, firstRunId, type, services } = request;
    const holder = { operation, workflowId, firstRunId, type };
    if (parent) holders.push({ ...holder, ...shareOf(parent, since) });
    else if (
      holders.length >= MAX_HOLDERS ||
      [...holders, ...waiting].some((other) => scopesConflict(other, request))
    )
      waiting.push(request);
    else if (services === undefined) holders.push(holder);
    else holders.push({ ...holder, services, turn: { number: (turns += 1), operation }, since });
  }
  return holders.length === holding.holders.length ? holding : { ...holding, turns, holders };
}

const shareOf = ({ services, turn }: Holder, since: string) =>
  turn === undefined ? {} : { services, turn, since };

export const isTurnOver = ({ over }: Holder): boolean => over !== undefined;

/** True if the operation currently holds the lock, alone or with others. */
export const isHolder = (holding: LockState, { operation }: Pick<Holder, 'operation'>): boolean =>
  isHeld(holding) &&
  holding.holders.some((holder) => holder.operation === operation && holder.over === undefined);

export const inQueueOrder = (requests: readonly AdmissionRequest[]): AdmissionRequest[] =>
  requests.toSorted((a, b) => a.askedAt.localeCompare(b.askedAt) || a.operation.localeCompare(b.operation));

/** @param turn the holder's turn; omit it if the whole zone is locked */
export const fenceOf = ({ zone, epoch, number, operation }: LockState, turn?: ServiceLock): Fence => ({
  zone,
  epoch,
  number,
  operation,
  ...(turn === undefined ? {} : { turn }),
});

/** The stored lock state that a mutation checks its fence against. */
export type CurrentLease = Omit<Fence, 'turn'> & Partial<Pick<LockState, 'holders'>>;

/** True while a fence's lease and turn are open. A fence without a turn is invalid while other holders have turns. */
export const isFenceValid = (open: CurrentLease, fence: Fence): boolean => {
  const { holders = [], ...lease } = open;
  if (fence.turn === undefined)
    return isSameFence(lease, fence) && holders.every(({ turn }) => turn === undefined);
  return holders.some(
    ({ turn, over }) => over === undefined && turn && isSameFence({ ...lease, turn }, fence),
  );
};
