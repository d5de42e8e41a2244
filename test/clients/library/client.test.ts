/**
 * The library against a real Temporal server and the AWS emulator. The rolls run the real workflows and activities in a
 * simulated zone with a real API server.
 */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test, type TestContext } from 'node:test';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { ApplicationFailure, type Connection } from '@temporalio/client';
import {
  connect,
  ZonewrightClientError,
  type ConnectOptions,
  type Operation,
  type Question,
  type Step,
  type Zonewright,
} from '../../../clients/library/index.ts';
import { parse } from '../../../domain/input/parse.ts';
import { zoneStateOf } from '../../../domain/services/state/zone-state.ts';
import { serializeServicesSpec, servicesSchema } from '../../../domain/services/spec/spec.ts';
import { emptyServicesRecord, servicesRecordKey } from '../../../domain/services/state/record.ts';
import { manifestKey, type ZoneManifest } from '../../../domain/zone/state/zone-manifest.ts';
import { startCloud, type Cloud } from '../../activities/emulator.ts';
import { activeZone } from '../../workflows/decisions/zones.ts';
import { zoneSpec } from '../../domain/zone-fixtures.ts';
import { ADMIN, REGION } from '../../sandbox/aws-proxy-fixture.ts';
import { ServiceHarness, ZONE } from '../../services/harness.ts';
import { ModelZone } from '../../services/model.ts';
import { runNode, runPipeline } from './pipeline.ts';

const BUCKET = 'library-store';
const home = mkdtempSync(join(tmpdir(), 'zonewright-library-'));
const manifest = activeZone({ zone: 3 }).manifest as ZoneManifest;

let cloud: Cloud;
let lab: ServiceHarness<ModelZone>;

const record = () => ({
  ...emptyServicesRecord(ZONE, manifest.createdAt, manifest.createdAt),
  services: lab.recorded,
});

async function put(key: string, content: unknown): Promise<void> {
  const object = { Bucket: BUCKET, Key: key, Body: JSON.stringify(content) };
  await cloud.clients.s3.send(new PutObjectCommand(object));
}

/** The harness's workers keep the services record in memory, and the library reads it from the zone store. */
const storeRecord = (): Promise<void> => put(servicesRecordKey(ZONE), record());

before(async () => {
  [cloud, lab] = await Promise.all([startCloud(), ServiceHarness.open(new ModelZone())]);
  Object.defineProperty(lab, 'zoneState', { get: () => zoneStateOf(manifest, record()) });
  await cloud.bucket(BUCKET);
  await put(manifestKey(ZONE), manifest);
  // The harness's workers also read uploaded services files from memory.
  const uploaded = parse(servicesSchema, services(), 'the test');
  lab.sent[serializeServicesSpec(uploaded).digest] = uploaded;
  const context = {
    temporal: {
      address: (lab.client.connection as Connection).options.address,
      namespace: 'default',
      fromMachines: '127.0.0.1:1',
    },
    aws: { region: REGION, endpoint: cloud.front.url },
    store: { bucket: BUCKET },
    environment: { name: 'prod', domain: manifest.environment },
    // No name server listens here; planning does not need one.
    dns: { resolvers: ['127.0.0.1'] },
  };
  mkdirSync(join(home, 'contexts'));
  writeFileSync(join(home, 'contexts/test.yaml'), JSON.stringify(context));
  Object.assign(process.env, {
    ZONEWRIGHT_HOME: home,
    ZONEWRIGHT_SANDBOX_HOME: join(home, 'no-sandbox'),
    ZONEWRIGHT_CONTEXT: 'test',
    AWS_ACCESS_KEY_ID: ADMIN.accessKeyId,
    AWS_SECRET_ACCESS_KEY: ADMIN.secretAccessKey,
  });
});
after(async () => {
  await Promise.all([lab.close(), cloud.stop()]);
  rmSync(home, { recursive: true });
});

async function open(t: TestContext, options: ConnectOptions = { actor: 'alice' }): Promise<Zonewright> {
  const zonewright = await connect(options);
  t.after(() => zonewright.close());
  return zonewright;
}

const services = (): Record<string, unknown> => ({
  web: {
    num_instances: 1,
    strategy: { soak_seconds: 0, error_threshold: 'off' },
    public_endpoints: [{ name: 'web', port: lab.zone.port, scheme: 'http' }],
    containers: [{ name: 'web', image: 'web:1', port: lab.zone.port }],
  },
});
const runningImage = (): string | undefined => lab.recorded['web']?.spec.containers[0]?.image;

async function planRoll(zonewright: Zonewright, image: string) {
  await storeRecord();
  return zonewright.plan('RollingServiceUpdate', { zone: ZONE, service: 'web', image });
}

/** Follows an operation until it asks a question. */
async function nextQuestion(operation: Operation): Promise<Question> {
  const stop = new AbortController();
  let asked: Question | undefined;
  const onQuestion = (question: Question): void => {
    asked = question;
    stop.abort();
  };
  assert.deepEqual(await operation.follow({ signal: stop.signal, onQuestion }), { state: 'running' });
  return asked ?? assert.fail('no question');
}

