import { queuedChangeHash } from '../../domain/services/plan/change.ts';
import { rollOptionsSchema } from '../../domain/services/plan/roll.ts';
import type { ServiceSpec } from '../../domain/services/spec/service.ts';
import { fails, inTurn, USUAL } from './cloud.ts';
import { decisions, type Case } from './decisions.ts';
import { NOBODY_ANSWERS } from './run.ts';
import { servicesOf, withServices } from './running-services.ts';
import { activeZone } from './zones.ts';

const world = withServices(activeZone(), servicesOf({ web: 'web:1' }));
const [spec] = Object.values(servicesOf({ web: 'web:2' }));
const [same] = Object.values(servicesOf({ web: 'web:1' }));
const taken = { gone: ['services/web/g1'], left: ['services/web/g2'] };

const queued = (wanted: ServiceSpec) => {
  const wish = { service: 'web', spec: wanted, options: rollOptionsSchema.parse({}) };
  return { ...wish, queued: true, approvedPlan: queuedChangeHash('zone03', wish) };
};

const phases = [
  'service.grow',
  'service.announced',
  'service-withdrawal.create services/web/g1/withdrawal',
  'service.drained',
  'service-shrink.create services/web/g1/stop',
  'service.steady',
];

decisions({ type: 'RollingServiceUpdate', world, input: { service: 'web', spec: spec! } }, [
  { when: 'all is well', then: 'done', ...taken },
  { when: 'nobody approves it', asks: { approve: NOBODY_ANSWERS }, then: 'Declined', changes: [] },
  { when: 'it has stood in line, approved for what it wants', input: queued(spec!), then: 'done', ...taken },
  {
    when: 'it has stood in line, approved for another',
    input: { ...queued(same!), spec: spec! },
    then: 'Declined',
    changes: [],
  },
  { when: 'it has stood in line, and finds what it wants', input: queued(same!), then: 'done', changes: [] },
  { when: 'this version runs already', input: { spec: same! }, then: 'Conflict', changes: [] },
  {
    when: 'an autoscaler counts its instances',
    answers: { 'service.look': { autoscalers: ['web'] } },
    then: 'GateFailed',
    says: /"web" scales its instances/,
    changes: [],
  },
  {
    when: 'new ones do not run, and nobody answers',
    answers: { 'service.grow': fails('NotYet') },
    asks: { 'failure-1': NOBODY_ANSWERS },
    then: 'GaveUp',
    says: /everything was undone/,
  },
  {
    when: 'new ones do not run at first',
    answers: { 'service.grow': inTurn(fails('GateFailed'), USUAL) },
    asks: { 'failure-1': 'retry' },
    then: 'done',
    ...taken,
  },
  {
    when: 'new ones do not stay well',
    answers: { 'service.steady': fails('GateFailed') },
    asks: { 'failure-1': 'roll-back' },
    then: 'GateFailed',
  },
  ...phases.map((during): Case<'RollingServiceUpdate'> => ({
    when: `aborted during ${during}`,
    aborted: during,
    then: 'Aborted',
  })),
  { when: 'cancelled while old ones drain', cancelled: 'service.drained', then: 'Aborted' },
  { when: 'no abort counts once it is settled', aborted: 'service.settle', then: 'done', ...taken },
]);

const [before] = Object.values(servicesOf({ web: 'web:1' }));
const scaled = (num_instances: number) => ({ spec: { ...before!, num_instances } });

