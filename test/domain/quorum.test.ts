import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import {
  whyMemberOutageLosesQuorum,
  predictQuorumAfterChange,
  type EtcdMember,
  type MembershipChange,
} from '../../domain/etcd/quorum.ts';

/**
 * Builds a cluster from one letter per member: `V` healthy voter, `v` unhealthy voter, `u` unstarted voter, `L` healthy
 * learner, `l` unhealthy learner, `n` unstarted learner. A member's id is its position.
 */
const cluster = (word: string): EtcdMember[] =>
  word.split('').map((letter, at) => {
    const started = !'un'.includes(letter);
    return {
      id: String(at),
      name: started ? `director-${at}` : '',
      peerUrls: [`https://172.16.0.${at}:2380`],
      isLearner: 'Lln'.includes(letter),
      started,
      healthy: 'VL'.includes(letter),
    };
  });

const remove = (id: number): MembershipChange => ({ change: 'remove', id: String(id) });
const promote = (id: number): MembershipChange => ({ change: 'promote', id: String(id) });
const add: MembershipChange = {
  change: 'add-learner',
  name: 'director-9',
  peerUrl: 'https://172.16.0.9:2380',
};

interface Case {
  readonly members: string;
  readonly change: MembershipChange;
  /** The expected reasons for refusal; absent if the change is allowed. */
  readonly because?: readonly RegExp[];
  readonly first?: readonly number[];
  /** The numbers of healthy, needed and total voters after the change. */
  readonly after?: readonly [number, number, number];
  readonly keptDuring?: boolean;
}

const LAST = /is the only voter/;
const LOST = /^quorum is lost: /;
const WOULD = /quorum would be lost/;

