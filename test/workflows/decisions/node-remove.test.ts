import assert from 'node:assert/strict';
import type { BlockedPod } from '../../../domain/zone/kubernetes/drain.ts';
import { fails, inSequence, DEFAULT_REPLY, type Script } from './cloud.ts';
import { decisionTable, type Case } from './decisions.ts';
import { NO_ANSWER } from './run.ts';
import { activeZone, withTwin } from './zones.ts';

const world = activeZone({ workers: [{ instanceType: 't3.medium', count: 2 }] });
const WORKER = 'machines/worker-1/';
const PARTS = world.stepsBelow(WORKER);
const input = { machine: 'worker-1', instanceId: world.idOf(`${WORKER}instance`) };

const LOST: Script = { 'node.look': { lost: ['default/job'] } };
/** A pod that stays on the node. If a disruption budget blocks it, it leaves once budgets are skipped. */
const blockedBy = (by: BlockedPod['by']): Script => {
  const blocked = [{ pod: 'default/web-1', by, because: 'it is so' }];
  return {
    'node.look': { evict: ['default/web-1'], blocked },
    'node.drain': ({ known, skipBudgets }) => {
      if (skipBudgets === true && by === 'eviction') return DEFAULT_REPLY;
      return known === undefined ? { state: 'left', blocked } : fails('NotYet');
    },
  };
};
const BLOCKED = blockedBy('eviction');
const HELD = blockedBy('end');
/** Two of three instances serve elsewhere, and the third cannot. */
const WEAKENED: Script = {
  'node.look': { evict: ['default/web-g1-1'], services: ['web'] },
  'services.look': {
    web: {
      generations: [{ generation: 1, version: 'v', first: 1, count: 3, announced: 3, up: 3 }],
      autoscalers: [],
    },
  },
  'services.routed': fails('NotYet', '2 of 3 instances of web serve'),
};

/** The border holds the drain until the workflow has waited for a load balancer. */
const BALANCED: Script = {
  'node.drain': ({ reportsLoadBalancers }) =>
    reportsLoadBalancers ? { state: 'left', loadBalancers: ['nlb.test'] } : DEFAULT_REPLY,
};

const beforeCommit = ['manifest.hold', `node-cordon.create ${WORKER}cordon`, 'node.drain'];
const afterCommit = [`instance.delete ${WORKER}instance`, `route.delete ${WORKER}pod-route-public`];

