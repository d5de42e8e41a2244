import assert from 'node:assert/strict';
import { DEFAULT_REPLY, fails, inSequence } from './cloud.ts';
import { decisionTable } from './decisions.ts';
import { NO_ANSWER } from './run.ts';
import { World } from './world.ts';

const input = {
  cluster: 'prod',
  plan: 'hash',
  action: 'roll 2 nodes',
  soakMs: 60_000,
  drainDeadlineMs: 900_000,
  timeoutMs: 900_000,
};

/** Asserts how often the action has been started, and how many nodes have been uncordoned. */
const counts =
  (actions, uncordons) =>
  ({ cloud: { calls } }) =>
    assert.deepEqual(
      ['roll.act', 'roll.uncordon'].map((name) => calls.filter((call) => call === name).length),
      [actions, uncordons],
    );
const first = (reply) => inSequence(reply, DEFAULT_REPLY);
const FAILED = { state: 'failed', failure: 'patch.sh exited with code 1' };
const BLOCKED = { state: 'left', blocked: [{ pod: 'shop/cart-0', by: 'eviction', because: 'its budget' }] };

decisionTable({ type: 'NodeRoll', world: new World(), input }, [
  { when: 'every step passes', then: 'done', check: counts(2, 2) },
  { when: 'it has to wait for its window', input: { window: 'Sat 02:00-06:00' }, then: 'done' },
  { when: 'the plan is not approved', asks: { approve: NO_ANSWER }, then: 'Declined', changes: [] },
  {
    when: 'a node has left the cluster',
    answers: { 'roll.act': first({ state: 'gone' }) },
    then: 'done',
    check: counts(2, 1),
  },
  {
    when: 'the action fails',
    answers: { 'roll.act': FAILED },
    asks: { 'failure-1': NO_ANSWER },
    then: 'GaveUp',
    message: /For w1, patch.sh exited with code 1.*The same command continues/s,
    check: counts(1, 0),
  },
  {
    when: 'a failed action is retried',
    answers: { 'roll.act': first(FAILED) },
    asks: { 'failure-1': 'retry' },
    then: 'done',
    check: counts(3, 2),
  },
  {
    when: 'a node is skipped',
    answers: { 'roll.act': first(FAILED) },
    asks: { 'failure-1': 'skip' },
    then: 'GateFailed',
    message: /ended without w1/,
    check: counts(2, 1),
  },
  {
    when: "an action's outcome is unknown, but its evidence comes",
    answers: { 'roll.act': first({ state: 'unknown', hasEvidence: true }) },
    then: 'done',
    check: counts(2, 2),
  },
  {
    when: "an action's outcome is unknown, and it has no evidence",
    answers: { 'roll.act': { state: 'unknown', hasEvidence: false } },
    asks: { 'failure-1': NO_ANSWER },
    then: 'GaveUp',
    check: counts(1, 0),
  },
  {
    when: 'a node never returns',
    answers: { 'roll.returned': fails('NotYet', 'its old boot id') },
    asks: { 'failure-1': NO_ANSWER },
    questionText: /its old boot id/,
    then: 'GaveUp',
    check: counts(1, 0),
  },
  {
    when: 'a returned node fails its probe',
    answers: { 'roll.probe': inSequence(DEFAULT_REPLY, fails('NotYet')) },
    asks: { 'failure-1': NO_ANSWER },
    then: 'GaveUp',
    check: counts(1, 0),
  },
  {
    when: 'the probe fails before any change',
    answers: { 'roll.probe': fails('NotYet') },
    asks: { 'failure-1': NO_ANSWER },
    then: 'GaveUp',
    check: counts(0, 0),
  },
  {
    when: 'it is stopped at a question before any change',
    answers: { 'roll.probe': fails('NotYet') },
    asks: { 'failure-1': 'abort' },
    then: 'GaveUp',
    message: /has recorded where it stopped.*"zonewright node roll --abort" ends it/s,
    check: counts(0, 0),
  },
  {
    when: 'it is stopped before any change, and then cannot reach the cluster',
    answers: { 'roll.probe': fails('NotYet'), 'roll.release': fails('NotYet') },
    asks: { 'failure-1': 'abort' },
    then: 'GaveUp',
    message: /may have recorded where it stopped.*"zonewright node roll --abort"/s,
  },
  {
    when: 'the workloads do not recover',
    answers: { 'roll.healthy': inSequence(DEFAULT_REPLY, fails('NotYet')) },
    asks: { 'failure-1': NO_ANSWER },
    then: 'GaveUp',
    check: counts(1, 1),
  },
  {
    when: 'a budget blocks the drain',
    answers: { 'node.drain': ({ known }) => (known ? fails('NotYet') : BLOCKED) },
    asks: { 'failure-1': NO_ANSWER },
    questionText: /its budget/,
    then: 'GaveUp',
    check: counts(0, 0),
  },
  {
    when: 'the drain would delete a pod for good',
    answers: { 'roll.cordon': { losses: ['pod shop/debug'] } },
    asks: { 'failure-1': NO_ANSWER },
    then: 'GaveUp',
    check: counts(0, 0),
  },
  {
    when: 'it is aborted during a drain',
    aborted: 'node.drain',
    then: 'Aborted',
    check: ({ cloud }) =>
      assert.ok(cloud.calls.includes('roll.release') && !cloud.calls.includes('roll.act')),
  },
]);
