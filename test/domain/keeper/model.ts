/**
 * A zone, three operations and two keepers as a machine of small steps. What is decided is decided by the functions of
 * `domain/keeper`; the rest is the world around them. Everybody may stand still between any two steps, however long.
 */
import type { Fence } from '../../../domain/lock/fence.ts';
import {
  fenceOf,
  isHeld,
  isHolder,
  isTurnOver,
  initialLockState,
  type AdmissionRequest,
  type LockObservations,
  type LockState,
  type Liveness,
} from '../../../domain/lock/leases.ts';
import { scopesConflict, type Scope } from '../../../domain/lock/scope.ts';

export interface Operation {
  /** `asks` stands in line; `works` believes that it has a lease; the others have closed. */
  readonly state: 'asks' | 'works' | 'ended' | 'terminated';
  readonly fence?: Fence;
  /** It was reset or gave an attempt up: that it ended by itself proves nothing. */
  readonly unsure: boolean;
}

/** An activity of an operation, at work in some process whether anybody waits for it or not. */
export interface Attempt {
  readonly by: number;
  readonly fence: Fence;
  /** What it has: a look at the fence that still counts, or a request under way that rests on one. */
  readonly has: 'nothing' | 'leave' | 'request';
  /** True when its operation goes on, or has closed, without it. */
  readonly lost: boolean;
  /** Keepers that wait since that look, as bits. */
  readonly waitedFor: number;
}

interface Keeper {
  /** What it is about to write over what it has seen. */
  readonly writes?: { readonly seen: LockState; readonly then: LockState };
  /** Since when the zone is let go, as it has seen, and whether requests from before have had their time. */
  readonly letGo?: { readonly since: string; readonly isQuiet: boolean };
}

export interface World {
  readonly store: LockState;
  readonly operations: readonly Operation[];
  readonly attempts: readonly Attempt[];
  readonly keepers: readonly Keeper[];
  /** Who is told of a lease, and has not heard it yet. */
  readonly grants: readonly { readonly to: number; readonly fence: Fence }[];
  /** How much more may go wrong. */
  readonly faults: number;
  /** A copy of a database, and how often it was brought back. */
  readonly copy?: Pick<World, 'store' | 'operations'> & { readonly which: 'temporal' | 'store' };
  readonly restored: number;
}

/** What is decided by rule. Tests break one of them, and see that it is missed. */
export interface Rules {
  readonly next: (
    holding: LockState,
    requests: readonly AdmissionRequest[],
    findings: LockObservations,
  ) => LockState;
  readonly isOpen: (holding: LockState, fence: Fence) => boolean;
  readonly lifeOf: (operation: Operation) => Liveness;
  /** Whether a keeper waits until requests of who was lost have had their time. */
  readonly waits: boolean;
}

export type Step = readonly [what: string, then: World];

const NAMES = ['A', 'B', 'C'];
export const nameOf = (operation: number): string => NAMES[operation] ?? '';

/** They ask in this order; C may be a child of A. @param scopes of A, B and C; the whole zone without one */
export const requestsOf = (isFamily: boolean, scopes: readonly Scope[] = []): AdmissionRequest[] =>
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