decisionTable({ type: 'NodeRemove', world, input }, [
  { when: 'every step passes', then: 'done', gone: PARTS },
  { when: 'the plan is not approved', asks: { approve: NO_ANSWER }, then: 'Declined', changes: [] },
  { when: 'the plan is rejected', asks: { approve: 'reject' }, then: 'Declined', changes: [] },
  { when: 'another instance has the slot', input: { instanceId: 'i-0' }, then: 'Conflict', changes: [] },

  // The zone's Temporal worker is down.
  {
    when: "the zone's Temporal worker is not responding and the question times out",
    answers: { 'node.look': fails('CloudUnavailable') },
    asks: { 'failure-1': NO_ANSWER },
    then: 'Declined',
    message: /worker-1 was not removed/,
    changes: [],
  },
  {
    when: "the zone's Temporal worker is not responding and the user terminates the machine",
    answers: { 'node.look': fails('CloudUnavailable') },
    asks: { 'failure-1': 'wait', 'failure-2': 'terminate' },
    then: 'done',
    gone: PARTS,
  },

  // Pods without a controller.
  {
    when: 'a pod would be lost and the question times out',
    answers: LOST,
    asks: { 'lost-pods': NO_ANSWER },
    then: 'Declined',
    message: /default\/job/,
    changes: ['manifest.hold'],
  },
  {
    when: 'a pod would be lost and the user aborts',
    answers: LOST,
    asks: { 'lost-pods': 'abort' },
    then: 'Declined',
    changes: ['manifest.hold'],
  },
  {
    when: 'a pod would be lost and the user accepts that',
    answers: LOST,
    asks: { 'lost-pods': 'delete' },
    then: 'done',
    gone: PARTS,
  },
  {
    when: 'a pod would be lost, with --force',
    answers: LOST,
    input: { force: true },
    then: 'done',
    gone: PARTS,
  },

  // Pods that a disruption budget blocks.
  {
    when: 'a budget blocks an eviction and the question times out',
    answers: BLOCKED,
    asks: { 'drain-1': NO_ANSWER },
    then: 'Declined',
    message: /was not drained in time/,
  },
  {
    when: 'a budget still blocks an eviction after a second wait',
    answers: BLOCKED,
    asks: { 'drain-1': 'wait', 'drain-2': 'abort' },
    then: 'Declined',
  },
  {
    when: 'a budget blocks an eviction and the user skips budgets',
    answers: BLOCKED,
    asks: { 'drain-1': 'skip-budgets' },
    then: 'done',
    gone: PARTS,
  },
  {
    when: 'a budget blocks an eviction and the user terminates the machine',
    answers: BLOCKED,
    asks: { 'drain-1': 'terminate' },
    then: 'done',
    gone: PARTS,
  },

  // Pods that are stuck terminating.
  {
    when: 'a pod is stuck terminating and the question times out',
    answers: HELD,
    asks: { 'failure-1': NO_ANSWER },
    then: 'Declined',
    message: /was not drained in time/,
  },
  {
    when: 'a pod is still stuck after a second wait and the user terminates the machine',
    answers: HELD,
    asks: { 'failure-1': 'wait', 'failure-2': 'terminate' },
    then: 'done',
    gone: PARTS,
  },
  {
    when: 'the grace period of a pod is longer than the drain deadline',
    input: { drainDeadlineMs: 30_000 },
    answers: {
      'node.drain': inSequence(
        fails('NotYet'),
        { state: 'left', until: '2099-01-01T00:00:00.000Z' },
        DEFAULT_REPLY,
      ),
    },
    then: 'done',
    gone: PARTS,
  },

  // Load balancers of Services.
  {
    when: 'a load balancer drains the node',
    answers: {
      ...BALANCED,
      'node.targets': ({ instanceId, dnsNames }) =>
        instanceId === input.instanceId && dnsNames[0] === 'nlb.test' ? DEFAULT_REPLY : fails('Conflict'),
    },
    then: 'done',
    gone: PARTS,
  },
  {
    when: 'a load balancer keeps the node, and the user aborts',
    answers: { ...BALANCED, 'node.targets': fails('GaveUp', 'it is healthy in target group "web"') },
    asks: { 'failure-1': 'wait', 'failure-2': 'abort' },
    questionText: /it is healthy in target group "web"/,
    then: 'Declined',
  },
  {
    when: 'a load balancer keeps the node, and the user terminates it',
    answers: { ...BALANCED, 'node.targets': fails('GaveUp') },
    asks: { 'failure-1': 'terminate' },
    then: 'done',
    gone: PARTS,
  },
  {
    when: 'the role may not read the targets of a load balancer',
    answers: { ...BALANCED, 'node.targets': { unchecked: 'update the role' } },
    then: 'done',
    gone: PARTS,
    check: async (run) =>
      assert.match(JSON.stringify(await run.handle.query('progress')), /can be cut .*update the role/),
  },

  // Services that had instances on the node.
  {
    when: 'the successors cannot be recorded, so no pod is evicted',
    answers: {
      [`node-cordon.create ${WORKER}cordon`]: () => ({ id: 'uid', successors: { web: 'i-7' } }),
      'services.moved': ({ successors }) => (successors?.web === 'i-7' ? fails('Conflict') : DEFAULT_REPLY),
      'node.drain': fails('GateFailed'),
    },
    input: { onFailure: 'roll-back' },
    then: 'Conflict',
  },
  {
    when: 'the border can start surge pods, and learns which services allow none',
    answers: {
      'node.look': { standIns: [{ pod: 'default/web-g1-1', service: 'web' }] },
      'services.withoutSurge': () => ['db'],
      'node.drain': ({ withoutSurge }) => (withoutSurge?.[0] === 'db' ? DEFAULT_REPLY : fails('Conflict')),
    },
    then: 'done',
    gone: PARTS,
  },
  {
    when: 'the node has the only pod of a Deployment, which is restarted first',
    answers: {
      'node.look': { restarts: ['shop/cart'] },
      'node.drain': ({ restarted }) =>
        restarted?.deployments[0] === 'shop/cart' ? DEFAULT_REPLY : fails('Conflict'),
    },
    then: 'done',
    gone: PARTS,
  },
  {
    when: 'a Deployment cannot be restarted, so its pod is evicted',
    answers: {
      'node.look': { restarts: ['shop/cart'] },
      'deployments.restart': fails('GateFailed'),
      'node.drain': ({ restarted }) => (restarted ? fails('Conflict') : DEFAULT_REPLY),
    },
    then: 'done',
    gone: PARTS,
  },
  {
    when: 'a service returns to full capacity',
    then: 'done',
    gone: PARTS,
    answers: { ...WEAKENED, 'services.routed': inSequence(fails('NotYet'), DEFAULT_REPLY) },
  },
  {
    when: 'a service does not recover and the question times out',
    answers: WEAKENED,
    asks: { 'failure-1': NO_ANSWER },
    then: 'Declined',
    message: /2 of 3 instances of web serve/,
  },
  {
    when: 'a service does not recover and the user terminates the machine',
    answers: WEAKENED,
    asks: { 'failure-1': 'terminate' },
    then: 'done',
    gone: PARTS,
  },

  // Machines that are not running.
  {
    when: 'the machine is already terminated',
    answers: { 'instance.look': { state: 'terminated' } },
    then: 'done',
    gone: PARTS,
  },
  {
    when: 'the machine is stopped',
    answers: { 'instance.look': { state: 'stopped' } },
    then: 'done',
    gone: PARTS,
  },
  {
    when: 'the machine dies during the drain',
    answers: {
      'node.drain': { state: 'left', ready: false },
      'instance.look': inSequence({ state: 'running' }, { state: 'running' }, { state: 'terminated' }),
    },
    then: 'done',
    gone: PARTS,
  },
  {
    when: 'the machine is stuck stopping and the question times out',
    answers: { 'instance.look': { state: 'stopping' }, 'instance.state': fails('NotYet') },
    asks: { 'failure-1': NO_ANSWER },
    then: 'Declined',
  },
  {
    when: 'the machine is stuck stopping and the user terminates it',
    answers: { 'instance.look': { state: 'stopping' }, 'instance.state': fails('NotYet') },
    asks: { 'failure-1': 'terminate' },
    then: 'done',
    gone: PARTS,
  },
  {
    when: 'the machine is stopped, its pods are not deleted and the user terminates it',
    answers: { 'instance.look': { state: 'stopped' }, 'node.empty': fails('NotYet') },
    asks: { 'failure-1': 'terminate' },
    then: 'done',
    gone: PARTS,
  },

  // Failures after the commit point.
  {
    when: 'the machine is terminated on a retry',
    answers: { 'instance.delete': inSequence(fails('CloudRefused'), DEFAULT_REPLY) },
    asks: { 'failure-1': 'retry' },
    then: 'done',
    gone: PARTS,
  },
  {
    when: 'its machine cannot be terminated',
    answers: { 'instance.delete': fails('CloudRefused') },
    asks: { 'failure-1': 'keep' },
    then: 'Leftover',
    message: /it cannot be undone: worker-1 is being terminated; run it again to finish it/,
    gone: PARTS.filter((step) => step !== `${WORKER}instance`),
  },

  ...beforeCommit.flatMap((during): Case<'NodeRemove'>[] => [
    { when: `it is aborted during ${during}`, aborted: during, then: 'Aborted' },
    { when: `it is cancelled during ${during}`, cancelled: during, then: 'Aborted' },
  ]),
  ...afterCommit.flatMap((during): Case<'NodeRemove'>[] => [
    {
      when: `an abort arrives after the commit point, during ${during}`,
      aborted: during,
      then: 'done',
      gone: PARTS,
    },
    {
      when: `a cancellation arrives after the commit point, during ${during}`,
      cancelled: during,
      then: 'done',
      gone: PARTS,
    },
  ]),
]);

