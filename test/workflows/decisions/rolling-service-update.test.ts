import assert from 'node:assert/strict';
import { queuedChangeHash, specHash } from '../../../domain/plans/service/change.ts';
import { rollOptionsSchema } from '../../../domain/services/spec/roll-options.ts';
import type { ServiceSpec } from '../../../domain/services/spec/service.ts';
import { fails, inSequence, DEFAULT_REPLY } from './cloud.ts';
import { decisionTable, type Case } from './decisions.ts';
import { NO_ANSWER } from './run.ts';
import { servicesOf, withServices, WEB_AND_DB } from './running-services.ts';
import { activeZone } from './zones.ts';

const world = withServices(activeZone(), servicesOf({ web: 'web:1' }));
const [spec] = Object.values(servicesOf({ web: 'web:2' }));
const [same] = Object.values(servicesOf({ web: 'web:1' }));
const rolled = { gone: ['services/web/g1'], left: ['services/web/g2'] };

const queued = (wanted: ServiceSpec) => {
  const desired = { service: 'web', spec: wanted, options: rollOptionsSchema.parse({}) };
  return { ...desired, queued: true, approvedPlan: queuedChangeHash('zone03', desired) };
};

const phases = ['service.grow', 'service.shift', 'service.watch', 'service.drained'];
const phasesWithoutStandby = [
  'service.announced',
  'service-withdrawal.create services/web/g1/withdrawal',
  'service.drained',
  'service-shrink.create services/web/g1/stop',
];

decisionTable({ type: 'RollingServiceUpdate', world, input: { service: 'web', spec: spec! } }, [
  { when: 'every step passes', then: 'done', ...rolled },
  { when: 'the plan is not approved', asks: { approve: NO_ANSWER }, then: 'Declined', changes: [] },
  {
    when: 'it was queued with an approval for the same change',
    input: queued(spec!),
    then: 'done',
    ...rolled,
  },
  {
    when: 'it was queued with an approval for another change',
    input: { ...queued(same!), spec: spec! },
    then: 'Declined',
    changes: [],
  },
  { when: 'it was queued and the service already matches', input: queued(same!), then: 'done', changes: [] },
  ...[
    { roll: 'has committed', base: same, image: 'web:3' },
    { roll: 'was undone', base: spec, image: 'web:2' },
  ].map(({ roll, base, image }) => {
    const ifCommitted = { base: specHash(base), spec: servicesOf({ web: 'web:3' }).web };
    const desired = { ...queued(spec), ifCommitted };
    return {
      when: `it was queued behind a roll that ${roll}`,
      input: { ...desired, approvedPlan: queuedChangeHash('zone03', desired) },
      then: 'done',
      ...rolled,
      check: ({ cloud }) => {
        const { spec: now, committed } = cloud.world.services.web;
        assert.deepEqual([now.containers[0].image, committed], [image, undefined]);
      },
    };
  }),
  { when: 'this version is already running', input: { spec: same! }, then: 'Conflict', changes: [] },
  {
    when: 'an autoscaler manages the service',
    answers: { 'service.look': { autoscalers: ['web'] } },
    then: 'GateFailed',
    message: /"web" scales its instances/,
    changes: [],
  },
  {
    when: 'the new instances do not start and the question times out',
    answers: { 'service.grow': fails('NotYet') },
    asks: { 'failure-1': NO_ANSWER },
    then: 'GaveUp',
    message: /everything was undone/,
  },
  {
    when: 'the new instances start on a retry',
    answers: { 'service.grow': inSequence(fails('GateFailed'), DEFAULT_REPLY) },
    asks: { 'failure-1': 'retry' },
    then: 'done',
    ...rolled,
  },
  {
    when: 'the new instances do not stay healthy',
    answers: { 'service.watch': fails('GateFailed') },
    asks: { 'failure-1': 'roll-back' },
    then: 'GateFailed',
  },
  ...phases.map((during): Case<'RollingServiceUpdate'> => ({
    when: `it is aborted during ${during}`,
    aborted: during,
    then: 'Aborted',
  })),
  ...phasesWithoutStandby.map((during) => ({
    when: `it is aborted during ${during}, and keeps no old instances on standby`,
    input: { spec: { ...spec, strategy: { ...spec.strategy, keep_old_instances: false } } },
    aborted: during,
    then: 'Aborted',
  })),
  {
    when: 'an abort arrives while the old instances stop',
    aborted: 'service.retire',
    then: 'done',
    ...rolled,
  },
  { when: 'it is cancelled while the old instances drain', cancelled: 'service.drained', then: 'Aborted' },
  { when: 'an abort arrives after the commit point', aborted: 'service.settle', then: 'done', ...rolled },
]);

