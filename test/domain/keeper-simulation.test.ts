/**
 * Model-checks the zone lock: two operations never mutate the same zone or service at once, even if processes pause,
 * workflows are terminated or reset, or a database is restored.
 */
import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import type { Fence } from '../../domain/lock/fence.ts';
import { isFenceValid, nextLockState } from '../../domain/lock/leases.ts';
import type { LockScope } from '../../domain/lock/scope.ts';
import { isExhaustive } from '../sampling.ts';
import { exploreAll, exploreRandomly, type ExplorationResult } from './keeper/explore.ts';
import { faultSteps, restoreSteps } from './keeper/faults.ts';
import {
  initialWorld,
  lockManagerSteps,
  operationSteps,
  requestsOf,
  findConcurrentMutations,
  type Rules,
  type Step,
  type World,
} from './keeper/model.ts';
import { seed as seedOfRun } from '../sampling.ts';

const RULES: Rules = {
  next: nextLockState,
  isOpen: isFenceValid,
  waits: true,
  lifeOf: ({ state, unsure }) => {
    if (state === 'asks' || state === 'works') return 'at work';
    return state === 'ended' && !unsure ? 'ended' : 'lost';
  },
};

interface Zone {
  readonly rules?: Partial<Rules>;
  /** C is a child of A and runs under A's lease. */
  readonly isFamily?: boolean;
  /** The scopes of A, B and C. Default: the whole zone. */
  readonly scopes?: readonly LockScope[];
  /** Include database restores. */
  readonly restores?: boolean;
}

const WEB: LockScope = { services: ['web'] };
const API: LockScope = { services: ['api'] };
const ZONE: LockScope = {};
const JOIN: LockScope = { part: 'joins' };
/** In each case two operations can share a lease, and the third must wait for one or both of them. */
const SCOPES = {
  'two services and the zone': [WEB, API, ZONE],
  'two services, one of them twice': [WEB, API, WEB],
  'the zone between two services': [WEB, ZONE, API],
  'the zone between a service and a join': [WEB, ZONE, JOIN],
  'all services and two joins': [{ part: 'services' }, JOIN, JOIN],
};

const requestsFor = ({ isFamily = false, scopes }: Zone) => requestsOf(isFamily, scopes);

const stepsOf = ({ rules, restores = false, ...zone }: Zone) => {
  const all = { ...RULES, ...rules };
  const requests = requestsFor(zone);
  return function* steps(world: World): Generator<Step> {
    yield* operationSteps(world, all);
    yield* lockManagerSteps(world, requests, all);
    yield* faultSteps(world);
    if (restores) yield* restoreSteps(world);
  };
};

function assertNoViolation({ states, depth, isAll, wrong }: ExplorationResult, what: string): void {
  assert.equal(wrong, undefined, `mutual exclusion is violated:\n${wrong?.join('\n')}`);
  console.log(`${what}: ${states} states${isAll ? ' (exhaustive)' : ''}, up to ${depth} steps`);
}

/** A seeded random number generator (mulberry32). */
function seededRandom(seed: number): () => number {
  let state = seed;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}

const seed = Number(seedOfRun);

suite('two operations never mutate the same scope at once', () => {
  const explore = (zone: Zone, faults: number, depth: number) =>
    exploreAll(initialWorld(faults), stepsOf(zone), findConcurrentMutations(requestsFor(zone)), depth);

  test('with any single fault at any time', () => {
    for (const isFamily of [false, true]) {
      const explored = explore({ isFamily }, 1, Infinity);
      assertNoViolation(explored, isFamily ? 'with a child' : 'three unrelated operations');
      assert.ok(explored.isAll);
    }
  });

  for (const [what, scopes] of Object.entries(SCOPES))
    test(`with a single fault, on ${what}`, () => {
      const explored = explore({ scopes }, 1, isExhaustive ? Infinity : 19);
      assertNoViolation(explored, what);
      assert.equal(explored.isAll, isExhaustive);
    });

  test('with two faults, or with a restored database', () => {
    assertNoViolation(explore({}, 2, isExhaustive ? 30 : 16), 'two faults');
    assertNoViolation(explore({ isFamily: true }, 2, isExhaustive ? 28 : 14), 'two faults, with a child');
    assertNoViolation(explore({ restores: true }, 1, isExhaustive ? 30 : 14), 'a restored database');
  });

  test(`in long random runs with many faults (seed ${seed})`, () => {
    const randomRuns = { courses: isExhaustive ? 20_000 : 400, length: 200, draw: seededRandom(seed) };
    for (const zone of [{}, { isFamily: true }, ...Object.values(SCOPES).map((scopes) => ({ scopes }))]) {
      const steps = stepsOf({ ...zone, restores: true });
      assertNoViolation(
        exploreRandomly(initialWorld(12), steps, findConcurrentMutations(requestsFor(zone)), randomRuns),
        'random runs',
      );
    }
  });
});

suite('the model finds a violation if', () => {
  const broken: readonly [string, Zone, RegExp][] = [
    [
      "the lock manager does not wait for a lost operation's requests",
      { rules: { waits: false } },
      /is terminated/,
    ],
    [
      'observations from before a lock release are reused after it',
      { rules: { next: (lock, requests, observations) => twice(lock, requests, observations) } },
      /is reset to after it got its lease/,
    ],
    [
      'an operation that was reset or abandoned an activity counts as ended',
      { rules: { lifeOf: (operation) => RULES.lifeOf({ ...operation, unsure: false }) } },
      / is reset | abandons an activity /,
    ],
    [
      'a fence is checked only by its number',
      { restores: true, rules: { isOpen: (lock, fence) => lock.number === fence.number } },
      /the database of store is restored/,
    ],
    [
      'operations that share a lease have no fence of their own',
      {
        scopes: SCOPES['two services, one of them twice'],
        rules: { isOpen: (lock, { number, operation }) => isSameLease(lock, { number, operation }) },
      },
      /is terminated|abandons an activity|is reset/,
    ],
  ];
  for (const [what, zone, because] of broken)
    test(what, () => {
      const alone = { ...initialWorld(1), keepers: [{}] };
      const { wrong = [] } = exploreAll(alone, stepsOf(zone), findConcurrentMutations(requestsFor(zone)), 24);
      const trace = wrong.join('\n');
      assert.match(trace, /mutate at the same time$/);
      assert.match(trace, because);
      console.log(`${what}:\n${trace}`);
    });
});

const isSameLease = (one: Pick<Fence, 'number' | 'operation'>, other: Pick<Fence, 'number' | 'operation'>) =>
  one.number === other.number && one.operation === other.operation;

const twice: Rules['next'] = (lock, requests, observations) =>
  nextLockState(nextLockState(lock, requests, observations), requests, observations);