/** A director that joined later has the same resources as the first one. */
const directors = withTwin(world, 'director-0', 'director-1');
const DIRECTOR = 'machines/director-1/';
const ofDirector = { machine: 'director-1', instanceId: directors.idOf(`${DIRECTOR}instance`) };

decisionTable({ type: 'NodeRemove', world: directors, input: ofDirector }, [
  { when: 'etcd keeps its quorum without the director', then: 'done', gone: directors.stepsBelow(DIRECTOR) },
  {
    when: 'etcd would lose its quorum without the director',
    answers: { 'etcd.releases': fails('GateFailed', 'no quorum') },
    then: 'GateFailed',
    message: /no quorum/,
    changes: [],
  },
  {
    when: 'etcd is not responding, with --force',
    input: { ...ofDirector, force: true },
    answers: { 'etcd.releases': fails('CloudUnavailable', 'no leader') },
    asks: { 'failure-1': 'terminate', 'failure-2': 'terminate' },
    then: 'done',
    gone: directors.stepsBelow(DIRECTOR),
  },
  {
    when: 'the quorum check passes before the approval but fails after it',
    // Both etcd clusters are checked before the approval, and again once the operation holds the lock.
    answers: {
      'etcd.releases': inSequence(
        DEFAULT_REPLY,
        DEFAULT_REPLY,
        DEFAULT_REPLY,
        DEFAULT_REPLY,
        fails('GateFailed', 'no quorum'),
      ),
    },
    then: 'GateFailed',
    changes: ['manifest.hold'],
  },
]);

