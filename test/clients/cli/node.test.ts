/** Invalid node commands are refused before an operation starts. Temporal is unreachable in these tests. */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test, type TestContext } from 'node:test';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { stringify } from 'yaml';
import { initialZoneLayout } from '../../../domain/zone/layout/layout.ts';
import { planZone } from '../../../domain/plans/zone/create.ts';
import { manifestKey, newManifest, type ZoneManifest } from '../../../domain/zone/state/zone-manifest.ts';
import { nodeUserData } from '../../../machine/node-user-data.ts';
import { startCloud, type Cloud } from '../../activities/emulator.ts';
import { refOf, zoneFacts, zoneSpec } from '../../domain/zone-fixtures.ts';
import { ADMIN, REGION } from '../../sandbox/aws-proxy-fixture.ts';
import { createTestUser, type CliResult } from './cli.ts';
import { runWithEnv } from './in-process.ts';
import { ZONEWRIGHT_VERSION } from '../../../domain/release.ts';

const BUCKET = 'cli-node-store';
const INSTANCE = 'i-0123456789abcdef';

let cloud: Cloud;
before(async () => {
  cloud = await startCloud();
  await cloud.bucket(BUCKET);
  await write('zone03', 'active', 2);
  await write('zone04', 'active', 1);
  await write('zone05', 'destroying', 2);
});
after(() => cloud.stop());

/** Stores a manifest in which all of the zone's resources have been created. */
async function write(zone: string, state: ZoneManifest['state'], workers: number): Promise<void> {
  const spec = zoneSpec({
    zone: Number(zone.slice(4)),
    workers: [{ instanceType: 't3.medium', count: workers }],
  });
  const facts = zoneFacts({ bucket: BUCKET, imageId: cloud.front.sourceImageId });
  const plan = planZone(spec, facts, nodeUserData);
  const machines = initialZoneLayout(spec, facts).machines.map(({ name }) => name);
  const idOf = (step: string): string => {
    const at = machines.findIndex((name) => step === `machines/${name}/instance`);
    return at < 0 ? `id-of-${step}` : `${INSTANCE}${at}`;
  };
  const made = plan.steps.map(({ step, kind, name }) => ({
    step,
    kind,
    plan: {},
    ref: refOf({ kind, name }, idOf(step)),
    owner: {
      environment: plan.environment,
      operation: 'create-it.12345678',
      step,
      incarnation: 1,
      name,
      version: ZONEWRIGHT_VERSION,
    },
  }));
  const manifest = { ...newManifest(plan, spec, new Date().toISOString(), facts), state, made };
  await cloud.clients.s3.send(
    new PutObjectCommand({ Bucket: BUCKET, Key: manifestKey(zone), Body: JSON.stringify(manifest) }),
  );
}

/** Returns a CLI runner whose Temporal is unreachable, so starting an operation fails with a different error. */
function cliRunner(t: TestContext): (...args: string[]) => Promise<CliResult> {
  const { env } = createTestUser(t);
  const contexts = join(env['ZONEWRIGHT_HOME'] ?? '', 'contexts');
  mkdirSync(contexts, { recursive: true });
  const context = {
    temporal: { address: '127.0.0.1:1', namespace: 'dev' },
    aws: { region: REGION, endpoint: cloud.front.url },
    store: { bucket: BUCKET },
    environment: { name: 'prod', domain: 'prod.example.com' },
  };
  writeFileSync(join(contexts, 'cloud.yaml'), stringify(context));
  const credentials = { AWS_ACCESS_KEY_ID: ADMIN.accessKeyId, AWS_SECRET_ACCESS_KEY: ADMIN.secretAccessKey };
  return (...args) => runWithEnv({ ...env, ...credentials, ZONEWRIGHT_CONTEXT: 'cloud' }, ...args);
}

