/** What the commands plan after a roll was kept or terminated. */
import { PutObjectCommand } from '@aws-sdk/client-s3';
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { findServiceLeftovers } from '../../planning/leftovers/services.ts';
import { zoneLockDocumentKey } from '../../domain/lock/fence.ts';
import { operationIdOf } from '../../domain/operations/operation-id.ts';
import { planners } from '../../domain/plans/planners.ts';
import { committedServiceSpecs } from '../../domain/services/state/zone-state.ts';
import { emptyServicesRecord, servicesRecordKey } from '../../domain/services/state/record.ts';
import { revisionsKey } from '../../domain/services/state/revisions.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { planOperation } from '../../planning/plan-operation.ts';
import { readZoneState } from '../../planning/zones/zone-state.ts';
import { startCloud } from '../activities/emulator.ts';
import { recordedService } from '../domain/recorded-service.ts';
import { activeZone } from '../domain/zone-fixtures.ts';
import { ADMIN, REGION } from '../sandbox/aws-proxy-fixture.ts';

const AT = '2026-02-01T11:00:00.000Z';
const zone = 'zone03';
const bucket = 'unfinished-store';
const release = (image: string, more = {}) =>
  recordedService('web', { num_instances: 2, containers: [{ name: 'app', image, port: 80 }], ...more });
const strategy = { surge: 1, canary: { instances: 1 } };
const first = release('app:first', { strategy });
const good = release('app:good', { strategy });
const bad = release('app:bad', { drain_seconds: 7 });
const generations = [...good.generations, { ...bad.generations[0], generation: 2, first: 3 }];
const keptByOlderRelease = { ...bad, generations };
const kept = { ...keptByOlderRelease, committed: { spec: good.spec, version: good.version } };

let cloud: Awaited<ReturnType<typeof startCloud>>;
let context;
const put = (Key: string, document: object) =>
  cloud.clients.s3.send(new PutObjectCommand({ Bucket: bucket, Key, Body: JSON.stringify(document) }));
const record = (web: object) =>
  put(servicesRecordKey(zone), { ...emptyServicesRecord(zone, AT, AT), services: { web } });

before(async () => {
  cloud = await startCloud();
  await cloud.bucket(bucket);
  context = {
    name: 'cloud',
    aws: { region: REGION, endpoint: cloud.front.url, credentials: ADMIN },
    store: { bucket },
    environment: { name: 'prod', domain: 'prod.example.com' },
  };
  const manifest = activeZone({}, AT);
  const made = manifest.made.map((one) =>
    one.kind === 'node-admission' ? { ...one, plan: { instanceId: one.step, labels: {} } } : one,
  );
  await put(manifestKey(zone), { ...manifest, made });
  const revisions = [first, good].map((one, at) => ({ ...one, revision: at + 1, actor: 'ada', reason: '' }));
  await put(revisionsKey(zone, 'web'), { format: 1, zoneCreatedAt: AT, revisions });
});
after(() => cloud.stop());

const RUN = '11111111-2222-3333-4444-555555555555';

/** A Temporal client whose zone describes `web` like this, and in which only the workflow `open` is running. */
const clientOf = (web: object, open = '') => ({
  options: {},
  withAbortSignal: (_signal, call) => call(),
  workflowService: { deleteWorkflowExecution: async () => {} },
  workflow: {
    start: async () => ({ result: async () => ({ web }) }),
    list: () => [],
    getHandle: (workflowId: string) => ({
      describe: async () => ({
        workflowId,
        runId: RUN,
        raw: {},
        status: { name: workflowId === open ? 'RUNNING' : 'TERMINATED' },
      }),
    }),
  },
});

const plan = (input: object, live: object = kept, open?: string) =>
  planOperation({ context, temporal: async () => clientOf(live, open) }, 'RollingServiceUpdate', {
    zone,
    service: 'web',
    ...input,
  });