test('an operation is planned, started, followed, explained and listed; planned again, it has nothing to do', async (t) => {
  const zonewright = await open(t);
  const plan = await zonewright.plan('ApplyServices', { zone: ZONE, services: services() });
  assert.deepEqual(Object.keys(plan).toSorted(), ['hash', 'nothingToDo', 'start', 'text', 'type']);
  assert.deepEqual(await zonewright.list({ all: true }), [], 'planning starts nothing');
  const operation = await plan.start({ reason: 'first release' });
  assert.match(operation.id, /\.[0-9a-f]{8}$/);
  const steps: Step[] = [];
  const outcome = await operation.follow({ onStep: (step) => steps.push(step) });
  assert.deepEqual(outcome.state === 'done' ? outcome.result.rolled : outcome, ['web@1']);
  assert.equal(steps.at(-1)?.state, 'done');
  assert.equal(
    new Set(steps.map(({ id, state }) => `${id} ${state}`)).size,
    steps.length,
    'each change once',
  );
  const { state, actor, reason, zone } = await operation.explain();
  assert.deepEqual([state, actor, reason, zone], ['done', 'alice', 'first release', ZONE]);
  const listed = await zonewright.list({ all: true, type: 'ApplyServices' });
  assert.deepEqual(
    listed.map(({ id }) => id),
    [operation.id],
  );

  await storeRecord();
  const applied = await zonewright.plan('ApplyServices', { zone: ZONE, services: services() });
  for (const again of [applied, await planRoll(zonewright, 'web:1')]) {
    assert.deepEqual([again.nothingToDo, again.hash], [true, undefined]);
    await assert.rejects(again.start(), { type: 'refused', message: /nothing to do/ });
  }
});

test('applies that start at once get different ids, and a repeated request finds its own', async (t) => {
  const zonewright = await open(t);
  const starts = [];
  for (const name of ['one', 'two']) {
    const file = { [name]: { containers: [{ name, image: 'web:1', port: lab.zone.port }] } };
    const uploaded = parse(servicesSchema, file, 'the test');
    lab.sent[serializeServicesSpec(uploaded).digest] = uploaded;
    const plan = await zonewright.plan('ApplyServices', { zone: ZONE, services: file });
    starts.push(() => plan.start({ ask: true, requestId: name }));
  }
  const started = await Promise.all(starts.map((start) => start()));
  assert.notEqual(started[0].id, started[1].id);
  for (const [at, operation] of started.entries()) {
    assert.equal((await starts[at]()).id, operation.id);
    await operation.abort();
    await operation.follow();
  }
});

test('with `ask`, the operation waits until another person approves it', async (t) => {
  const alice = await open(t);
  const bob = await open(t, { actor: 'bob' });
  const roll = await (await planRoll(alice, 'web:2')).start({ ask: true });
  const question = await nextQuestion(roll);
  assert.deepEqual([question.choices, runningImage()], [['approve', 'reject'], 'web:1']);
  assert.deepEqual((await roll.explain()).question, question);
  await assert.rejects(planRoll(alice, 'web:1'), { type: 'refused', message: /is changing it/ });
  await assert.rejects(roll.answer('retry'), { type: 'usage', expectation: 'one of approve, reject' });
  await assert.rejects(roll.answer('approve', { question: 'another' }), ZonewrightClientError);
  const [outcome] = await Promise.all([roll.follow(), bob.operation(roll.id).answer('approve')]);
  assert.deepEqual([outcome.state, runningImage()], ['done', 'web:2']);
  const { decisions } = await roll.explain();
  assert.deepEqual(
    decisions.map(({ actor, choice }) => [actor, choice]),
    [['bob', 'approve']],
  );
});

test('a repeated start takes effect once, and an ended operation never controls a later one', async (t) => {
  const zonewright = await open(t);
  const plan = await planRoll(zonewright, 'web:3');
  const first = await plan.start({ ask: true, requestId: 'build-7' });
  assert.equal((await plan.start({ ask: true, requestId: 'build-7' })).id, first.id);
  await assert.rejects(plan.start({ ask: true }), {
    type: 'refused',
    exitCode: 3,
    message: /already running/,
  });
  await nextQuestion(first);
  await first.pause({ reason: 'lunch' });
  assert.equal((await first.explain()).paused, true);
  await first.resume();
  assert.equal((await first.explain()).paused, false);
  await first.abort({ reason: 'wrong version' });
  const aborted = await first.follow();
  assert.equal(aborted.state === 'failed' && aborted.error.type, 'Aborted');

  const second = await plan.start({ ask: true });
  await nextQuestion(second);
  await assert.rejects(first.abort(), { type: 'refused', message: /has ended/ });
  assert.deepEqual(await first.follow({ onQuestion: () => assert.fail('not its question') }), aborted);
  const mistake = new RangeError("the caller's own");
  await assert.rejects(
    second.follow({ onQuestion: () => Promise.reject(mistake) }),
    (error) => error === mistake,
  );
  await second.answer('reject');
  const rejected = await second.follow();
  assert.equal(rejected.state === 'failed' && rejected.error.type, 'Declined');
});