const [g1] = world.of('service-generation', 'web');
const look = (ofOld, ofNew) => {
  const { generation, version, first, count } = g1;
  const old = { generation, version, first, count, announced: ofOld, up: ofOld };
  const next = { generation: 2, version: 'next', first: 4, count, announced: ofNew, up: ofNew };
  return { generations: ofNew === undefined ? [old] : [old, next] };
};
const repairing = (ofOld, ofNew) => ({
  answers: { 'service.look': inSequence(look(0), look(0), look(ofOld, ofNew)) },
  aborted: 'service.watch',
});

decisionTable({ type: 'RollingServiceUpdate', world, input: { service: 'web', spec } }, [
  {
    when: 'the repair of a broken service is aborted, and only the new instances work',
    ...repairing(0, 3),
    asks: { 'failure-1': NO_ANSWER },
    then: 'Aborted',
    message: /would stop web@4…6, but no old instance of web is healthy/,
    left: ['services/web/g2', 'services/web/traffic'],
  },
  {
    when: 'the repair of a broken service is aborted, and the border cannot say which instances work',
    answers: { 'service.look': inSequence(look(0), look(0), fails('GateFailed'), look(0, 3)) },
    aborted: 'service.watch',
    asks: { 'failure-1': NO_ANSWER },
    then: 'Aborted',
    message: /would stop web@4…6, but the health of the old instances is unknown/,
    left: ['services/web/g2', 'services/web/traffic'],
  },
  {
    when: 'the repair of a broken service is aborted, and the user insists',
    ...repairing(0, 3),
    asks: { 'failure-1': 'continue' },
    then: 'Aborted',
  },
  { when: 'a repair is aborted after the old instances recovered', ...repairing(1, 3), then: 'Aborted' },
  { when: 'a repair is aborted that does not work either', ...repairing(0, 0), then: 'Aborted' },
]);

const [before] = Object.values(servicesOf({ web: 'web:1' }));
const scaled = (num_instances: number) => ({ spec: { ...before!, num_instances } });

decisionTable({ type: 'RollingServiceUpdate', world, input: { service: 'web', spec: before! } }, [
  { when: 'the service is restarted', input: { restart: true }, then: 'done', ...rolled },
  {
    when: 'it scales up by two',
    input: scaled(5),
    then: 'done',
    changes: [
      'service-growth.create services/web/g1/growth',
      'service.grow',
      'service.settle',
      'services.note',
    ],
  },
  {
    when: 'it scales down by two',
    input: scaled(1),
    then: 'done',
    changes: [
      'service-withdrawal.create services/web/g1/withdrawal',
      'service-shrink.create services/web/g1/stop',
      'service.settle',
      'services.note',
    ],
  },
  {
    when: 'it scales up and the new instances do not start',
    input: scaled(5),
    answers: { 'service.grow': fails('GateFailed', 'no room') },
    asks: { 'failure-1': NO_ANSWER },
    then: 'GateFailed',
    message: /no room.*everything was undone/,
  },
  ...['service.grow', 'service.announced'].map((during): Case<'RollingServiceUpdate'> => ({
    when: `scaling up is aborted during ${during}`,
    input: scaled(5),
    aborted: during,
    then: 'Aborted',
  })),
  ...['service.drained', 'service-shrink.create services/web/g1/stop'].map(
    (during): Case<'RollingServiceUpdate'> => ({
      when: `scaling down is aborted during ${during}`,
      input: scaled(1),
      aborted: during,
      then: 'Aborted',
    }),
  ),
]);

