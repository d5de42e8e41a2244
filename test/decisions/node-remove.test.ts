import type { BlockedPod } from '../../domain/zone/kubernetes/drain.ts';
import { fails, inTurn, USUAL, type Script } from './cloud.ts';
import { decisions, type Case } from './decisions.ts';
import { NOBODY_ANSWERS } from './run.ts';
import { activeZone, withTwin } from './zones.ts';

const world = activeZone({ workers: [{ instanceType: 't3.medium', count: 2 }] });
const WORKER = 'machines/worker-1/';
const PARTS = world.stepsBelow(WORKER);
const input = { machine: 'worker-1', instanceId: world.idOf(`${WORKER}instance`) };

const LOST: Script = { 'node.look': { lost: ['default/job'] } };
/** A pod that stays on the node, until budgets are asked no more where one of them keeps it. */
const staysBy = (by: BlockedPod['by']): Script => {
  const blocked = [{ pod: 'default/web-1', by, because: 'it is so' }];
  return {
    'node.look': { evict: ['default/web-1'], blocked },
    'node.drain': ({ known, skipBudgets }) => {
      if (skipBudgets === true && by === 'eviction') return USUAL;
      return known === undefined ? { state: 'left', blocked } : fails('NotYet');
    },
  };
};
const BLOCKED = staysBy('eviction');
const HELD = staysBy('end');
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

const untilItsMachineGoes = ['manifest.hold', `node-cordon.create ${WORKER}cordon`, 'node.drain'];
const onceItsMachineGoes = [`instance.delete ${WORKER}instance`, `route.delete ${WORKER}pod-route-public`];