test('a plan whose image is not baked yet offers the bake, and cannot be started', async (t) => {
  const zonewright = await open(t);
  const recipe = { name: 'tiny', instanceType: 't3.small', source: { image: cloud.front.sourceImageId } };
  writeFileSync(join(home, 'recipe.yaml'), JSON.stringify(recipe));
  const file = join(home, 'zone.yaml');
  writeFileSync(file, JSON.stringify({ ...zoneSpec({ zone: 4 }), image: { recipe: '.' } }));
  const plan = await zonewright.plan('CreateZone', { file });
  assert.equal(plan.hash, undefined);
  assert.match(plan.bake?.text ?? '', /^recipe +tiny /m);
  await assert.rejects(plan.start(), { type: 'refused', expectation: /plan\.bake/ });
  const bake = await plan.bake?.start();
  const [listed] = await zonewright.list({ type: 'BakeAmi' });
  assert.equal(listed?.id, bake?.id ?? 'no bake');
  // This harness has no activities to bake with.
  await lab.client.workflow.getHandle(listed.id.split('.')[0] ?? '').terminate();
});

test('invalid arguments are refused with the documented error', async (t) => {
  const zonewright = await open(t);
  const plan = await planRoll(zonewright, 'web:4');
  const misspelt = { zone: ZONE, service: 'web', imgae: 'web:4' };
  await assert.rejects(zonewright.plan('RollingServiceUpdate', misspelt), {
    issues: [{ path: 'imgae', expected: 'no such key; did you mean "image"?' }],
  });
  for (const [call, message] of [
    [() => zonewright.plan('Roll' as 'CleanUp', {}), /type: "Roll" — expected one of BakeAmi/],
    [() => zonewright.plan('CheckDrift', { zone: 'zone99' }), /Cannot find zone "zone99"/],
    [() => plan.start({ questionDeadline: 'soon' }), /questionDeadline: "soon" — expected a duration/],
    [() => plan.start({ onFailure: 'pray' as 'ask' }), /onFailure: "pray"/],
    [() => zonewright.list({ limit: 0 }), /limit: 0/],
    [() => zonewright.operation('').explain(), /the operation's id/],
    [() => zonewright.operation('nothing').explain(), /Cannot find operation "nothing"/],
    [() => zonewright.operation('nothing').follow(), /Cannot find operation "nothing"/],
  ] as const)
    await assert.rejects(call(), { name: 'ZonewrightClientError', type: 'usage', exitCode: 2, message });
});

test('the library prints nothing, and close() ends a follow and lets the process exit', async (t) => {
  const program = `
    import { connect } from 'zonewright';
    const messages = [];
    const zonewright = await connect({ onMessage: (message) => messages.push(message) });
    // "1M" is ambiguous, so the CLI would print a warning.
    const input = { zone: '${ZONE}', service: 'web', image: 'web:5', soak: '1M' };
    const roll = await (await zonewright.plan('RollingServiceUpdate', input)).start({ ask: true });
    const outcome = await roll.follow({ onQuestion: () => zonewright.close() });
    const late = await zonewright.list().catch((error) => error.message);
    console.log(JSON.stringify({ outcome, late, messages: messages.map((text) => text.split(':')[0]) }));`;
  await storeRecord();
  const { code, stdout, stderr } = await runNode(['--input-type=module', '--eval', program]);
  assert.deepEqual([code, stderr], [0, '']);
  assert.deepEqual(JSON.parse(stdout), {
    outcome: { state: 'running' },
    late: 'Cannot use the connection: it is closed',
    messages: ['warning'],
  });
  const roll = (await open(t)).operation(`roll-${ZONE}-web`);
  await roll.answer('reject');
  await roll.follow();
});

test('the example pipeline deploys an image once, and rolls back when a step fails', async () => {
  const deploy = async (image: string, expectedCode: number): Promise<string> => {
    await storeRecord();
    const { code, stdout, stderr } = await runPipeline([ZONE, 'web', image]);
    assert.equal(code, expectedCode, stdout + stderr);
    return stdout + stderr;
  };
  assert.match(await deploy('web:6', 0), /^deployed: web@\d+ serving$/m);
  assert.match(await deploy('web:6', 0), /^web of zone03 already runs version \w+$/m);
  lab.beforeActivity = async (activity) => {
    if (activity === 'service.drained') throw ApplicationFailure.nonRetryable('no luck', 'Broken');
  };
  assert.match(await deploy('web:7', 1), /^question: .*no luck[^]*^failed: .*everything was undone/m);
  assert.equal(runningImage(), 'web:6');
});
