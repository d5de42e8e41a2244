/**
 * A state machine of one zone, three operations and two lock managers. Decisions use the real functions of
 * `domain/lock`; the rest models their environment. Any process can pause indefinitely between any two steps.
 */
import type { Fence } from '../../../domain/lock/fence.ts';
import {
  fencingTokenOf,
  isLockHeld,
  holdsLock,
  isServiceLockRevoked,
  initialLockState,
  type LockRequest,
  type LockObservations,
  type LockState,
  type OperationLiveness,
} from '../../../domain/lock/leases.ts';
import { scopesConflict, type LockScope } from '../../../domain/lock/scope.ts';

export interface Operation {
  /** `asks`: queued for the lock. `works`: assumes that it holds a lease. In the other states it has closed. */
  readonly state: 'asks' | 'works' | 'ended' | 'terminated';
  readonly fence?: Fence;
  /** True if it was reset or abandoned an attempt, so its completion does not prove that its activities ended. */
  readonly unsure: boolean;
}

/** An activity attempt. It keeps running even if its operation no longer waits for it. */
export interface Attempt {
  readonly by: number;
  readonly fence: Fence;
  /** `leave`: it passed a fence check that is still valid. `request`: it has a request in flight after such a check. */
  readonly has: 'nothing' | 'leave' | 'request';
  /** True if its operation has continued or closed without it. */
  readonly lost: boolean;
  /** A bit mask of the lock managers that started waiting after that fence check. */
  readonly waitedFor: number;
}

interface LockManager {
  /** Its pending compare-and-swap. */
  readonly writes?: { readonly seen: LockState; readonly then: LockState };
  /** When the lock was released, as last read, and whether the wait for earlier requests is over. */
  readonly letGo?: { readonly since: string; readonly isQuiet: boolean };
}

export interface World {
  readonly store: LockState;
  readonly operations: readonly Operation[];
  readonly attempts: readonly Attempt[];
  readonly keepers: readonly LockManager[];
  /** Lease grants that were sent but not yet received. */
  readonly grants: readonly { readonly to: number; readonly fence: Fence }[];
  /** The number of faults that can still occur. */
  readonly faults: number;
  /** A database backup; `restored` counts how often it was restored. */
  readonly copy?: Pick<World, 'store' | 'operations'> & { readonly which: 'temporal' | 'store' };
  readonly restored: number;
}

/** The rules of the lock. Tests break one at a time and check that the model finds a violation. */
export interface Rules {
  readonly next: (
    lock: LockState,
    requests: readonly LockRequest[],
    observations: LockObservations,
  ) => LockState;
  readonly isOpen: (lock: LockState, fence: Fence) => boolean;
  readonly lifeOf: (operation: Operation) => OperationLiveness;
  /** True if a lock manager waits for the in-flight requests of a lost operation. */
  readonly waits: boolean;
}

export type Step = readonly [what: string, then: World];

const NAMES = ['A', 'B', 'C'];
export const nameOf = (operation: number): string => NAMES[operation] ?? '';

/**
 * The lock requests of A, B and C, in this order. C may be a child of A.
 *
 * @param scopes the scopes of A, B and C; default: the whole zone
 */
export const requestsOf = (isFamily: boolean, scopes: readonly LockScope[] = []): LockRequest[] =>
  NAMES.map((name, n) => ({
    operation: name,
    workflowId: name,
    firstRunId: name,
    type: 'NodeJoin',
    zone: 'z',
    askedAt: String(n),
    wait: true,
    ...(isFamily && name === 'C' ? { under: 'A' } : {}),
    ...scopes[n],
  }));

export const initialWorld = (faults: number): World => ({
  store: initialLockState('z'),
  operations: NAMES.map(() => ({ state: 'asks', unsure: false })),
  attempts: [],
  keepers: [{}, {}],
  grants: [],
  faults,
  restored: 0,
});

const leaseOf = ({ fence: { operation, number, turn } }: Attempt): string =>
  turn ? `${turn.operation} (${number}, turn ${turn.number})` : `${operation} (${number})`;

/** Describes two conflicting leases that both have a request in flight; `undefined` if there are none. */
export const findConcurrentMutations =
  (requests: readonly LockRequest[]) =>
  ({ attempts }: World): string | undefined => {
    const acting = attempts.filter(({ has }) => has === 'request');
    for (const one of acting)
      for (const other of acting) {
        const mine = requests[one.by] ?? {};
        const theirs = requests[other.by] ?? {};
        if (leaseOf(one) !== leaseOf(other) && scopesConflict(mine, theirs))
          return `${leaseOf(one)} and ${leaseOf(other)} mutate at the same time`;
      }
    return undefined;
  };

export const replaced = <T>(all: readonly T[], at: number, by: T): T[] =>
  all.map((one, n) => (n === at ? by : one));

export const attemptOf = (by: number, fence: Fence): Attempt => ({
  by,
  fence,
  has: 'nothing',
  lost: false,
  waitedFor: 0,
});

