/** The release of an application with a published Deployment, a worker, a database and hooks. */
import assert from 'node:assert/strict';
import { serializeServicesSpec, servicesSchema } from '../../../domain/services/spec/spec.ts';
import { deployment, read } from '../../services/manifest-fixtures.ts';
import { livePlanOf } from './application-responses.ts';
import { DEFAULT_REPLY, fails, inSequence } from './cloud.ts';
import { decisionTable } from './decisions.ts';
import { NO_ANSWER } from './run.ts';
import { withSent } from './running-services.ts';
import { activeZone } from './zones.ts';

const { web, jobs } = await read([deployment('web'), deployment('jobs')]);
const published = { ...web, public_endpoints: [{ name: 'web', port: 8080, scheme: 'http' }] };
const done = { then: 'done', left: ['services/jobs/definition', 'services/web/definition'] };
const DB_SOAK = { service: 'StatefulSet shop/db', check: 'soak' };

function table(strategy, cases) {
  const services = servicesSchema.parse({ jobs, web: { ...published, strategy } });
  const input = { services: serializeServicesSpec(services).digest };
  decisionTable({ type: 'ApplyServices', world: withSent(activeZone(), services), input }, cases);
}

const planning = (change, more) => ({
  'application.plan': ({ request }) => livePlanOf(request, change, more),
});
const stepsOf = ({ cloud }) =>
  cloud.changes.flatMap((call) => /^application\.(\w+)/.exec(call)?.[1] ?? []).join(' ');
const takes = (steps) => (run) => assert.equal(stepsOf(run), steps);
const checksOf = async ({ handle }) => (await handle.result()).checks;
const neverHandsOver = (run) => assert.match(stepsOf(run), /^(?!.*handOver).*goBack$/);
const failure = { asks: { 'failure-1': NO_ANSWER }, then: 'GateFailed', check: neverHandsOver };
/** Replaces the reply to each operation's first soak of `web`, or to that of each of its attempts. */
const firstSoak = (reply, { inEachAttempt = false } = {}, seen = new Set()) => ({
  'application.watch': ({ seconds, errors }) => {
    const key = inEachAttempt ? errors?.countAs : errors?.countAs.split(' ')[0];
    return seconds > 0 && key && !seen.has(key) && seen.add(key) ? reply : DEFAULT_REPLY;
  },
});

table({}, [
  {
    when: 'every check of an application passes',
    ...done,
    check: async (run) => {
      takes('hooks start hooks ready shift handOver ready settle')(run);
      assert.deepEqual(await checksOf(run), [
        {
          service: 'jobs',
          check: 'error guard',
          skipped: 'the service is not published, so no requests are checked',
        },
        { service: 'jobs', check: 'soak' },
        { service: 'web', check: 'error guard', requests: 42 },
        { service: 'web', check: 'soak' },
        DB_SOAK,
      ]);
    },
  },
  {
    when: 'only its database changes',
    answers: planning({ method: 'none' }),
    ...done,
    check: async (run) => assert.deepEqual(await checksOf(run), [DB_SOAK]),
  },
  {
    when: 'an autoscaler outgrows a trial',
    answers: {
      ...firstSoak({ lacksCapacity: true }, { inEachAttempt: true }),
      'application.handOver': ({ complete }) =>
        complete.includes('web') ? fails('GateFailed') : DEFAULT_REPLY,
    },
    ...done,
    check: takes('hooks start hooks ready shift shareTraffic handOver ready settle'),
  },
  { when: 'its database crashes', answers: { 'application.watchWorkload': fails('GateFailed') }, ...failure },
  { when: 'a trial fails its soak', answers: firstSoak(fails('GateFailed')), ...failure },
  {
    when: 'a trial passes its soak on a retry',
    answers: firstSoak(fails('GateFailed')),
    asks: { 'failure-1': 'retry' },
    ...done,
  },
  {
    when: 'its migration fails',
    answers: { 'application.hooks': fails('GateFailed') },
    ...failure,
    check: takes('hooks'),
  },
  { when: 'it is aborted during the handover', aborted: 'application.handOver', then: 'Aborted' },
]);

