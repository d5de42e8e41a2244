import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  selectorMatches,
  type DisruptionBudgetView,
  type LabelSelector,
} from '../../domain/zone/kubernetes/disruption-budgets.ts';
import {
  blockedPodsFingerprint,
  blockedPodsText,
  summarizeNodeDrain,
  blockerIfStuckTerminating,
  planDeregistrations,
  type BlockedPod,
} from '../../domain/zone/kubernetes/drain.ts';
import { wasPodCreatedAfterCordon, type PodView } from '../../domain/zone/kubernetes/pods.ts';

const NOW = Date.parse('2026-01-01T12:00:00.000Z');
const at = (seconds: number): string => new Date(NOW + seconds * 1_000).toISOString();

const pod = (name: string, changes: Partial<PodView> = {}): PodView => ({
  pod: `default/${name}`,
  uid: `uid-of-${name}`,
  labels: { app: 'web' },
  controller: 'ReplicaSet',
  mirror: false,
  phase: 'Running',
  ready: true,
  finalizers: [],
  emptied: false,
  withdrawn: false,
  createdAt: at(-3_600),
  ...changes,
});
const budget = (changes: Partial<DisruptionBudgetView> = {}): DisruptionBudgetView => ({
  budget: 'default/web',
  selector: { matchLabels: { app: 'web' } },
  allowed: 0,
  healthy: 2,
  desired: 2,
  freesUnready: false,
  counted: true,
  ...changes,
});
const NEEDS = 'The disruption budget web needs 2 healthy pods and has 2 currently';

test("summarizeNodeDrain() lists a node's pods that are evicted, stay, are lost or block the drain", () => {
  const { controller: _controller, ...lone } = pod('lone', { labels: {}, emptied: true });
  const pods = [
    pod('web-1', { service: 'web' }),
    lone,
    pod('log', { controller: 'DaemonSet' }),
    pod('static', { mirror: true, controller: 'Node' }),
    pod('ended', { phase: 'Succeeded' }),
    pod('leaving', { endsBy: at(30) }),
  ];
  assert.deepEqual(summarizeNodeDrain(pods, [budget()], NOW), {
    blocked: [{ pod: 'default/web-1', by: 'eviction', because: NEEDS }],
    evict: ['default/leaving', 'default/lone', 'default/web-1'],
    lost: ['default/lone'],
    emptied: ['default/lone'],
    services: ['web'],
    stay: ['default/log', 'default/static'],
  });
});

test('a drain does not ask about the test pod of a join', () => {
  const probe = pod('join-worker-3-4be2c16f', { controller: undefined, labels: { app: 'zonewright-check' } });
  assert.deepEqual(summarizeNodeDrain([probe], [], NOW).lost, []);
});

const EXPRESSIONS: readonly (readonly [LabelSelector['matchExpressions'], boolean])[] = [
  [[{ key: 'app', operator: 'In', values: ['web', 'db'] }], true],
  [[{ key: 'app', operator: 'In', values: ['db'] }], false],
  [[{ key: 'app', operator: 'NotIn', values: ['db'] }], true],
  [[{ key: 'tier', operator: 'NotIn', values: ['db'] }], true],
  [[{ key: 'app', operator: 'NotIn', values: ['web'] }], false],
  [[{ key: 'app', operator: 'Exists' }], true],
  [[{ key: 'tier', operator: 'Exists' }], false],
  [[{ key: 'tier', operator: 'DoesNotExist' }], true],
  [[{ key: 'app', operator: 'Unheard' }], false],
];
for (const [matchExpressions = [], expected] of EXPRESSIONS) {
  test(`{app: web} and ${JSON.stringify(matchExpressions)}: ${expected}`, () =>
    assert.equal(selectorMatches({ matchExpressions }, { app: 'web' }), expected));
}

