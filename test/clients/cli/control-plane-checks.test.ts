/** What `control-plane up` and `down` make of an account's permissions and quotas, before they create or delete anything. */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test, type TestContext } from 'node:test';
import { CreateTagsCommand, DescribeImagesCommand, RegisterImageCommand } from '@aws-sdk/client-ec2';
import { CreateRoleCommand, PutRolePolicyCommand, SimulatePrincipalPolicyCommand } from '@aws-sdk/client-iam';
import { ServiceQuotas } from '@aws-sdk/client-service-quotas';
import { assertAdministrator } from '../../../clients/control-plane/account.ts';
import { planDown } from '../../../clients/control-plane/down.ts';
import { checkFirstDay } from '../../../clients/control-plane/first-day.ts';
import { withControlPlaneAccount } from '../../../clients/control-plane/installer.ts';
import { planUp } from '../../../clients/control-plane/up.ts';
import { findActionsDeniedToCaller } from '../../../clients/doctor/permissions.ts';
import { loadContext } from '../../../connections/contexts.ts';
import { startCloud, type Cloud } from '../../activities/emulator.ts';
import {
  ACCOUNT,
  ADMIN,
  clientSettings,
  instanceCredentials,
  REGION,
  TRUSTS_ACCOUNT,
} from '../../sandbox/aws-proxy-fixture.ts';
import { createTestUser } from './cli.ts';

const BUCKET = 'checks-store';
const ALL = { Effect: 'Allow', Action: '*', Resource: '*' };
const ALL_BUT_LAUNCH = { Effect: 'Allow', NotAction: 'ec2:RunInstances', Resource: '*' };
// The emulator's sessions have no MFA, so the conditions guard only an action that no plan calls.
const launch = (Effect: string, Condition: object) => ({
  Effect,
  Action: 'ec2:RunInstances',
  Resource: '*',
  Condition,
});
const ROLES = {
  'deny-without-mfa': [ALL, launch('Deny', { BoolIfExists: { 'aws:MultiFactorAuthPresent': 'false' } })],
  'deny-elsewhere': [ALL, launch('Deny', { NotIpAddress: { 'aws:SourceIp': '203.0.113.0/24' } })],
  'allow-with-mfa': [ALL_BUT_LAUNCH, launch('Allow', { Bool: { 'aws:MultiFactorAuthPresent': 'true' } })],
  'unrelated-key': [
    ALL_BUT_LAUNCH,
    { ...ALL, Action: 'sqs:*', Condition: { StringEquals: { 'aws:ResourceTag/team': 'a' } } },
  ],
  'no-launch': [ALL_BUT_LAUNCH],
  'no-simulator': [{ ...ALL_BUT_LAUNCH, NotAction: 'iam:SimulatePrincipalPolicy' }],
  'no-requests': [{ ...ALL_BUT_LAUNCH, NotAction: 'servicequotas:Request*' }],
  'no-history': [{ ...ALL_BUT_LAUNCH, NotAction: 'servicequotas:List*' }],
};
const VCPUS = { ServiceCode: 'ec2', QuotaCode: 'L-1216C47A' };
const VPCS = { ServiceCode: 'vpc', QuotaCode: 'L-F678F1CE' };

let cloud: Cloud;
let quotas: ServiceQuotas;

before(async () => {
  cloud = await startCloud();
  await cloud.bucket(BUCKET);
  quotas = new ServiceQuotas(clientSettings(cloud.front, ADMIN));
  await cloud.front.raiseQuotas({ vCpus: 64 });
  for (const [RoleName, Statement] of Object.entries(ROLES)) {
    await cloud.front.iam.send(new CreateRoleCommand({ RoleName, AssumeRolePolicyDocument: TRUSTS_ACCOUNT }));
    const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement });
    await cloud.front.iam.send(new PutRolePolicyCommand({ RoleName, PolicyName: 'own', PolicyDocument }));
  }
});
after(async () => {
  quotas.destroy();
  await cloud.stop();
});