/** Of web@1…3, only these work. */
const degraded = (...working: number[]) => ({
  'service.look': look(working.length),
  'service.instances': [1, 2, 3].map((number) => {
    const works = working.includes(number);
    return { instance: number, generation: 1, healthy: works, routed: works };
  }),
});
const SCALE_DOWN = [
  'service-withdrawal.create services/web/g1/withdrawal',
  'service-shrink.create services/web/g1/stop',
  'service.settle',
  'services.note',
];

decisionTable({ type: 'RollingServiceUpdate', world, input: { service: 'web', ...scaled(2) } }, [
  {
    when: 'it scales down, and first replaces an unhealthy instance that stays',
    answers: {
      ...degraded(1, 3),
      'service.grow': ({ first, count, replacesUnhealthy }) =>
        first === 1 && count === 2 && replacesUnhealthy ? DEFAULT_REPLY : fails('GateFailed'),
      'service-withdrawal.create': ({ plan }) => (plan.keep === 2 ? DEFAULT_REPLY : fails('GateFailed')),
    },
    then: 'done',
    changes: ['service.grow', ...SCALE_DOWN],
  },
  {
    when: 'it scales down, and an instance that stays does not recover',
    answers: { ...degraded(1, 3), 'service.grow': fails('NotYet') },
    asks: { 'failure-1': NO_ANSWER },
    then: 'GaveUp',
    message: /web@1…2 to be healthy before web@3 can stop/,
    check: ({ cloud }) =>
      assert.deepEqual(
        [...new Set(cloud.changes)].filter((call) => SCALE_DOWN.slice(0, 2).includes(call)),
        [],
      ),
  },
  {
    when: 'it scales down, and stops only an unhealthy instance',
    answers: degraded(1),
    then: 'done',
    changes: SCALE_DOWN,
  },
]);

/** One canary instance and a metric gate. */
const cautious = {
  canary: { instances: 1 },
  gate: { query: 'errors', below: 1, prometheus: 'http://127.0.0.1:9090' },
};
const withStrategy = (strategy: object) => ({ spec: { ...spec!, strategy: { ...cautious, ...strategy } } });
const failing = { answers: { 'service.gate': fails('GateFailed', 'errors is 7') } };

decisionTable({ type: 'RollingServiceUpdate', world, input: { service: 'web', ...withStrategy({}) } }, [
  { when: 'the user continues after the canary', asks: { canary: 'continue' }, then: 'done', ...rolled },
  {
    when: 'the user rolls back after the canary',
    asks: { canary: 'roll-back' },
    then: 'Declined',
    message: /after the canary web@4/,
  },
  { when: 'the canary question times out', asks: { canary: NO_ANSWER }, then: 'Declined' },
  {
    when: 'the metric gate passes on a retry',
    then: 'done',
    ...rolled,
    answers: { 'service.gate': inSequence(fails('GateFailed', 'errors is 7'), DEFAULT_REPLY) },
    asks: { canary: 'continue', 'failure-1': 'retry' },
  },
  {
    when: 'the metric gate fails and the strategy says to roll back',
    ...failing,
    input: withStrategy({ on_failure: 'roll-back' }),
    asks: { canary: 'continue' },
    then: 'GateFailed',
    message: /errors is 7.*everything was undone/,
  },
  {
    when: 'the metric gate fails and the user has overridden the strategy to keep',
    ...failing,
    input: { ...withStrategy({ on_failure: 'roll-back' }), onFailure: 'keep' as const },
    asks: { canary: 'continue' },
    then: 'GateFailed',
    left: ['services/web/g2', 'services/web/traffic'],
    check: ({ cloud }) => assert.deepEqual(cloud.world.services.web.committed?.spec, same),
  },
  {
    when: 'it is aborted while Prometheus is queried',
    aborted: 'service.gate',
    asks: { canary: 'continue' },
    then: 'Aborted',
  },
]);