decisions({ type: 'RollingServiceUpdate', world, input: { service: 'web', spec: before! } }, [
  { when: 'restarted', input: { restart: true }, then: 'done', ...taken },
  {
    when: 'two more are wanted',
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
    when: 'two fewer are wanted',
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
    when: 'more are wanted and do not run',
    input: scaled(5),
    answers: { 'service.grow': fails('GateFailed', 'no room') },
    asks: { 'failure-1': NOBODY_ANSWERS },
    then: 'GateFailed',
    says: /no room.*everything was undone/,
  },
  ...['service.grow', 'service.announced'].map((during): Case<'RollingServiceUpdate'> => ({
    when: `more are wanted, aborted during ${during}`,
    input: scaled(5),
    aborted: during,
    then: 'Aborted',
  })),
  ...['service.drained', 'service-shrink.create services/web/g1/stop'].map(
    (during): Case<'RollingServiceUpdate'> => ({
      when: `fewer are wanted, aborted during ${during}`,
      input: scaled(1),
      aborted: during,
      then: 'Aborted',
    }),
  ),
]);

/** One new one alone at first, and a measure that must hold. */
const careful = {
  canary: { instances: 1 },
  gate: { query: 'errors', below: 1, prometheus: 'http://127.0.0.1:9090' },
};
const strategic = (strategy: object) => ({ spec: { ...spec!, strategy: { ...careful, ...strategy } } });
const failing = { answers: { 'service.gate': fails('GateFailed', 'errors is 7') } };

decisions({ type: 'RollingServiceUpdate', world, input: { service: 'web', ...strategic({}) } }, [
  { when: 'somebody agrees after the first one', asks: { canary: 'continue' }, then: 'done', ...taken },
  { when: 'somebody does not', asks: { canary: 'roll-back' }, then: 'Declined', says: /from web@4/ },
  { when: 'nobody says anything about the first one', asks: { canary: NOBODY_ANSWERS }, then: 'Declined' },
  {
    when: 'the measure does not hold at first',
    then: 'done',
    ...taken,
    answers: { 'service.gate': inTurn(fails('GateFailed', 'errors is 7'), USUAL) },
    asks: { canary: 'continue', 'failure-1': 'retry' },
  },
  {
    when: 'the measure does not hold, which the service takes back',
    ...failing,
    input: strategic({ on_failure: 'roll-back' }),
    asks: { canary: 'continue' },
    then: 'GateFailed',
    says: /errors is 7.*everything was undone/,
  },
  {
    when: 'the measure does not hold, and whoever started it keeps that',
    ...failing,
    input: { ...strategic({ on_failure: 'roll-back' }), onFailure: 'keep' as const },
    asks: { canary: 'continue' },
    then: 'GateFailed',
    left: ['services/web/g2'],
  },
  {
    when: 'a border of 0.2.0 fails on NaN, and is asked without it',
    answers: {
      'service.gate': ({ query }) => {
        if (query === 'errors') return fails('GateFailed', 'errors is NaN, expected below 1');
        return query === 'vector(errors) >= -Inf' ? USUAL : fails('GateFailed', 'Prometheus cannot answer');
      },
    },
    asks: { canary: 'continue' },
    then: 'done',
    ...taken,
  },
  {
    when: 'aborted while Prometheus is asked',
    aborted: 'service.gate',
    asks: { canary: 'continue' },
    then: 'Aborted',
  },
]);

/** Two may be missing meanwhile, and none may run beside: old ones leave before new ones come. */
const tight = { spec: { ...spec!, strategy: { surge: 0, max_unavailable: 2 } } };

decisions({ type: 'RollingServiceUpdate', world, input: { service: 'web', ...tight } }, [
  { when: 'there is no room for both', then: 'done', ...taken },
  ...['service-shrink.create services/web/g1/stop-1', 'service.grow', 'service.steady'].map(
    (during): Case<'RollingServiceUpdate'> => ({
      when: `there is no room for both, aborted during ${during}`,
      aborted: during,
      then: 'Aborted',
    }),
  ),
]);

/** The same with a record that numbers the instances otherwise. */
const misled = Object.assign(world.copy(), {
  services: JSON.parse(JSON.stringify(world.services).replaceAll('"first":1', '"first":9')) as object,
});

decisions({ type: 'RollingServiceUpdate', world: misled, input: { service: 'web', spec: spec! } }, [
  { when: 'the record of what runs is wrong', then: 'done', ...taken },
]);