export const beginning = (faults: number): World => ({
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

/** Of two leases on the same thing under way at once, what they are; nothing as long as all is well. */
export const twoAtWork =
  (requests: readonly AdmissionRequest[]) =>
  ({ attempts }: World): string | undefined => {
    const acting = attempts.filter(({ has }) => has === 'request');
    for (const one of acting)
      for (const other of acting) {
        const [mine, theirs] = [requests[one.by] ?? {}, requests[other.by] ?? {}];
        if (leaseOf(one) !== leaseOf(other) && scopesConflict(mine, theirs))
          return `${leaseOf(one)} and ${leaseOf(other)} act at the same time`;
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

/** What operations and their activities may do next. */
export function* operationSteps(world: World, { isOpen }: Rules): Generator<Step> {
  const { grants, operations, attempts, store } = world;
  for (const grant of grants) {
    const { to, fence } = grant;
    const rest = { ...world, grants: grants.filter((one) => one !== grant) };
    if (operations[to]?.state !== 'asks') yield [`${nameOf(to)} hears of a lease and needs none`, rest];
    else {
      const works: Operation = { ...operations[to], state: 'works', fence };
      const then = {
        operations: replaced(operations, to, works),
        attempts: [...attempts, attemptOf(to, fence)],
      };
      yield [`${nameOf(to)} hears that it may work (${fence.number})`, { ...rest, ...then }];
    }
  }
  for (const [n, one] of attempts.entries()) {
    const who = `${one.lost ? 'an abandoned activity of ' : ''}${nameOf(one.by)}`;
    const becomes = (has: Attempt['has'], waitedFor: number) => ({
      ...world,
      attempts: replaced(attempts, n, { ...one, has, waitedFor }),
    });
    if (one.has === 'leave') yield [`${who} sends a request`, becomes('request', one.waitedFor)];
    else if (one.has === 'request') yield [`the request of ${who} takes effect`, becomes('nothing', 0)];
    else if (isOpen(store, one.fence)) yield [`${who} looks at the fence and may act`, becomes('leave', 0)];
    else yield [`${who} is refused`, { ...world, attempts: attempts.filter((other) => other !== one) }];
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

/** What keepers may do next. */
export function* keeperSteps(
  world: World,
  requests: readonly AdmissionRequest[],
  rules: Rules,
): Generator<Step> {
  for (const [k, keeper] of world.keepers.entries()) {
    const who = `keeper ${k + 1}`;
    const withKeeper = (then: Keeper, more: Partial<World> = {}): World => ({
      ...world,
      ...more,
      keepers: replaced(world.keepers, k, then),
    });
    const { writes, letGo } = keeper;
    if (writes !== undefined) {
      const { writes: _done, ...rest } = keeper;
      const isSeen = JSON.stringify(world.store) === JSON.stringify(writes.seen);
      if (isSeen) yield [`${who} writes: ${stateOf(writes.then)}`, withKeeper(rest, { store: writes.then })];
      else yield [`${who} writes in vain`, withKeeper(rest)];
      continue;
    }
    yield lookOf(world, requests, rules, k, withKeeper);
    if (letGo?.isQuiet === false) {
      const attempts = world.attempts.map((one) =>
        (one.waitedFor & (1 << k)) === 0 ? one : { ...one, has: 'nothing' as const, waitedFor: 0 },
      );
      const quiet = { ...letGo, isQuiet: true };
      yield [
        `${who} has waited; what was sent before has had its time`,
        withKeeper({ letGo: quiet }, { attempts }),
      ];
    }
  }
}

/** One look at the store and at who is at work, and what follows from it. */
function lookOf(
  world: World,
  all: readonly AdmissionRequest[],
  { next, lifeOf, waits }: Rules,
  k: number,
  withKeeper: (then: Keeper, more?: Partial<World>) => World,
): Step {
  const { store, operations, restored } = world;
  const { letGo } = world.keepers[k] ?? {};
  const requests = all.filter((_, n) => operations[n]?.state === 'asks');
  const lives = new Map(operations.map((one, n) => [nameOf(n), lifeOf(one)]));
  const isQuiet = letGo?.isQuiet === true || !waits;
  const over = isHeld(store) ? store.holders.find(isTurnOver)?.over : store.since;
  const at = `${restored}.${store.number}.${store.turns}`;
  const quiet = isQuiet ? (letGo?.since ?? over) : undefined;
  const then = next(store, requests, { lives, at, quiet });
  const who = `keeper ${k + 1}`;
  if (then !== store) {
    const seen = { ...(letGo ? { letGo } : {}), writes: { seen: store, then } };
    return [`${who} looks, and decides: ${stateOf(then)}`, withKeeper(seen)];
  }
  const told = requests
    .filter((request) => isHolder(store, request))
    .map((request) => {
      const holder = store.holders.find(({ operation }) => operation === request.operation);
      return { to: all.indexOf(request), fence: fenceOf(store, holder?.turn) };
    });
  const isNews = (one: World['grants'][number]) => !world.grants.some(({ to }) => to === one.to);
  const grants = [...world.grants, ...told.filter(isNews)];
  const tells = `${who} tells ${told.map(({ to }) => nameOf(to)).join(', ') || 'nobody'}`;
  if (over === undefined || store.holders.length === 0) return [tells, withKeeper({}, { grants })];
  if (letGo?.since === over) return [`${tells}, and still waits`, { ...world, grants }];
  const attempts = world.attempts.map((one) =>
    one.has === 'nothing' ? one : { ...one, waitedFor: one.waitedFor | (1 << k) },
  );
  return [
    `${tells}, and begins to wait until what was sent has had its time`,
    withKeeper({ letGo: { since: over, isQuiet: false } }, { attempts, grants }),
  ];
}

const stateOf = (holding: LockState): string => {
  const holders = holding.holders
    .map(
      ({ operation, turn, over }) =>
        `${operation}${turn ? ` (turn ${turn.number}${over ? ', over' : ''})` : ''}`,
    )
    .join(', ');
  if (isHeld(holding)) return `held by ${holders} (${holding.number})`;
  return holders === '' ? `free (${holding.number})` : `let go by ${holders} (${holding.number})`;
};