/** No surge and two unavailable: old instances stop before new ones start. */
const tight = { spec: { ...spec!, strategy: { surge: 0, max_unavailable: 2 } } };

decisionTable({ type: 'RollingServiceUpdate', world, input: { service: 'web', ...tight } }, [
  { when: 'surge is 0', then: 'done', ...rolled },
  ...['service-shrink.create services/web/g1/stop-1', 'service.grow', 'service.watch'].map(
    (during): Case<'RollingServiceUpdate'> => ({
      when: `surge is 0 and it is aborted during ${during}`,
      aborted: during,
      then: 'Aborted',
    }),
  ),
]);

/** A world whose services record has the wrong instance numbers. */
const misled = Object.assign(world.copy(), {
  services: JSON.parse(JSON.stringify(world.services).replaceAll('"first":1', '"first":9')) as object,
});

decisionTable({ type: 'RollingServiceUpdate', world: misled, input: { service: 'web', spec: spec! } }, [
  { when: 'the services record is wrong', then: 'done', ...rolled },
]);

const published = { service: 'web', spec: { ...WEB_AND_DB.web, strategy: { error_threshold: 30 } } };

decisionTable(
  { type: 'RollingServiceUpdate', world: withServices(activeZone(), WEB_AND_DB), input: published },
  [
    {
      when: 'the error guard is given the threshold of the service, and that is high enough',
      input: { restart: true },
      answers: {
        'service.watch': ({ errors }) => (errors.threshold === 30 ? DEFAULT_REPLY : fails('GateFailed')),
      },
      then: 'done',
      ...rolled,
    },
    {
      when: 'a rollback would fail the canary, the metric gate and the error guard',
      input: {
        restart: true,
        spec: { ...WEB_AND_DB.web, strategy: { ...cautious, soak_seconds: 600 } },
        options: { rollback: true },
      },
      answers: {
        ...failing.answers,
        'service.watch': ({ errors, seconds }) => (errors || seconds ? fails('GateFailed') : DEFAULT_REPLY),
      },
      then: 'done',
      ...rolled,
    },
  ],
);

const waitedFor: number[] = [];

decisionTable({ type: 'RollingServiceUpdate', world, input: { service: 'web', spec } }, [
  {
    when: 'a rollback finds no node for one instance',
    input: { options: { rollback: true } },
    answers: {
      'service.grow': ({ despiteDeadNodes }) => (despiteDeadNodes ? { absent: 1 } : fails('NotYet')),
      'service.announced': ({ atLeast }) => (waitedFor.push(atLeast), DEFAULT_REPLY),
      'service.shift': ({ onto }) => (onto ? fails('NotYet') : DEFAULT_REPLY),
    },
    then: 'done',
    ...rolled,
    check: () => assert.deepEqual(new Set(waitedFor), new Set([2])),
  },
  {
    when: 'the routes stay frozen for longer than --give-up',
    input: { options: { giveUpSeconds: 300 } },
    answers: { 'service.drained': { frozenSince: 'noon' }, 'service.thawed': fails('NotYet') },
    asks: { 'failure-1': 'roll-back' },
    then: 'GaveUp',
    check: ({ cloud }) => assert.ok(cloud.calls.filter((call) => call === 'service.thawed').length < 10),
  },
  {
    when: 'it is aborted after two of three old instances were lost',
    aborted: 'service.watch',
    answers: {
      'service-generation.delete': ({ plan }) => (plan.keep === 1 ? DEFAULT_REPLY : fails('GateFailed')),
    },
    then: 'Aborted',
  },
]);