const route = { name: 'web.zone.local/', to: { service: 'web' }, backends: ['service_web'] };
const guarded = (change, more) => planning(change, { guard: { routes: [route], outages: [], ...more } });
const routeStepsOf = ({ cloud }) =>
  cloud.changes
    .flatMap(
      (call) =>
        /^(?:routes|application)\.(baseline|judge|hooks|handOver|withdraw|settle)/.exec(call)?.[1] ?? [],
    )
    .join(' ');
const routesResultOf = async (run) => (await checksOf(run)).find(({ check }) => check === 'routes');

table({}, [
  {
    when: 'its routes keep working',
    answers: guarded(),
    ...done,
    check: async (run) => {
      assert.equal(routeStepsOf(run), 'baseline hooks hooks judge handOver judge settle');
      assert.partialDeepStrictEqual(await routesResultOf(run), { requests: 60, failed: 2, synthetic: 20 });
    },
  },
  {
    when: 'its hooks may have broken the old pods beside a trial',
    answers: guarded({ trialSize: 1 }),
    ...done,
    check: (run) => assert.equal(routeStepsOf(run), 'baseline hooks hooks handOver judge settle'),
  },
  {
    when: 'its commit deletes a Service',
    answers: guarded({}, { withdrawn: [{ apiVersion: 'v1', kind: 'Service', name: 'old' }] }),
    ...done,
    check: (run) => assert.match(routeStepsOf(run), /handOver judge withdraw judge settle$/),
  },
  {
    when: 'it scales a workload behind its routes to zero',
    answers: guarded({}, { stopped: 'StatefulSet shop/db' }),
    ...done,
    check: async (run) => assert.match((await routesResultOf(run)).note, /not judged.*scaled to zero/),
  },
  {
    when: 'a route fails in the soak',
    answers: { ...guarded(), 'routes.judge': fails('GateFailed') },
    ...failure,
  },
]);

table({ post_upgrade_hooks: 'after-checks' }, [
  {
    when: 'its post-upgrade hooks come last',
    ...done,
    check: takes('hooks start ready shift handOver ready hooks settle'),
  },
  {
    when: 'a check fails before its post-upgrade hooks',
    answers: firstSoak(fails('GateFailed')),
    ...failure,
    check: takes('hooks start ready shift goBack goBack'),
  },
]);

const gate = { query: 'errors', below: 1, prometheus: 'http://127.0.0.1:9090' };
const approved = { 'canary-10': 'continue', 'canary-50': 'continue' };

table({ canary: { traffic_percent: [10, 50] }, gate }, [
  { when: "the user continues at both steps of a Deployment's canary", asks: approved, ...done },
  {
    when: "a Deployment's canary gets no answer",
    asks: { 'canary-10': NO_ANSWER },
    then: 'Declined',
    check: neverHandsOver,
  },
  {
    when: 'maxSurge allows one canary pod of four',
    answers: planning({ trialSize: 1 }),
    asks: { 'canary-10': 'continue', 'canary-25': 'continue' },
    ...done,
    check: async (run) => assert.match(JSON.stringify(await checksOf(run)), /step of 50% needs 2 new pods/),
  },
  {
    when: 'the Deployment can have no canary',
    answers: planning({ method: 'kubernetes', reason: 'its strategy is Recreate', trialSize: 0 }),
    ...done,
    check: async (run) =>
      assert.match(JSON.stringify(await checksOf(run)), /"canary","skipped":"[^"]*Recreate/),
  },
  {
    when: "a Deployment's last metric gate fails",
    answers: { 'service.gate': inSequence(DEFAULT_REPLY, DEFAULT_REPLY, fails('GateFailed')) },
    ...failure,
    asks: { ...approved, 'failure-1': NO_ANSWER },
  },
]);
