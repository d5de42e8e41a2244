/** Runs `zonewright aws self-test` in the sandbox, whose AWS enforces the policies of the Temporal workers' roles. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, afterEach, before, test } from 'node:test';
import { DescribeInstanceAttributeCommand, DescribeInstancesCommand } from '@aws-sdk/client-ec2';
import { parse } from 'yaml';
import { withAws } from '../../connections/aws.ts';
import { loadContext } from '../../connections/contexts.ts';
import { readObjectText, writeObjectText } from '../../connections/zone-store.ts';
import { sandboxContextFile } from '../../domain/context.ts';
import { readSandboxState, sandboxHome } from '../../sandbox/state.ts';
import { zonewright } from '../clients/cli/cli.ts';
import {
  awsProxy,
  good,
  inventory,
  keysBelow,
  operations,
  root,
  run,
  sandbox,
  until,
  USER_ENV,
} from './cli.ts';
import { bootTime, inside, machinesOf, reboot, withEc2 } from './machines.ts';

const REPORT = join(USER_ENV.ZONEWRIGHT_HOME, 'report.json');
/** What docs/start/self-test.md says that a self-test leaves. */
const STAYS =
  /^(delegation-set |kms-key alias\/aws\/ebs|s3-prefix [\w-]+\/(audit\/|operations\/|zones\/|bakes\/|recipes |services ))/;

const resources = async () => (await inventory()).filter((item) => !STAYS.test(item)).toSorted();
const readReport = () => JSON.parse(readFileSync(REPORT, 'utf8'));
const results = () => readReport().stages.map(({ result }) => result);
const notRun = Array.from({ length: 7 }, () => 'not run');

let original: string[] = [];
before(async () => {
  // The tests in test/faults leave a sandbox without Temporal workers.
  if (readSandboxState() !== undefined) await good('sandbox', 'down');
  await good('sandbox', 'up');
  original = await resources();
});
afterEach(() => awsProxy().clearFaults());
after(() => rmSync(USER_ENV.ZONEWRIGHT_HOME, { recursive: true }));