const REFUSED: readonly (readonly [args: readonly string[], code: number, says: RegExp])[] = [
  [
    ['join', 'zone09', '--yes'],
    2,
    /Cannot find zone "zone09" in "prod.example.com"\n {2}expected: one of zone03/,
  ],
  [['join', 'zone05', '--yes'], 3, /Cannot change zone "zone05": it is destroying/],
  [['join', 'zone03', '--role', 'king', '--yes'], 2, /--role: "king" — expected "worker" or "director"/],
  [['join', 'zone03', '--role', 'router', '--yes'], 2, /--role: "router" — expected "worker" or "director"/],
  [['join', 'zone03', '--pool', '7', '--yes'], 2, /pool: 7 — expected one of 0 \(t3.medium\)/],
  [['join', 'zone03', '--pool', '1x', '--yes'], 2, /Expected a whole number/],
  [['join', 'zone03', '--pool', 'x', '--yes'], 2, /"x" — expected one of 0/],
  [['join', 'zone03', '--count', '0', '--yes'], 2, /--count: 0 — expected a whole number from 1/],
  [
    ['join', 'zone03', '--machine', 'worker-1', '--yes'],
    3,
    /Cannot join worker-1 to zone "zone03": its slot is taken/,
  ],
  [
    ['join', 'zone03', '--machine', 'worker-999', '--yes'],
    2,
    /machine: "worker-999" — expected worker-<slot>/,
  ],
  [
    ['join', 'zone03', '--machine', 'worker-5', '--count', '2'],
    2,
    /--count: 2 — expected 1 when --machine is given/,
  ],
  [['join', 'zone03'], 2, /Cannot ask "Join worker-2 to zone03.prod.example.com\?" without a terminal/],
  [['list', 'zone09'], 2, /Cannot find zone "zone09"/],
  [['remove', 'zone09', 'worker-0', '--yes'], 2, /Cannot find zone "zone09"/],
  [
    ['remove', 'zone03', 'worker-7', '--yes'],
    2,
    /Cannot find node "worker-7" in zone "zone03"\n {2}expected: one of border-0, director-0, worker-0, worker-1/,
  ],
  [['remove', 'zone03', 'i-0fffffffffffffff0', '--yes'], 2, /Cannot find node "i-0fffffffffffffff0"/],
  [['remove', 'zone05', 'worker-0', '--yes'], 3, /Cannot change zone "zone05": it is destroying/],
  [['remove', 'zone04', 'worker-0', '--yes'], 3, /it is the last worker of "zone04"\n {2}expected: --last/],
  [['remove', 'zone03', 'border-0', '--yes'], 3, /it is the last border of "zone03"\n {2}expected: --last/],
  [['remove', 'zone03', 'worker-0', '--drain-deadline', 'soon'], 2, /Expected a duration/],
];
for (const [args, code, expected] of REFUSED) {
  test(`node ${args.join(' ')} is refused with exit code ${code}`, async (t) => {
    const result = await cliRunner(t)('node', ...args);
    assert.equal(result.code, code, result.stderr);
    assert.match(result.stderr, expected);
    assert.doesNotMatch(result.stderr, /127\.0\.0\.1:1/, 'Temporal is not contacted');
    assert.equal(result.stdout, '');
  });
}

test('node join --plan needs no Temporal, is deterministic, and has one plan per machine', async (t) => {
  const run = cliRunner(t);
  const plan = async (...args: string[]) => {
    const { code, stdout, stderr } = await run('node', 'join', 'zone03', '--plan', '--json', ...args);
    assert.equal(code, 0, stderr);
    return JSON.parse(stdout) as {
      hash: string;
      machine: { name: string };
      plans: { machine: { name: string } }[];
    };
  };
  const one = await plan();
  const other = await plan();
  assert.match(one.hash, /^[0-9a-f]{64}$/);
  assert.deepEqual(one, other);
  assert.equal(one.machine.name, 'worker-2');
  assert.deepEqual(
    (await plan('--count', '2')).plans.map(({ machine }) => machine.name),
    ['worker-2', 'worker-3'],
  );
  assert.match(
    (await run('node', 'join', 'zone03', '--plan')).stdout,
    /^machines\/worker-2\/admission +node-admission /m,
  );
});

test('node remove accepts a machine name, instance id or node name, and needs Temporal to plan', async (t) => {
  const run = cliRunner(t);
  for (const name of ['worker-1', `${INSTANCE}3`, `${INSTANCE}3.worker.zone.local`]) {
    const { code, stderr } = await run('node', 'remove', 'zone03', name, '--plan');
    assert.equal(code, 2, stderr);
    assert.match(stderr, /Cannot reach Temporal/);
  }
});

test('node list shows every machine, and marks instances that EC2 does not know as gone', async (t) => {
  const { code, stdout, stderr } = await cliRunner(t)('node', 'list', 'zone03', '--json');
  assert.equal(code, 0, stderr);
  const { machines } = JSON.parse(stdout) as {
    machines: { machine: string; instanceId: string; state: string }[];
  };
  assert.deepEqual(
    machines.map(({ machine, instanceId, state }) => [machine, instanceId, state]),
    ['border-0', 'director-0', 'worker-0', 'worker-1'].map((name, at) => [name, `${INSTANCE}${at}`, 'gone']),
  );
});