const scaling = (pool) => {
  const zone = activeZone({ workers: [{ instanceType: 't3.medium', count: 2, ...pool }] });
  const instanceId = zone.idOf(`${WORKER}instance`);
  return {
    type: 'NodeRemove',
    world: zone,
    input: { ...input, instanceId, scaleDown: true, onFailure: 'roll-back' },
  };
};
/** Fails only if the workflow has told the activity that the removal is automatic. */
const findsNoPlace = ({ scaleDownSince }) =>
  scaleDownSince ? fails('Conflict', 'finds no other place') : DEFAULT_REPLY;

decisionTable(scaling({ min: 1, max: 3 }), [
  { when: 'an underused node is drained', then: 'done', gone: PARTS },
  {
    when: "a policy refuses the restart of an underused node's Deployment",
    answers: {
      'node.look': { restarts: ['shop/cart'] },
      'deployments.restart': ({ at }) => ({ deployments: [], at }),
    },
    then: 'Declined',
    message: /shop\/cart could not be restarted/,
  },
  {
    when: "an underused node's pod is pending during the drain",
    answers: { 'node.drain': findsNoPlace },
    then: 'Conflict',
    message: /no other place/,
  },
  {
    when: "an underused node's pod is pending after the drain",
    answers: { 'workloads.healthy': findsNoPlace },
    then: 'Conflict',
    message: /no other place/,
  },
  {
    when: "an underused node's pod does not get ready elsewhere",
    answers: { 'workloads.healthy': fails('NotYet') },
    then: 'GaveUp',
  },
  {
    when: 'a budget keeps an underused node',
    answers: BLOCKED,
    then: 'Declined',
    message: /not drained in time/,
  },
  {
    when: 'an underused node has a pod without a controller',
    answers: LOST,
    then: 'Declined',
    changes: ['manifest.hold'],
  },
  {
    when: 'an underused node has died',
    answers: { 'node.look': { ready: false } },
    then: 'Declined',
    changes: ['manifest.hold'],
  },
]);

for (const [pool, why] of [
  [{ min: 2, max: 3 }, 'is at its minimum'],
  [{}, 'is in no pool with "min" and "max"'],
] as const)
  decisionTable(scaling(pool), [
    { when: `a scale-down's plan says "${why}"`, then: 'Conflict', message: new RegExp(why), changes: [] },
  ]);