function start(t, ...flags: string[]) {
  const args = [join(root, 'clients/cli/main.ts'), 'aws', 'self-test', '--yes', '--report', REPORT, ...flags];
  const child = spawn(process.execPath, args, {
    env: { ...process.env, ...USER_ENV },
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  t.after(() => child.kill('SIGKILL'));
  const cli = { child, printed: '', exited: once(child, 'close').then(([code]) => code) };
  child.stderr.on('data', (chunk) => (cli.printed += chunk));
  child.stderr.pipe(process.stderr);
  return cli;
}

async function untilPrinted(cli, pattern: RegExp) {
  await until(String(pattern), 900, async () => pattern.test(cli.printed) || cli.child.exitCode !== null);
  assert.match(cli.printed, pattern);
}

const zoneOf = ({ printed }) => /temporary zone (zone\d\d)/.exec(printed)[1];

/** To a self-test with another deadline and bake, the existing zone and image are a user's. */
async function assertAnotherWipeDeletesNothing() {
  const { bucket } = sandbox();
  const earlier = await resources();
  await withAws(loadContext('sandbox'), async (aws) => {
    const record = await readObjectText(aws, bucket, 'self-test.json');
    const other = { ...JSON.parse(record), bakeId: '0'.repeat(32), expiresAt: '2020-01-01T00:00:00.000Z' };
    await writeObjectText(aws, bucket, 'self-test.json', JSON.stringify(other));
    await good('aws', 'self-test', '--wipe', '--yes');
    await writeObjectText(aws, bucket, 'self-test.json', record);
  });
  assert.deepEqual(await resources(), earlier);
}

async function instances() {
  const { Reservations = [] } = await withEc2((ec2) => ec2.send(new DescribeInstancesCommand({})));
  return Reservations.flatMap(({ Instances = [] }) => Instances);
}

/** The seconds that the passing run took to bake and to create its zone. */
let secondsToZone = 180;

test('it passes, gives every machine the deadline, and leaves nothing', async (t) => {
  const known = new Set((await instances()).map(({ InstanceId }) => InstanceId));
  const cli = start(t);
  assert.equal(await cli.exited, 0, cli.printed);
  assert.match(
    cli.printed,
    /^price +about \$0\.\d\d an hour[^]*^deadline [^]*^wipe +zonewright aws self-test --wipe\nBakeAmi/m,
  );
  const zone = zoneOf(cli);
  const { passed, customEndpoint, requests, stages } = readReport();
  secondsToZone = stages[0].seconds + stages[1].seconds;
  assert.deepEqual([passed, customEndpoint, requests.failed], [true, true, 0]);
  assert.ok(requests.sent > 20);
  assert.doesNotMatch(readFileSync(REPORT, 'utf8'), new RegExp(`${sandbox().accountId}|${zone}|alice|ami-`));
  const done = (await operations('--all', '--zone', zone)).filter(({ state }) => state === 'done');
  for (const type of [
    'CreateZone',
    'RollingServiceUpdate',
    'EtcdBackupRestore',
    'EtcdRestore',
    'NodeJoin',
    'NodeRemove',
  ])
    assert.ok(
      done.some((one) => one.type === type),
      type,
    );
  assert.deepEqual(await resources(), original);
  assert.deepEqual(await keysBelow(`zones/${zone}/backups/`), []);

  // A builder, a boot test, three machines of the zone, a restored director and a joined node.
  let withDeadline = 0;
  for (const { InstanceId } of (await instances()).filter((one) => !known.has(one.InstanceId))) {
    const { UserData } = await withEc2((ec2) =>
      ec2.send(new DescribeInstanceAttributeCommand({ InstanceId, Attribute: 'userData' })),
    );
    if (atob(UserData?.Value ?? '').includes('zonewright-deadline')) withDeadline += 1;
  }
  assert.equal(withDeadline, 7);
});

test('a quota that fits the zone but not its fourth machine is refused before anything is created', async (t) => {
  await awsProxy().quotas({ vCpus: 7 });
  t.after(() => awsProxy().quotas({ vCpus: 1_000_000 }));
  const earlier = await inventory();
  const cli = start(t);
  assert.equal(await cli.exited, 2, cli.printed);
  assert.match(cli.printed, /a quota of at least 8/);
  assert.deepEqual(await inventory(), earlier);
});

test('workers without the roles of "aws setup" are refused', async () => {
  const context = parse(readFileSync(sandboxContextFile(sandboxHome()), 'utf8'));
  const { roles, permissionsBoundary, region } = context.aws;
  const folder = join(USER_ENV.ZONEWRIGHT_HOME, 'contexts');
  mkdirSync(folder, { recursive: true });
  for (const [change, expected] of [
    // The stack of this context has regional role names, so the running worker has another role.
    [{ permissionsBoundary: `${permissionsBoundary}-${region}` }, /"aws" Temporal worker runs as "arn:/],
    [{ roles: { ...roles, pki: roles.aws } }, /"aws.roles.pki" is not/],
  ] as const) {
    writeFileSync(
      join(folder, 'other.yaml'),
      JSON.stringify({ ...context, aws: { ...context.aws, ...change } }),
    );
    const { code, stderr } = await zonewright(['aws', 'self-test', '--plan'], {
      env: { ...USER_ENV, ZONEWRIGHT_CONTEXT: 'other' },
    });
    assert.match(stderr, expected);
    assert.equal(code, 3);
  }
});

test('a broken step fails it without a question, and nothing is left', async (t) => {
  const message = `User: arn:aws:iam::${sandbox().accountId}:user/alice is not authorized to perform: ec2:CreateSubnet`;
  await awsProxy().fault([
    {
      // The dry runs of the permission check name another range.
      match: { service: 'ec2', action: 'CreateSubnet', params: { CidrBlock: '10.255.*' } },
      effect: { kind: 'error', code: 'UnauthorizedOperation', status: 403, message },
    },
  ]);
  const cli = start(t);
  assert.equal(await cli.exited, 1, cli.printed);
  assert.deepEqual(results(), ['failed', ...notRun, 'passed']);
  assert.deepEqual(readReport().stages[0].failure, {
    type: 'CloudRefused',
    awsErrors: ['UnauthorizedOperation'],
    awsActions: ['ec2:CreateSubnet'],
  });
  assert.deepEqual(await resources(), original);
});

test('Ctrl-C aborts the operation, and nothing is left', async (t) => {
  const cli = start(t);
  await untilPrinted(cli, /op show bake-/);
  await until('a builder', 120, async () =>
    (await instances()).some(({ State }) => State?.Name === 'running'),
  );
  cli.child.kill('SIGINT');
  assert.equal(await cli.exited, 1, cli.printed);
  assert.deepEqual(results(), ['interrupted', ...notRun, 'passed']);
  assert.deepEqual(await resources(), original);
});

test('abandoned machines terminate themselves, also after a reboot, and --wipe deletes the rest', async (t) => {
  const seconds = Math.round(secondsToZone * 1.3) + 45;
  const cli = start(t, '--deadline', `${seconds}s`);
  await untilPrinted(cli, /op show create-/);
  cli.child.kill('SIGKILL');
  const zone = zoneOf(cli);
  assert.match((await run('aws', 'self-test', '--plan')).stderr, /another one is running/);
  await until('the zone', seconds, async () => (await operations('--zone', zone)).length === 0, 5_000);
  const machines = await machinesOf(zone);
  const worker = machines.get('worker-0') ?? assert.fail('the zone has no worker node');
  const booted = await bootTime(worker);
  await reboot([worker]);
  await until('the reboot', 120, async () => (await bootTime(worker)) !== booted);
  await until('the deadline unit', 60, () => inside(worker, 'systemctl', 'is-active', 'zonewright-deadline'));

  const ids = [...machines.values()].map(({ id }) => id);
  const own = async () => (await instances()).filter(({ InstanceId }) => ids.includes(InstanceId));
  await until(
    'the machines to end',
    seconds + 120,
    async () => (await own()).every(({ State }) => State?.Name === 'terminated'),
    2_000,
  );
  assert.deepEqual(
    (await own()).map(({ StateReason }) => StateReason?.Code),
    Array.from({ length: 3 }, () => 'Client.InstanceInitiatedShutdown'),
  );

  await assertAnotherWipeDeletesNothing();
  await good('aws', 'self-test', '--wipe', '--yes');
  assert.deepEqual(await resources(), original);
  assert.match((await good('aws', 'self-test', '--wipe')).stdout, /no self-test to wipe/);
});
