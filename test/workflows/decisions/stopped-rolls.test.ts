import assert from 'node:assert/strict';
import { DEFAULT_REPLY, fails, inSequence } from './cloud.ts';
import { decisionTable } from './decisions.ts';
import { servicesOf, withServices } from './running-services.ts';
import { activeZone } from './zones.ts';

const world = withServices(activeZone(), servicesOf({ web: 'web:1' }));
const { web: spec } = servicesOf({ web: 'web:2' });
const rolled = { gone: ['services/web/g1'], left: ['services/web/g2'] };
const withStrategy = (strategy) => ({ spec: { ...spec, strategy } });
const STOP = 'service-shrink.create services/web/g1/stop-1';

decisionTable({ type: 'RollingServiceUpdate', world, input: { service: 'web', spec } }, [
  {
    when: 'the rejected instances cannot be deleted, so that the traffic split stays',
    answers: { 'service-generation.delete': fails('CloudRefused') },
    aborted: 'service.watch',
    asks: { 'failure-1': 'leave' },
    then: 'Leftover',
    left: ['services/web/g2', 'services/web/traffic'],
  },
  {
    when: 'the rejected instances are deleted on a retry, and the traffic split after them',
    answers: { 'service-generation.delete': inSequence(fails('CloudRefused'), DEFAULT_REPLY) },
    aborted: 'service.watch',
    asks: { 'failure-1': 'retry' },
    then: 'Aborted',
    check: ({ cloud: { changes } }) =>
      assert.deepEqual(
        changes
          .filter((call) => /^service-(generation|traffic).delete/.test(call))
          .map((call) => call.split('.')[0]),
        ['service-generation', 'service-generation', 'service-traffic'],
      ),
  },
  {
    when: 'the old instances cannot be started again, so that the new ones stay',
    input: withStrategy({ surge: 1, max_unavailable: 0 }),
    answers: { 'service-shrink.delete': fails('CloudRefused') },
    aborted: 'service-shrink.create services/web/g1/stop-2',
    asks: { 'failure-1': 'leave' },
    then: 'Leftover',
    left: ['services/web/g1/stop-2', 'services/web/g2', 'services/web/traffic'],
  },
  {
    when: 'it is paused while all old instances stop',
    input: withStrategy({ surge: 0, max_unavailable: 3 }),
    paused: STOP,
    then: 'done',
    ...rolled,
    check: (run) => assert.ok(run.callsBeforePause.includes('service.grow')),
  },
  {
    when: 'it is paused while one old instance stops',
    input: withStrategy({ surge: 0, max_unavailable: 1 }),
    paused: STOP,
    then: 'done',
    ...rolled,
    check: (run) => assert.equal(run.callsBeforePause.at(-1), STOP),
  },
]);