function environmentOf(t: TestContext, role?: string): NodeJS.ProcessEnv {
  const { env } = createTestUser(t);
  const contexts = join(env['ZONEWRIGHT_HOME'], 'contexts');
  mkdirSync(contexts, { recursive: true });
  const context = {
    temporal: { address: '127.0.0.1:1', namespace: 'dev', embedded: true },
    aws: { region: REGION, endpoint: cloud.front.url },
    store: { bucket: BUCKET },
    environment: { name: 'dev', domain: 'dev.zonewright.test' },
  };
  writeFileSync(join(contexts, 'cloud.yaml'), JSON.stringify(context));
  const keys = role === undefined ? { ...ADMIN, sessionToken: '' } : instanceCredentials(cloud.front, role);
  return {
    ...process.env,
    ...env,
    ZONEWRIGHT_CONTEXT: 'cloud',
    AWS_ACCESS_KEY_ID: keys.accessKeyId,
    AWS_SECRET_ACCESS_KEY: keys.secretAccessKey,
    AWS_SESSION_TOKEN: keys.sessionToken,
  };
}

function as(t: TestContext, role: string | undefined, body: Parameters<typeof withControlPlaneAccount>[1]) {
  const former = { ...process.env };
  Object.assign(process.env, environmentOf(t, role));
  return withControlPlaneAccount(loadContext(), body).finally(() => void (process.env = former));
}

const firstDay = async (account, ask?) => (await checkFirstDay(account, 't3.small', ask)).join('\n');

// The expected answers are those that radkawar/stackd has recorded on AWS.
test('the simulator lists missing keys for an implicit denial, even those of other actions', async () => {
  async function simulate(role: string, action: string) {
    const input = { PolicySourceArn: `arn:aws:iam::${ACCOUNT}:role/${role}`, ActionNames: [action] };
    const { EvaluationResults } = await cloud.front.iam.send(new SimulatePrincipalPolicyCommand(input));
    return [EvaluationResults[0].EvalDecision, EvaluationResults[0].MissingContextValues];
  }
  assert.deepEqual(await simulate('unrelated-key', 'ec2:RunInstances'), [
    'implicitDeny',
    ['aws:ResourceTag/team'],
  ]);
  assert.deepEqual(await simulate('unrelated-key', 'sqs:SendMessage'), ['allowed', []]);
  assert.deepEqual(await simulate('no-launch', 'ec2:RunInstances'), ['implicitDeny', []]);
});

for (const role of ['deny-without-mfa', 'deny-elsewhere', 'allow-with-mfa', 'unrelated-key'])
  test(`a denial that can come from a lack of context is only a warning: ${role}`, (t) =>
    as(t, role, async (account) => {
      const warning = /^warning: cannot tell whether \S+ may call ec2:RunInstances: /;
      assert.match(await firstDay(account), warning);
      assert.match((await assertAdministrator(account)).join('\n'), warning);
      // The checks of `doctor` and of the self-test skip only what the session can change.
      const skipped: string[] = [];
      const statement = { Effect: 'Allow', Action: ['ec2:RunInstances'], Resource: ['*'] };
      const denied = await findActionsDeniedToCaller(account, [statement], (reason) => skipped.push(reason));
      assert.deepEqual(
        [denied, skipped.length],
        role === 'unrelated-key' ? [['ec2:RunInstances'], 0] : [[], 1],
      );
    }));

test('a certain denial refuses an installation and an upgrade', (t) =>
  as(t, 'no-launch', async (account) => {
    for (const check of [firstDay, assertAdministrator])
      await assert.rejects(check(account), { kind: 'refused', message: /may not call ec2:RunInstances/ });
  }));

test('a caller who may not use the simulator is reminded of MFA', (t) =>
  as(t, 'no-simulator', (account) => assert.rejects(firstDay(account), { message: /with MFA if/ })));

async function assertOnlyWarns(account, imageId: string, warning: RegExp): Promise<void> {
  assert.match((await planDown({ account })).plan.at(-1), warning);
  const wanted = { release: '0.6.0', imageId, instanceType: 't3.small', settings: 'lost' };
  const record = {
    id: 'lost',
    wanted,
    lastHealthy: wanted,
    availabilityZone: cloud.zoneA,
    machineNumber: 1,
    volumeNumber: 1,
    resources: {},
  };
  const lost = { ...account, found: record };
  assert.match((await planUp({ account: lost, record }, {})).plan.at(-1), warning);
}