const CASES: readonly Case[] = [
  // The only voter cannot be removed, even if there are learners.
  { members: 'V', change: remove(0), because: [LAST] },
  { members: 'VL', change: remove(0), because: [LAST] },
  { members: 'Vn', change: remove(0), because: [LAST], first: [1] },
  { members: 'v', change: remove(0), because: [LOST, LAST] },
  // Two voters: both must be healthy, because the removal itself needs quorum.
  { members: 'VV', change: remove(1), after: [1, 1, 1], keptDuring: false },
  { members: 'VV', change: remove(0), after: [1, 1, 1], keptDuring: false },
  { members: 'Vv', change: remove(1), because: [LOST] },
  { members: 'Vv', change: remove(0), because: [LOST, WOULD] },
  { members: 'Vu', change: remove(1), because: [LOST] },
  // Three voters.
  { members: 'VVV', change: remove(0), after: [2, 2, 2], keptDuring: true },
  { members: 'VVv', change: remove(0), because: [WOULD], first: [2] },
  { members: 'VVv', change: remove(2), after: [2, 2, 2], keptDuring: true },
  { members: 'VVu', change: remove(2), after: [2, 2, 2] },
  {
    members: 'VVu',
    change: remove(1),
    because: [/1 of 2 voters healthy, 2 needed \(the member 2 at/],
    first: [2],
  },
  { members: 'Vvv', change: remove(1), because: [LOST, WOULD] },
  { members: 'vvv', change: remove(0), because: [LOST, WOULD] },
  // Four voters tolerate one failure, as three do.
  { members: 'VVVV', change: remove(3), after: [3, 2, 3] },
  { members: 'VVVv', change: remove(0), after: [2, 2, 3] },
  { members: 'VVVv', change: remove(3), after: [3, 2, 3] },
  { members: 'VVvv', change: remove(3), because: [LOST] },
  // Five voters.
  { members: 'VVVVv', change: remove(0), after: [3, 3, 4] },
  { members: 'VVVvv', change: remove(0), because: [WOULD], first: [3, 4] },
  { members: 'VVVvv', change: remove(4), after: [3, 3, 4] },
  { members: 'VVVvu', change: remove(0), because: [WOULD], first: [4, 3] },
  { members: 'VVvvv', change: remove(4), because: [LOST, WOULD] },
  // Six and seven voters.
  { members: 'VVVVvv', change: remove(5), after: [4, 3, 5] },
  { members: 'VVVVvv', change: remove(0), after: [3, 3, 5] },
  { members: 'VVVVvvv', change: remove(0), because: [WOULD], first: [4, 5, 6] },
  { members: 'VVVVvvv', change: remove(6), after: [4, 4, 6] },
  { members: 'VVVVVVV', change: remove(6), after: [6, 4, 6] },
  // Unknown members and learners.
  { members: 'VVV', change: remove(7), because: [/^there is no etcd member 7$/] },
  { members: 'VL', change: remove(1), after: [1, 1, 1] },
  { members: 'Vl', change: remove(1), after: [1, 1, 1] },
  { members: 'Vn', change: remove(1), after: [1, 1, 1] },
  { members: 'Vvn', change: remove(2), because: [LOST] },
  { members: 'VVLL', change: remove(0), after: [1, 1, 1] },
  // A learner does not affect quorum. Learners are added one at a time, and only to a fully healthy cluster.
  { members: 'V', change: add, after: [1, 1, 1], keptDuring: true },
  { members: 'VVV', change: add, after: [3, 2, 3] },
  { members: 'VVv', change: add, because: [/"director-2" is not healthy/], first: [2] },
  {
    members: 'Vn',
    change: add,
    because: [/the member 1 at https:\/\/172\.16\.0\.1:2380 has not started/],
    first: [1],
  },
  { members: 'VVu', change: add, because: [/member 2 at .* has not started/], first: [2] },
  { members: 'VL', change: add, because: [/"director-1" is still a learner/], first: [1] },
  { members: 'VVvn', change: add, because: [/has not started/, /is not healthy/], first: [3, 2] },
  { members: 'Vv', change: add, because: [LOST, /is not healthy/] },
  { members: 'VVVVVV', change: add, after: [6, 4, 6] },
  { members: 'VVVVVVV', change: add, because: [/already has 7 voting members/] },
  {
    members: 'VVV',
    change: { ...add, peerUrl: 'https://172.16.0.1:2380' },
    because: [/"director-1" already has the address https:\/\/172\.16\.0\.1:2380/],
  },
  {
    members: 'VVV',
    change: { ...add, name: 'director-2' },
    because: [/a member named "director-2" already exists at https:\/\/172\.16\.0\.2:2380/],
  },
  // A learner must be healthy to be promoted, because it then counts towards quorum.
  { members: 'VL', change: promote(1), after: [2, 2, 2], keptDuring: false },
  { members: 'VVL', change: promote(2), after: [3, 2, 3], keptDuring: true },
  { members: 'Vl', change: promote(1), because: [/is not healthy/, WOULD] },
  { members: 'VVl', change: promote(2), because: [/is not healthy/] },
  { members: 'Vn', change: promote(1), because: [/has not started/, WOULD] },
  { members: 'VVvL', change: promote(3), after: [3, 3, 4], keptDuring: false },
  { members: 'VvL', change: promote(2), because: [LOST] },
  { members: 'VV', change: promote(1), because: [/"director-1" is already a voting member/] },
  { members: 'VV', change: promote(5), because: [/^there is no etcd member 5$/] },
  { members: 'VVVVVVVL', change: promote(7), because: [/already has 7 voting members/] },
];

const describeChange = (change: MembershipChange): string =>
  change.change === 'add-learner' ? 'add a learner' : `${change.change} ${change.id}`;

suite('the effect of a membership change on quorum', () => {
  for (const { members, change, because = [], first = [], after, keptDuring } of CASES) {
    test(`${members}: ${describeChange(change)} is ${because.length === 0 ? 'allowed' : 'refused'}`, () => {
      const projection = predictQuorumAfterChange(cluster(members), change);
      assert.equal(projection.allowed, because.length === 0, projection.reasons.join('; '));
      assert.equal(projection.reasons.length, because.length, projection.reasons.join('; '));
      for (const [at, expected] of because.entries()) assert.match(projection.reasons[at] ?? '', expected);
      assert.deepEqual(projection.first, first.map(String));
      if (after) {
        const { healthy, needed, voters } = projection.after;
        assert.deepEqual([healthy, needed, voters], after);
      }
      if (keptDuring !== undefined) assert.equal(projection.during.kept, keptDuring);
    });
  }

  test('every allowed change keeps quorum, for all clusters of up to seven members', () => {
    const words = (length: number): string[] =>
      length === 0
        ? ['']
        : words(length - 1).flatMap((word) => ['V', 'v', 'L'].map((letter) => word + letter));
    let checked = 0;
    for (const word of [1, 2, 3, 4, 5, 6, 7].flatMap(words)) {
      for (const at of Array(word.length).keys()) {
        for (const change of [remove(at), promote(at)]) {
          const { allowed, before, after, first } = predictQuorumAfterChange(cluster(word), change);
          if (allowed)
            assert.ok(before.kept && after.kept && after.voters > 0, `${word} ${describeChange(change)}`);
          for (const id of first) {
            assert.ok(
              predictQuorumAfterChange(cluster(word), remove(Number(id))).allowed,
              `${word}: ${id} can be removed`,
            );
          }
          checked += 1;
        }
      }
    }
    assert.ok(checked > 10_000);
  });
});

test('whyMemberOutageLosesQuorum() reports if taking a member down for replacement loses quorum', () => {
  const table = [
    ['V', 0, undefined],
    ['VL', 1, undefined],
    ['VVV', 0, undefined],
    ['VVv', 2, undefined],
    ['VV', 1, '1 of 2 voters would be healthy, 2 needed'],
    ['VVv', 0, '1 of 3 voters would be healthy (director-2 not), 2 needed'],
  ] as const;
  for (const [members, id, expected] of table)
    assert.equal(whyMemberOutageLosesQuorum(cluster(members), String(id)), expected, members);
});
