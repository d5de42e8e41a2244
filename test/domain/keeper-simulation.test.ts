/** Never two at work on one zone, or on one service of it, whatever stands still, is terminated, reset or restored, and whenever. */
import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import type { Fence } from '../../domain/lock/fence.ts';
import { isFenceValid, nextLockState } from '../../domain/lock/leases.ts';
import type { Scope } from '../../domain/lock/scope.ts';
import { isExhaustive } from '../sampling.ts';
import { exploreAll, exploreSome, type Explored } from './keeper/explore.ts';
import { faultSteps, restoreSteps } from './keeper/faults.ts';
import {
  beginning,
  keeperSteps,
  operationSteps,
  requestsOf,
  twoAtWork,
  type Rules,
  type Step,
  type World,
} from './keeper/model.ts';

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
  /** C is a child of A, and works under its lease. */
  readonly isFamily?: boolean;
  /** What A, B and C work on; the whole zone without it. */
  readonly scopes?: readonly Scope[];
  /** Databases are restored, too. */
  readonly restores?: boolean;
}

const WEB: Scope = { services: ['web'] };
const API: Scope = { services: ['api'] };
const ZONE: Scope = {};
/** Whoever asks first: two share a lease, and the third must wait for one of them, or for both. */
const SCOPES = {
  'two services and the zone': [WEB, API, ZONE],
  'two services, and one again': [WEB, API, WEB],
  'the zone between two services': [WEB, ZONE, API],
};

const asking = ({ isFamily = false, scopes }: Zone) => requestsOf(isFamily, scopes);

const stepsOf = ({ rules, restores = false, ...zone }: Zone) => {
  const all = { ...RULES, ...rules };
  const requests = asking(zone);
  return function* steps(world: World): Generator<Step> {
    yield* operationSteps(world, all);
    yield* keeperSteps(world, requests, all);
    yield* faultSteps(world);
    if (restores) yield* restoreSteps(world);
  };
};

function assertNever({ states, depth, isAll, wrong }: Explored, what: string): void {
  assert.equal(wrong, undefined, `two at work:\n${wrong?.join('\n')}`);
  console.log(`${what}: ${states} states${isAll ? ', all there are' : ''}, up to ${depth} steps`);
}

/** Numbers that are the same for the same seed (mulberry32). */
function drawer(seed: number): () => number {
  let state = seed;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}

const seed = Number(process.env['ZONEWRIGHT_SEED'] ?? Date.now() % 100_000);
/** In the gate everything is looked at further. */

suite('never two at work', () => {
  const explore = (zone: Zone, faults: number, depth: number) =>
    exploreAll(beginning(faults), stepsOf(zone), twoAtWork(asking(zone)), depth);

  test('when one thing goes wrong, whatever and whenever', () => {
    for (const isFamily of [false, true]) {
      const explored = explore({ isFamily }, 1, Infinity);
      assertNever(explored, isFamily ? 'with a child' : 'three strangers');
      assert.ok(explored.isAll);
    }
  });

  for (const [what, scopes] of Object.entries(SCOPES))
    test(`on ${what}, when one thing goes wrong`, () => {
      const explored = explore({ scopes }, 1, isExhaustive ? Infinity : 19);
      assertNever(explored, what);
      assert.equal(explored.isAll, isExhaustive);
    });

  test('when two things go wrong, and when a database is restored', () => {
    assertNever(explore({}, 2, isExhaustive ? 30 : 16), 'two faults');
    assertNever(explore({ isFamily: true }, 2, isExhaustive ? 28 : 14), 'two faults, with a child');
    assertNever(explore({ restores: true }, 1, isExhaustive ? 30 : 14), 'a restored database');
  });

  test(`in long courses where everything goes wrong (seed ${seed})`, () => {
    const drawn = { courses: isExhaustive ? 20_000 : 400, length: 200, draw: drawer(seed) };
    for (const zone of [{}, { isFamily: true }, ...Object.values(SCOPES).map((scopes) => ({ scopes }))]) {
      const steps = stepsOf({ ...zone, restores: true });
      assertNever(exploreSome(beginning(12), steps, twoAtWork(asking(zone)), drawn), 'drawn courses');
    }
  });
});

suite('each rule is needed: without it', () => {
  const broken: readonly [string, Zone, RegExp][] = [
    ['nobody waits for requests of who was lost', { rules: { waits: false } }, /is terminated/],
    [
      'what was known before a zone was let go is believed afterwards',
      { rules: { next: (holding, requests, findings) => twice(holding, requests, findings) } },
      /is reset to where it had its lease/,
    ],
    [
      'an operation that was reset, or gave an activity up, counts as ended',
      { rules: { lifeOf: (operation) => RULES.lifeOf({ ...operation, unsure: false }) } },
      / is reset | gives an activity up /,
    ],
    [
      'a fence is its number alone',
      { restores: true, rules: { isOpen: (holding, fence) => holding.number === fence.number } },
      /the database of store is restored/,
    ],
    [
      'who shares a lease carries no turn',
      {
        scopes: SCOPES['two services, and one again'],
        rules: { isOpen: (holding, { number, operation }) => agree(holding, { number, operation }) },
      },
      /is terminated|gives an activity up|is reset/,
    ],
  ];
  for (const [what, zone, because] of broken)
    test(what, () => {
      const alone = { ...beginning(1), keepers: [{}] };
      const { wrong = [] } = exploreAll(alone, stepsOf(zone), twoAtWork(asking(zone)), 24);
      const trace = wrong.join('\n');
      assert.match(trace, /act at the same time$/);
      assert.match(trace, because);
      console.log(`${what}:\n${trace}`);
    });
});

const agree = (one: Pick<Fence, 'number' | 'operation'>, other: Pick<Fence, 'number' | 'operation'>) =>
  one.number === other.number && one.operation === other.operation;

const twice: Rules['next'] = (holding, requests, findings) =>
  nextLockState(nextLockState(holding, requests, findings), requests, findings);