test('no simulation blocks a recovery or "down"', async (t) => {
  const { ec2 } = cloud.front;
  const { Images } = await ec2.send(new DescribeImagesCommand({ ImageIds: [cloud.front.sourceImageId] }));
  const BlockDeviceMappings = [
    { DeviceName: '/dev/xvda', Ebs: { SnapshotId: Images[0].BlockDeviceMappings[0].Ebs.SnapshotId } },
  ];
  const { ImageId } = await ec2.send(
    new RegisterImageCommand({ Name: 'server', RootDeviceName: '/dev/xvda', BlockDeviceMappings }),
  );
  const Tags = ['zonewright:bake', 'zonewright:recipe'].map((Key) => ({ Key, Value: 'zonewright-server' }));
  await ec2.send(new CreateTagsCommand({ Resources: [ImageId], Tags }));
  await as(t, 'no-launch', (account) =>
    assertOnlyWarns(account, ImageId, /^warning: .* may not call ec2:RunInstances/),
  );
  await as(t, 'no-simulator', (account) =>
    assertOnlyWarns(account, ImageId, /^warning: .*iam:SimulatePrincipalPolicy/),
  );
  await cloud.front.fault({
    match: { service: 'iam', action: 'SimulatePrincipalPolicy', times: 2 },
    effect: { kind: 'error', code: 'InvalidInput' },
  });
  await as(t, undefined, (account) =>
    assertOnlyWarns(account, ImageId, /^warning: cannot check your permissions/),
  );
  await cloud.front.clearFaults();
});

const requested = async (name: typeof VPCS) =>
  (await quotas.listRequestedServiceQuotaChangeHistoryByQuota(name)).RequestedQuotas.map(
    ({ DesiredValue, Status }) => `${DesiredValue} ${Status}`,
  );

test('a missing quota is requested once, and only if the user agrees', async (t) => {
  await cloud.front.raiseQuotas({ vpcs: 1 });
  t.after(() => cloud.front.raiseQuotas({ vpcs: 5 }));
  const check = (role: string | undefined, ask?: () => Promise<boolean>) =>
    as(t, role, (account) => firstDay(account, ask));
  assert.match(await check(undefined, async () => false), /VPCs is 1: request 3 [^;]*$/);
  assert.match(await check('no-requests', async () => true), /; cannot file that request: .*not authorized/);
  assert.deepEqual(await requested(VPCS), []);
  assert.match(await check(undefined, async () => true), /; that request is now filed/);
  assert.match(
    await check(undefined, async () => assert.fail('asked again')),
    /; a request for 3 is already open$/,
  );
  assert.match(await check('no-history', async () => true), /; a request is already open$/);
  assert.deepEqual(await requested(VPCS), ['3 PENDING']);
  await cloud.front.raiseQuotas({ vpcs: 3 });
  assert.deepEqual(await requested(VPCS), ['3 APPROVED']);
  await assert.rejects(quotas.requestServiceQuotaIncrease({ ...VPCS, DesiredValue: 3 }), {
    name: 'IllegalArgumentException',
  });
});

const noTerminal = spawnSync('script', ['--version']).status !== 0 && 'needs "script" from util-linux';

test(
  'at a terminal, "up" offers the request, but not with --yes or --plan',
  { skip: noTerminal },
  async (t) => {
    await cloud.front.raiseQuotas({ vCpus: 1 });
    t.after(() => cloud.front.raiseQuotas({ vCpus: 64 }));
    async function up(flag: string): Promise<string> {
      const main = join(import.meta.dirname, '../../../clients/cli/main.ts');
      const command = `"${process.execPath}" "${main}" control-plane up ${flag}`;
      const child = spawn('script', ['--quiet', '--return', '--command', command, '/dev/null'], {
        env: environmentOf(t),
        cwd: cloud.front.home,
      });
      let printed = '';
      child.stdout.setEncoding('utf8').on('data', (text: string) => {
        if (!printed.includes('[y/N]') && (printed + text).includes('[y/N]')) child.stdin.write('y\r');
        printed += text;
      });
      assert.equal((await once(child, 'close'))[0], 2, printed);
      return printed;
    }
    for (const flag of ['--yes', '--plan'])
      assert.match(await up(flag), /quota of vCPUs.* is 1: request 16 /);
    assert.deepEqual(await requested(VCPUS), []);
    assert.match(await up(''), /Request 16 from AWS now[^]*that request is now filed/);
    assert.deepEqual(await requested(VCPUS), ['16 PENDING']);
  },
);