/** The possible next steps of operations and their activities. */
export function* operationSteps(world: World, { isOpen }: Rules): Generator<Step> {
  const { grants, operations, attempts, store } = world;
  for (const grant of grants) {
    const { to, fence } = grant;
    const rest = { ...world, grants: grants.filter((one) => one !== grant) };
    if (operations[to]?.state !== 'asks') yield [`${nameOf(to)} ignores a lease grant`, rest];
    else {
      const works: Operation = { ...operations[to], state: 'works', fence };
      const then = {
        operations: replaced(operations, to, works),
        attempts: [...attempts, attemptOf(to, fence)],
      };
      yield [`${nameOf(to)} receives lease ${fence.number}`, { ...rest, ...then }];
    }
  }
  for (const [n, one] of attempts.entries()) {
    const actor = `${one.lost ? 'an abandoned activity of ' : ''}${nameOf(one.by)}`;
    const becomes = (has: Attempt['has'], waitedFor: number) => ({
      ...world,
      attempts: replaced(attempts, n, { ...one, has, waitedFor }),
    });
    if (one.has === 'leave') yield [`${actor} sends a request`, becomes('request', one.waitedFor)];
    else if (one.has === 'request') yield [`the request of ${actor} takes effect`, becomes('nothing', 0)];
    else if (isOpen(store, one.fence)) yield [`${actor} passes the fence check`, becomes('leave', 0)];
    else yield [`${actor} is refused`, { ...world, attempts: attempts.filter((other) => other !== one) }];
  }
  for (const [by, one] of operations.entries()) {
    const mine = attempts.filter((attempt) => attempt.by === by && !attempt.lost);
    if (one.state !== 'works' || mine.some(({ has }) => has === 'request')) continue;
    yield [
      `${nameOf(by)} ends`,
      {
        ...world,
        operations: replaced(operations, by, { ...one, state: 'ended' }),
        attempts: attempts.filter((attempt) => !mine.includes(attempt)),
      },
    ];
  }
}

/** The possible next steps of the lock managers. */
export function* lockManagerSteps(
  world: World,
  requests: readonly LockRequest[],
  rules: Rules,
): Generator<Step> {
  for (const [k, manager] of world.keepers.entries()) {
    const actor = `lock manager ${k + 1}`;
    const withManager = (then: LockManager, more: Partial<World> = {}): World => ({
      ...world,
      ...more,
      keepers: replaced(world.keepers, k, then),
    });
    const { writes, letGo } = manager;
    if (writes !== undefined) {
      const { writes: _done, ...rest } = manager;
      const isSeen = JSON.stringify(world.store) === JSON.stringify(writes.seen);
      if (isSeen)
        yield [`${actor} writes: ${stateOf(writes.then)}`, withManager(rest, { store: writes.then })];
      else yield [`${actor} loses a write conflict`, withManager(rest)];
      continue;
    }
    yield decisionStep(world, requests, rules, k, withManager);
    if (letGo?.isQuiet === false) {
      const attempts = world.attempts.map((one) =>
        (one.waitedFor & (1 << k)) === 0 ? one : { ...one, has: 'nothing' as const, waitedFor: 0 },
      );
      const quiet = { ...letGo, isQuiet: true };
      yield [`${actor} finishes waiting for in-flight requests`, withManager({ letGo: quiet }, { attempts })];
    }
  }
}

/** A lock manager reads the store and the state of the operations, and decides what to do. */
function decisionStep(
  world: World,
  all: readonly LockRequest[],
  { next, lifeOf, waits }: Rules,
  k: number,
  withManager: (then: LockManager, more?: Partial<World>) => World,
): Step {
  const { store, operations, restored } = world;
  const { letGo } = world.keepers[k] ?? {};
  const requests = all.filter((_, n) => operations[n]?.state === 'asks');
  const lives = new Map(operations.map((one, n) => [nameOf(n), lifeOf(one)]));
  const isQuiet = letGo?.isQuiet === true || !waits;
  const over = isLockHeld(store) ? store.holders.find(isServiceLockRevoked)?.over : store.since;
  const at = `${restored}.${store.number}.${store.turns}`;
  const quiet = isQuiet ? (letGo?.since ?? over) : undefined;
  const then = next(store, requests, { lives, at, quiet });
  const actor = `lock manager ${k + 1}`;
  if (then !== store) {
    const seen = { ...(letGo ? { letGo } : {}), writes: { seen: store, then } };
    return [`${actor} reads the lock and decides: ${stateOf(then)}`, withManager(seen)];
  }
  const granted = requests
    .filter((request) => holdsLock(store, request))
    .map((request) => {
      const holder = store.holders.find(({ operation }) => operation === request.operation);
      return { to: all.indexOf(request), fence: fencingTokenOf(store, holder?.turn) };
    });
  const isNew = (one: World['grants'][number]) => !world.grants.some(({ to }) => to === one.to);
  const grants = [...world.grants, ...granted.filter(isNew)];
  const description = `${actor} grants a lease to ${granted.map(({ to }) => nameOf(to)).join(', ') || 'no operation'}`;
  if (over === undefined || store.holders.length === 0) return [description, withManager({}, { grants })];
  if (letGo?.since === over) return [`${description}, and still waits`, { ...world, grants }];
  const attempts = world.attempts.map((one) =>
    one.has === 'nothing' ? one : { ...one, waitedFor: one.waitedFor | (1 << k) },
  );
  return [
    `${description}, and starts waiting for in-flight requests`,
    withManager({ letGo: { since: over, isQuiet: false } }, { attempts, grants }),
  ];
}

const stateOf = (lock: LockState): string => {
  const holders = lock.holders
    .map(
      ({ operation, turn, over }) =>
        `${operation}${turn ? ` (turn ${turn.number}${over ? ', over' : ''})` : ''}`,
    )
    .join(', ');
  if (isLockHeld(lock)) return `held by ${holders} (${lock.number})`;
  return holders === '' ? `free (${lock.number})` : `released by ${holders} (${lock.number})`;
};