const imageOf = ({ spec }) => spec.containers[0].image;

/** The plan that the operation makes when it finds `running`. */
const planOfOperation = ({ input, hash }, running: object) =>
  planners.RollingServiceUpdate(
    { ...input, approvedPlan: hash, running },
    { sources: { ground: () => readZoneState(context, zone) } },
  );

for (const [name, stored] of Object.entries({ 'this release': kept, 'an older one': keptByOlderRelease }))
  test(`every change starts from the committed version after a roll of ${name} was kept`, async () => {
    await record(stored);
    for (const change of [{ instances: 3 }, { restart: true }, { rollback: true }])
      assert.equal(imageOf((await plan(change)).input), 'app:good');
    assert.equal((await plan({ image: 'app:next' })).input.spec.drain_seconds, good.spec.drain_seconds);
    assert.deepEqual(committedServiceSpecs(await readZoneState(context, zone)), { web: good.spec });
  });

test('a roll with limited surge stops the rejected version first', async () => {
  await record(kept);
  const { moves } = (await plan({ rollback: true })).document.plan;
  assert.deepEqual(moves[0], { stop: [generations[1]] });
});

test('a rollback goes to the previous revision, and has a canary only on request', async () => {
  await record(good);
  const plain = await plan({ rollback: true }, good);
  const checked = await plan({ rollback: true, withChecks: true }, good);
  assert.equal(imageOf(plain.input), 'app:first');
  assert.deepEqual([plain.document.plan.canary, checked.document.plan.canary], [undefined, { count: 1 }]);
});

test('a first deployment that was kept is rolled again, although nothing has changed', async () => {
  await record({ ...bad, committed: null });
  assert.match((await plan({ image: 'app:bad' }, bad)).plan, /replace web@1…2/);
});

test('the operation accepts the first plan after the record went out of date', async () => {
  await record(kept);
  const live = { ...kept, generations: [generations[0], { ...generations[1], count: 1 }] };
  const request = await plan({ restart: true }, live);
  assert.equal((await planOfOperation(request, live)).hash, request.hash);
});

test('a queued scale builds on the open roll only if that commits', async () => {
  await record(kept);
  const { input } = await plan({ instances: 3, queue: true }, kept, 'roll-zone03-web');
  assert.deepEqual([imageOf(input), imageOf(input.ifCommitted)], ['app:good', 'app:bad']);
  assert.equal((await plan({ instances: 3, queue: true })).input.ifCommitted, undefined);
});

test('leftovers name the command that ends them, unless their operation is still running', async () => {
  const workflowId = 'roll-zone03-web';
  const operation = operationIdOf('roll-zone03-web', RUN);
  const holder = {
    operation,
    workflowId,
    firstRunId: RUN,
    type: 'RollingServiceUpdate',
    services: ['web'],
    actor: 'ada',
    reason: '',
  };
  await put(zoneLockDocumentKey(zone), {
    format: 1,
    zone,
    epoch: 1,
    number: 1,
    operation,
    since: AT,
    holders: [holder],
  });
  const leftovers = (web: object, traces: object, open?: string) =>
    findServiceLeftovers(
      { context, client: clientOf({ ...web, ...traces }, open) },
      { zone, recorded: { web } },
    );
  assert.deepEqual(await leftovers(kept, { hasTrafficSplit: true }), [
    {
      service: 'web',
      left: [`a version that was not committed (web@3…4, ${bad.version})`, 'a traffic split'],
      command: 'zonewright service rollback zone03 web',
    },
  ]);
  assert.deepEqual(await leftovers(good, { hasPausedAutoscaler: true }), [
    { service: 'web', left: ['a paused autoscaler'], command: 'zonewright service restart zone03 web' },
  ]);
  assert.deepEqual(await leftovers(kept, { hasTrafficSplit: true }, workflowId), []);
  assert.deepEqual(await leftovers(good, {}), []);
});