decisions({ type: 'NodeRemove', world, input }, [
  { when: 'nothing is in the way', then: 'done', gone: PARTS },
  { when: 'nobody approves it', asks: { approve: NOBODY_ANSWERS }, then: 'Declined', changes: [] },
  { when: 'it is rejected', asks: { approve: 'reject' }, then: 'Declined', changes: [] },
  { when: 'another instance has the slot', input: { instanceId: 'i-0' }, then: 'Conflict', changes: [] },

  // No worker of the zone takes anything up.
  {
    when: 'nobody in the zone answers, and no person',
    answers: { 'node.look': fails('CloudUnavailable') },
    asks: { 'failure-1': NOBODY_ANSWERS },
    then: 'Declined',
    says: /worker-1 stays/,
    changes: [],
  },
  {
    when: 'nobody in the zone answers',
    answers: { 'node.look': fails('CloudUnavailable') },
    asks: { 'failure-1': 'wait', 'failure-2': 'terminate' },
    then: 'done',
    gone: PARTS,
  },

  // Pods that nobody makes anew.
  {
    when: 'a pod would be lost, and nobody answers',
    answers: LOST,
    asks: { 'lost-pods': NOBODY_ANSWERS },
    then: 'Declined',
    says: /default\/job/,
    changes: ['manifest.hold'],
  },
  {
    when: 'a pod would be lost',
    answers: LOST,
    asks: { 'lost-pods': 'abort' },
    then: 'Declined',
    changes: ['manifest.hold'],
  },
  { when: 'a pod may be lost', answers: LOST, asks: { 'lost-pods': 'delete' }, then: 'done', gone: PARTS },
  { when: 'a pod is lost by --force', answers: LOST, input: { force: true }, then: 'done', gone: PARTS },

  // Budgets that keep a pod.
  {
    when: 'a budget keeps a pod, and nobody answers',
    answers: BLOCKED,
    asks: { 'drain-1': NOBODY_ANSWERS },
    then: 'Declined',
    says: /was not drained in time/,
  },
  {
    when: 'a budget keeps a pod, also after another wait',
    answers: BLOCKED,
    asks: { 'drain-1': 'wait', 'drain-2': 'abort' },
    then: 'Declined',
  },
  {
    when: 'a budget keeps a pod, and is not to be asked',
    answers: BLOCKED,
    asks: { 'drain-1': 'skip-budgets' },
    then: 'done',
    gone: PARTS,
  },
  {
    when: 'a budget keeps a pod, which may end with the machine',
    answers: BLOCKED,
    asks: { 'drain-1': 'terminate' },
    then: 'done',
    gone: PARTS,
  },

  // Pods that do not end.
  {
    when: 'a pod does not end, and nobody answers',
    answers: HELD,
    asks: { 'failure-1': NOBODY_ANSWERS },
    then: 'Declined',
    says: /was not drained in time/,
  },
  {
    when: 'a pod does not end, nor later, and may end with the machine',
    answers: HELD,
    asks: { 'failure-1': 'wait', 'failure-2': 'terminate' },
    then: 'done',
    gone: PARTS,
  },
  {
    when: 'a pod may take longer than the drain, as it was promised',
    input: { drainDeadlineMs: 30_000 },
    answers: {
      'node.drain': inTurn(fails('NotYet'), { state: 'left', until: '2099-01-01T00:00:00.000Z' }, USUAL),
    },
    then: 'done',
    gone: PARTS,
  },

  // Services that had instances on it.
  {
    when: 'a service is back at its strength',
    then: 'done',
    gone: PARTS,
    answers: { ...WEAKENED, 'services.routed': inTurn(fails('NotYet'), USUAL) },
  },
  {
    when: 'a service does not come back, and nobody answers',
    answers: WEAKENED,
    asks: { 'failure-1': NOBODY_ANSWERS },
    then: 'Declined',
    says: /2 of 3 instances of web serve/,
  },
  {
    when: 'a service may stay weak',
    answers: WEAKENED,
    asks: { 'failure-1': 'terminate' },
    then: 'done',
    gone: PARTS,
  },

  // Machines that are off.
  {
    when: 'its machine is terminated',
    answers: { 'instance.look': { state: 'terminated' } },
    then: 'done',
    gone: PARTS,
  },
  {
    when: 'its machine is off',
    answers: { 'instance.look': { state: 'stopped' } },
    then: 'done',
    gone: PARTS,
  },
  {
    when: 'its machine dies while it is drained',
    answers: {
      'node.drain': { state: 'left', ready: false },
      'instance.look': inTurn({ state: 'running' }, { state: 'running' }, { state: 'terminated' }),
    },
    then: 'done',
    gone: PARTS,
  },
  {
    when: 'its machine neither runs nor stands still, and nobody answers',
    answers: { 'instance.look': { state: 'stopping' }, 'instance.state': fails('NotYet') },
    asks: { 'failure-1': NOBODY_ANSWERS },
    then: 'Declined',
  },
  {
    when: 'its machine neither runs nor stands still, and is terminated',
    answers: { 'instance.look': { state: 'stopping' }, 'instance.state': fails('NotYet') },
    asks: { 'failure-1': 'terminate' },
    then: 'done',
    gone: PARTS,
  },
  {
    when: 'its machine is off, and something holds its pods',
    answers: { 'instance.look': { state: 'stopped' }, 'node.empty': fails('NotYet') },
    asks: { 'failure-1': 'terminate' },
    then: 'done',
    gone: PARTS,
  },

  // The machine cannot be terminated: there is no way back any more.
  {
    when: 'its machine cannot be terminated at first',
    answers: { 'instance.delete': inTurn(fails('CloudRefused'), USUAL) },
    asks: { 'failure-1': 'retry' },
    then: 'done',
    gone: PARTS,
  },
  {
    when: 'its machine cannot be terminated',
    answers: { 'instance.delete': fails('CloudRefused') },
    asks: { 'failure-1': 'keep' },
    then: 'Leftover',
    says: /run it again to finish it/,
    gone: PARTS.filter((step) => step !== `${WORKER}instance`),
  },

  ...untilItsMachineGoes.flatMap((during): Case<'NodeRemove'>[] => [
    { when: `aborted during ${during}`, aborted: during, then: 'Aborted' },
    { when: `cancelled during ${during}`, cancelled: during, then: 'Aborted' },
  ]),
  ...onceItsMachineGoes.flatMap((during): Case<'NodeRemove'>[] => [
    { when: `no abort counts during ${during}`, aborted: during, then: 'done', gone: PARTS },
    { when: `no cancel counts during ${during}`, cancelled: during, then: 'done', gone: PARTS },
  ]),
]);

/** Directors that joined later have the same parts as the first. */
const directors = withTwin(world, 'director-0', 'director-1');
const DIRECTOR = 'machines/director-1/';
const ofDirector = { machine: 'director-1', instanceId: directors.idOf(`${DIRECTOR}instance`) };

decisions({ type: 'NodeRemove', world: directors, input: ofDirector }, [
  { when: 'etcd can miss a director', then: 'done', gone: directors.stepsBelow(DIRECTOR) },
  {
    when: 'etcd cannot miss a director',
    answers: { 'etcd.releases': fails('GateFailed', 'no quorum') },
    then: 'GateFailed',
    says: /no quorum/,
    changes: [],
  },
  {
    when: 'etcd answers nobody, and it goes by force',
    input: { ...ofDirector, force: true },
    answers: { 'etcd.releases': fails('CloudUnavailable', 'no leader') },
    asks: { 'failure-1': 'terminate', 'failure-2': 'terminate' },
    then: 'done',
    gone: directors.stepsBelow(DIRECTOR),
  },
  {
    when: 'etcd can miss a director no more once it is approved',
    // Each of its two etcds is asked before anybody approves, and once more when the zone is its own.
    answers: { 'etcd.releases': inTurn(USUAL, USUAL, USUAL, USUAL, fails('GateFailed', 'no quorum')) },
    then: 'GateFailed',
    changes: ['manifest.hold'],
  },
]);
