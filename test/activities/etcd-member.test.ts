/** Adds, promotes and removes members of a real etcd. The tests share one cluster and run in order. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { etcdMemberMutations } from '../../activities/etcd/member-mutations.ts';
import { listMembersWithHealth, withEtcd } from '../../activities/cloud/etcd/members.ts';
import { connectEtcd, getMemberStatuses, etcdAccessLookup } from '../../activities/cloud/etcd/client.ts';
import { createZoneLockCheckCache } from '../../activities/cloud/fences.ts';
import { etcdMemberHandler, etcdVoterHandler } from '../../activities/etcd/member-handlers.ts';
import { guardMutationsWithZoneLock } from '../../activities/runtime/wrappers.ts';
import { etcdMemberQueries } from '../../activities/etcd/member-queries.ts';
import type { EtcdMembership } from '../../domain/resources/etcd-member.ts';
import type { Owner } from '../../domain/resources/resource.ts';
import { openEtcdCluster, type EtcdCluster, type MemberSlot } from './etcd-cluster.ts';
import {
  deleteUntilGone,
  handlerRunner,
  inActivity,
  SETTINGS,
  uniqueOwner,
  retryActivity,
} from './run-handler.ts';
import { deadlineMs } from '../waiting.ts';

suite('etcd membership', { timeout: deadlineMs(180) }, () => {
  let etcd: EtcdCluster;
  before(async () => {
    etcd = await openEtcdCluster(4);
    await etcd.start(place(0));
    await retryActivity(() => listMembersWithHealth(etcd.access));
  });
  after(() => etcd.stop());

  const place = (slot: number): MemberSlot => etcd.places[slot]!;
  const lookUpAccess = () => etcdAccessLookup({ kubernetes: etcd.access });
  const checks = () => etcdMemberQueries(lookUpAccess());
  const remove = (slot: number) =>
    inActivity(() => etcdMemberMutations(lookUpAccess())['etcd.remove'](named(place(slot))));
  const member = () => handlerRunner('etcd-member', etcdMemberHandler(lookUpAccess()));
  const voter = () => handlerRunner('etcd-voter', etcdVoterHandler(lookUpAccess(), SETTINGS));
  const named = ({ name, peerUrl }: MemberSlot): EtcdMembership => ({ cluster: 'kubernetes', name, peerUrl });
  const beside = (...slots: number[]) =>
    Object.fromEntries(slots.map(place).map(({ name, peerUrl }) => [name, peerUrl]));
  const inputOf = (owner: Owner, slot: number, ...others: number[]) => ({
    owner,
    plan: { ...named(place(slot)), others: beside(...others) },
  });
  /** Summarizes the members: `V1` is a voter, `1` a learner, `(V1)` is unhealthy, and `?` has not started. */
  const memberSummary = async (): Promise<string> => {
    const members = await listMembersWithHealth(etcd.access);
    const symbolOf = ({ name, isLearner, started, healthy }: (typeof members)[number]) => {
      const mark = started ? (isLearner ? name.at(-1) : `V${name.at(-1)}`) : '?';
      return healthy || !started ? mark : `(${mark})`;
    };
    return members
      .map((one) => symbolOf(one) ?? '')
      .toSorted((a, b) => (a < b ? -1 : 1))
      .join(' ');
  };
  const until = (expected: string) =>
    retryActivity(async () => {
      const now = await memberSummary();
      if (now !== expected)
        throw Object.assign(new Error(`${now}, expected ${expected}`), { type: 'NotYet' });
    });

  const moveLeaderTo = async (next: MemberSlot): Promise<void> => {
    const statuses = await getMemberStatuses(etcd.access);
    const targetId = statuses.find(({ endpoint }) => endpoint === next.clientUrl)?.id;
    const leader = statuses.find(({ id, leader: known }) => id === known);
    if (targetId === undefined || !leader || leader.id === targetId) return;
    const client = connectEtcd(etcd.access, [leader.endpoint]);
    await client.maintenance.moveLeader({ targetID: targetId }).finally(() => client.close());
  };

  const joined = { 1: uniqueOwner('join-1'), 2: uniqueOwner('join-2') };

  test('adds a learner once, and the undo removes it completely', async () => {
    const input = inputOf(uniqueOwner('aborted'), 1, 0);
    const ref = await retryActivity(() => member().create(input));
    assert.deepEqual(await member().create(input), ref);
    assert.equal(await memberSummary(), '? V0');
    await assert.rejects(member().create({ ...input, owner: uniqueOwner('other') }), {
      type: 'ForeignResource',
      message: /it was not created by this operation/,
    });
    await member().delete({ ...input, owner: uniqueOwner('other') });
    assert.equal(await memberSummary(), '? V0');
    await assert.rejects(
      inActivity(() => checks()['etcd.admits'](named(place(2)))),
      { type: 'GateFailed', message: /has not started; remove first: \d+ at http/ },
    );
    await deleteUntilGone(member().delete, input);
    await member().delete(input);
    assert.equal(await memberSummary(), 'V0');
    const keys = await withEtcd(etcd.access, 'count', (client) =>
      client.getAll().prefix('/zonewright/members/').count(),
    );
    assert.equal(keys, 0);
  });

  test('refuses to add a member if the other members differ from the plan', async () => {
    await assert.rejects(member().create(inputOf(uniqueOwner(), 1, 0, 2)), {
      type: 'GateFailed',
      message:
        /the plan expects the other members to be director-0 .*, director-2 .*; found director-0 \(http[^,]*$/,
    });
    assert.equal(await memberSummary(), 'V0');
  });

  test('promotes a learner only after it has started and caught up', async () => {
    const input = inputOf(joined[1], 1, 0);
    const vote = { owner: { ...joined[1], step: 'vote-1' }, plan: named(place(1)) };
    await assert.rejects(voter().create(vote), {
      type: 'GateFailed',
      message: /no member has peer URL http/,
    });
    const { id } = await retryActivity(() => member().create(input));
    await assert.rejects(voter().create(vote), { type: 'NotYet', message: /has not started/ });
    assert.deepEqual(await voter().describe(vote), []);
    await etcd.start(place(1), [place(0)]);
    assert.deepEqual(await retryActivity(() => voter().create(vote)), { id });
    assert.deepEqual(await voter().create(vote), { id });
    await until('V0 V1');
    // Repeat the first step, as after a workflow reset: the operation still owns the member.
    assert.deepEqual(await member().create(input), { id });
  });

  test('adds a third member, and treats one with an unexpected name as foreign', async () => {
    const input = inputOf(joined[2], 2, 0, 1);
    await retryActivity(() => member().create(input));
    await etcd.start({ ...place(2), name: 'stranger' }, [place(0), place(1)]);
    await until('V0 V1 r');
    await assert.rejects(member().create(input), {
      type: 'ForeignResource',
      message: /name is "?stranger"?, planned "?director-2"?/,
    });
    await member().delete(input);
    assert.equal(await memberSummary(), 'V0 V1 r');
    const stale = { zone: 'zone03', epoch: 1, number: 7, operation: 'remove-zone03-director-2' };
    const permits = createZoneLockCheckCache(async () => ({ ...stale, number: 8, operation: 'another' }));
    const fenced = guardMutationsWithZoneLock(etcdMemberMutations(lookUpAccess()), permits);
    await assert.rejects(
      inActivity(() => fenced['etcd.remove']({ ...named(place(2)), lease: stale })),
      { type: 'Fenced', message: /has lost its lock on zone "zone03"/ },
    );
    assert.equal(await memberSummary(), 'V0 V1 r');
    const removed = () => remove(2);
    await retryActivity(removed);
    await removed();
    await etcd.kill({ ...place(2), name: 'stranger' });
    await until('V0 V1');
    const again = inputOf(joined[2], 2, 0, 1);
    await retryActivity(() => member().create(again));
    await etcd.start(place(2), [place(0), place(1)]);
    const vote = { owner: { ...joined[2], step: 'vote-2' }, plan: named(place(2)) };
    await retryActivity(() => voter().create(vote));
    await until('V0 V1 V2');
  });

  test('with one member down, allows removing only that member and adding none', async () => {
    const spares = (slot: number) => inActivity(() => checks()['etcd.spares'](named(place(slot))));
    await spares(1);
    await etcd.kill(place(0));
    await until('(V0) V1 V2');
    await spares(0);
    await assert.rejects(spares(1), {
      type: 'GateFailed',
      message: /take etcd member "director-1" offline: 1 of 3 voters would be healthy \(director-0 not\)/,
    });
    const releases = (slot: number) => inActivity(() => checks()['etcd.releases'](named(place(slot))));
    const refused = {
      type: 'GateFailed',
      message:
        /without member "director-1" quorum would be lost: 1 of 2 voters healthy, 2 needed.*remove first: "director-0"/,
    };
    await assert.rejects(releases(1), refused);
    await assert.rejects(remove(1), refused);
    await assert.rejects(
      voter().delete({ owner: { ...joined[1], step: 'vote-1' }, plan: named(place(1)) }),
      refused,
    );
    await assert.rejects(
      inActivity(() => checks()['etcd.admits'](named(place(3)))),
      {
        message: /"director-0" is not healthy; remove first: "director-0"/,
      },
    );
    assert.equal(await memberSummary(), '(V0) V1 V2');
    assert.equal((await releases(0))?.after.healthy, 2);
    // The founding member, which no operation added, is removed like any other.
    await retryActivity(() => remove(0));
    await until('V1 V2');
    assert.equal(await releases(0), undefined);
  });

  test('undoing a promotion removes the member, but the last voter cannot be removed', async () => {
    const vote = { owner: { ...joined[1], step: 'vote-1' }, plan: named(place(1)) };
    await moveLeaderTo(place(1));
    const start = Date.now();
    await deleteUntilGone(voter().delete, vote);
    // Without a leadership transfer, the next write would block for etcd's 7 s request timeout.
    assert.ok(Date.now() - start < 5_000, `${Date.now() - start} ms`);
    await voter().delete(vote);
    await deleteUntilGone(member().delete, inputOf(joined[1], 1, 0));
    await until('V2');
    await assert.rejects(remove(2), {
      type: 'GateFailed',
      message: /"director-2" is the only voter/,
    });
    assert.equal(await memberSummary(), 'V2');
  });

  test('waits instead of evaluating a removal if there is no quorum', async () => {
    await etcd.kill(place(2));
    await assert.rejects(
      inActivity(() => checks()['etcd.releases'](named(place(2)))),
      {
        type: 'NotYet',
        message: /no member is reachable and has a leader/,
      },
    );
    assert.throws(() => lookUpAccess()('discovery'), { type: 'InvalidInput' });
  });
});