test('a pod blocks the drain after its termination deadline, and its finalizer is named', () => {
  const held = { finalizers: ['example.net/reporter'] };
  assert.equal(blockerIfStuckTerminating(pod('web', held), NOW), undefined);
  assert.equal(blockerIfStuckTerminating(pod('web', { ...held, endsBy: at(600) }), NOW), undefined);
  const late = blockerIfStuckTerminating(pod('web', { ...held, endsBy: at(-60) }), NOW);
  assert.equal(late?.by, 'end');
  assert.match(late.because, /^it should have terminated by .*; finalizer example\.net\/reporter holds it$/);
});

test('a pod counts as created after the cordon only beyond a margin for clock skew', () => {
  assert.equal(wasPodCreatedAfterCordon(pod('web', { createdAt: at(5) }), at(0)), false);
  assert.equal(wasPodCreatedAfterCordon(pod('web', { createdAt: at(15) }), at(0)), true);
});

const instances = (...changes: readonly Partial<PodView>[]): readonly PodView[] =>
  changes.map((change, number) => pod(`web-${number + 1}`, { service: 'web', ...change }));

interface DeregistrationCase {
  readonly when: string;
  readonly instances: readonly PodView[];
  /** How many of the instances are on the drained node. */
  readonly here: number;
  readonly budget?: Partial<DisruptionBudgetView>;
  readonly skipBudgets?: true;
  readonly then: readonly ('withdraw' | 'evict' | BlockedPod['by'])[];
}
const DEREGISTRATION_CASES: readonly DeregistrationCase[] = [
  {
    when: 'the budget allows one disruption',
    instances: instances({}, {}, {}),
    here: 2,
    budget: { allowed: 1 },
    then: ['withdraw', 'eviction'],
  },
  {
    when: "one instance is deregistered, and the budget's status does not show it yet",
    here: 2,
    instances: instances({}, {}, { withdrawn: true }),
    budget: { allowed: 1 },
    then: ['eviction', 'eviction'],
  },
  {
    when: 'the budget allows no disruption',
    instances: instances({}, {}),
    here: 1,
    then: ['eviction'],
  },
  {
    when: 'the instance is not ready, and the budget allows evicting unready pods',
    instances: instances({ ready: false }, {}),
    here: 1,
    budget: { freesUnready: true, healthy: 1 },
    then: ['withdraw'],
  },
  {
    when: 'budgets are skipped',
    instances: instances({}, {}, {}),
    here: 2,
    skipBudgets: true,
    then: ['withdraw', 'withdraw'],
  },
  {
    when: 'budgets are skipped, and all instances are on this node',
    instances: instances({}, {}, {}),
    here: 3,
    skipBudgets: true,
    then: ['withdraw', 'withdraw', 'routers'],
  },
  {
    when: 'the budget allows all disruptions, and all instances are on this node',
    instances: instances({}, {}),
    here: 2,
    budget: { allowed: 2, desired: 0 },
    then: ['withdraw', 'routers'],
  },
  {
    when: 'the service has a single instance',
    instances: instances({}),
    here: 1,
    budget: { allowed: 1, desired: 0 },
    then: ['evict'],
  },
];
for (const one of DEREGISTRATION_CASES) {
  test(`instances are deregistered together only while others keep serving: ${one.when}`, () => {
    const onNode = one.instances.slice(0, one.here);
    const steps = planDeregistrations(onNode, one.instances, [budget(one.budget)], one.skipBudgets === true);
    const decisions = onNode.map(({ uid }) => steps.get(uid));
    assert.deepEqual(
      decisions.map((step) => (typeof step === 'object' ? step.by : step)),
      one.then,
    );
  });
}

test('blockedPodsText() lists only the first pods, while blockedPodsFingerprint() depends on all of them', () => {
  const blocked = ['a', 'b', 'c'].map((name): BlockedPod => ({
    pod: `default/${name}`,
    by: 'eviction',
    because: 'it is so',
  }));
  assert.equal(blockedPodsText(blocked, 1), 'default/a: it is so; and 2 more');
  assert.equal(blockedPodsText([]), '');
  assert.equal(blockedPodsFingerprint(blocked), blockedPodsFingerprint(blocked.toReversed()));
  assert.notEqual(blockedPodsFingerprint(blocked), blockedPodsFingerprint(blocked.slice(1)));
});
