/** The bot under an approval policy, with the product's workers, a real Temporal server and the AWS emulator's STS. */
import assert from 'node:assert/strict';
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { CreateVpcCommand, DescribeVpcsCommand } from '@aws-sdk/client-ec2';
import { PutRolePolicyCommand } from '@aws-sdk/client-iam';
import type { TestWorkflowEnvironment } from '@temporalio/testing';
import { findOperationRecord } from '../../../clients/runs/records.ts';
import { TAG_PREFIX } from '../../../domain/resources/resource.ts';
import { sessionArn, signIn, trustSessionName } from '../../activities/aws-sessions.ts';
import { startCloud, type Cloud } from '../../activities/emulator.ts';
import { REGION } from '../../sandbox/aws-proxy-fixture.ts';
import { realServer } from '../../workflows/toy-runtime.ts';
import { killBots, startBot } from './bot-process.ts';
import { buttonOf, CHANNEL, labelsOf, SlackStandIn, type PostedMessage } from './stand-in.ts';
import { untilValue } from '../../waiting.ts';

const ALICE = 'U0ALICE';
const BOB = 'U0BOB';
const CAROL = 'U0CAROL';
const DAVE = 'U0DAVE';
const people = Object.fromEntries(
  ['alice', 'bob', 'bot'].map((name) => [name, { aws: sessionArn(name), may: 'view' }]),
);
people.dave = { aws: sessionArn('dave').replace('platform', 'security'), may: 'view' };
const approvals = {
  rules: [{ who: ['alice', 'bob', 'dave'], start: ['*'], approve: ['*'] }],
  secondPerson: [{ operations: ['*'] }],
  slack: { bots: ['bot'], users: { [ALICE]: 'alice', [BOB]: 'bob', [DAVE]: 'dave' } },
};
/** The bot's own policy allows everything, so every refusal comes from the operation. */
const botPolicy = {
  channel: CHANNEL,
  rules: [{ users: [ALICE, BOB, CAROL, DAVE], start: ['*'], decide: ['*'], allowDestructive: true }],
};
const bucket = 'slack-approvals-store';
const environment = { name: 'prod', domain: 'prod.example.com' };
const folder = mkdtempSync(join(tmpdir(), 'zonewright-slack-approvals-'));
const home = { ZONEWRIGHT_HOME: folder, ZONEWRIGHT_SANDBOX_HOME: join(folder, 'no-sandbox') };

let cloud: Cloud;
let temporal: TestWorkflowEnvironment;
let slack: SlackStandIn;
let worker: ChildProcess | undefined;
/** The output of the workers and the bot. */
const outputs: Array<() => string> = [];

function writeContext(name: string, more: object, aws: object = {}): void {
  const context = {
    temporal: { address: temporal.address, namespace: 'default' },
    aws: { region: REGION, endpoint: cloud.front.url, ...aws },
    store: { bucket },
    environment,
    ...more,
  };
  mkdirSync(join(folder, 'contexts'), { recursive: true });
  writeFileSync(join(folder, 'contexts', `${name}.yaml`), JSON.stringify(context));
}

async function startWorkers(): Promise<void> {
  writeContext('workers', { people, approvals }, cloud.aws);
  const timings = { ZONEWRIGHT_POLL_MS: '100', ZONEWRIGHT_CONSISTENCY_WINDOW_MS: '100' };
  const env = { ...process.env, ...home, ...timings, ZONEWRIGHT_CONTEXT: 'workers' };
  const main = join(import.meta.dirname, '../../../workers/main.ts');
  const child = spawn(process.execPath, [main, '--host', 'workflows,aws,keeper,pki'], { env });
  worker = child;
  let log = '';
  outputs.push(() => log);
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (log += chunk));
  await untilValue(
    () => log,
    (text) => text.includes('worker ready') || child.exitCode !== null,
    120,
  );
  assert.equal(child.exitCode, null, log);
}

/** Starts the bot with the AWS identity of the person "bot". */
async function startSignedInBot(): Promise<void> {
  const { accessKeyId, secretAccessKey, sessionToken } = await signIn(cloud, 'bot');
  const Statement = [{ Effect: 'Allow', Action: '*', Resource: '*' }];
  const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement });
  await cloud.clients.iam.send(
    new PutRolePolicyCommand({ RoleName: 'platform', PolicyName: 'all', PolicyDocument }),
  );
  writeContext('bot', {});
  writeFileSync(join(folder, 'slack.yaml'), JSON.stringify(botPolicy));
  const { child, output } = await startBot(slack, {
    ...home,
    ZONEWRIGHT_CONTEXT: 'bot',
    ZONEWRIGHT_SLACK_POLICY: join(folder, 'slack.yaml'),
    SLACK_BOT_TOKEN: slack.token,
    SLACK_SIGNING_SECRET: slack.signingSecret,
    AWS_ACCESS_KEY_ID: accessKeyId,
    AWS_SECRET_ACCESS_KEY: secretAccessKey,
    AWS_SESSION_TOKEN: sessionToken,
  });
  outputs.push(output);
  assert.equal(child.exitCode, null, output());
}

before(async () => {
  [cloud, temporal, slack] = await Promise.all([startCloud(), realServer(), SlackStandIn.open()]);
  await cloud.bucket(bucket);
  await Promise.all([startWorkers(), startSignedInBot()]);
});
after(async () => {
  killBots();
  if (worker?.kill('SIGKILL')) await once(worker, 'exit');
  await Promise.all([cloud.stop(), temporal.teardown()]);
  rmSync(folder, { recursive: true, force: true });
  await slack.close();
});

/** Sends a request, and returns the next element that the bot adds to one of the stand-in's lists. */
async function nextOf<T>(list: readonly T[], request: () => Promise<unknown>): Promise<T> {
  const { length } = list;
  await request();
  return (await untilValue(
    () => list[length],
    (next) => next !== undefined,
    60,
  )) as T;
}

test("a second person's button approves an operation, and the starter's own button is refused", async (t) => {
  t.after(() => void (t.passed || outputs.forEach((output) => t.diagnostic(output()))));
  const tags = { environment: environment.domain, zone: 'zone03', operation: 'create-zone03.1', step: 'vpc' };
  const Tags = Object.entries(tags).map(([key, Value]) => ({ Key: `${TAG_PREFIX}${key}`, Value }));
  const { ec2 } = cloud.clients;
  await ec2.send(
    new CreateVpcCommand({ CidrBlock: '10.3.0.0/16', TagSpecifications: [{ ResourceType: 'vpc', Tags }] }),
  );
  const Filters = [{ Name: `tag:${TAG_PREFIX}zone`, Values: ['zone03'] }];
  const countVpcs = async () => (await ec2.send(new DescribeVpcsCommand({ Filters }))).Vpcs?.length;

  const plan = await nextOf(slack.responses, () => slack.command('zone wipe zone03', { user: ALICE }));
  assert.ok(labelsOf(plan as unknown as PostedMessage).includes('Start'), JSON.stringify(plan));
  const start = buttonOf(plan as unknown as PostedMessage, 'Start');
  const started = await nextOf(slack.ephemeral, () => slack.click(start, { user: ALICE }));
  assert.match(started.text, /^Started `wipe-zone03`/);
  const [message] = await untilValue(
    () => slack.board,
    ([one]) => one !== undefined && labelsOf(one).includes('Approve'),
    60,
  );
  assert.ok(message);
  assert.match(JSON.stringify(message.blocks), /It needs a second person/);

  const approve = async (user: string): Promise<string> => {
    await nextOf(slack.views, () => slack.click(buttonOf(message, 'Approve'), { user }));
    return (await nextOf(slack.ephemeral, () => slack.submit('checked', { user }))).text;
  };
  const refusals = [await approve(ALICE), await approve(CAROL)];
  assert.match(
    refusals[0] ?? '',
    /^:no_entry: .* started this operation, and WipeZone in zone03 needs a second person/,
  );
  assert.match(refusals[1] ?? '', /^:no_entry: .*does not let .*U0CAROL.* approve WipeZone in zone03/);
  // Alice could take the bot's session name, and vouch for Bob, or for Dave, who has another role.
  for (const user of [BOB, DAVE])
    assert.match(await approve(user), /does not count as a second person .* can choose their session name/);
  assert.equal(await countVpcs(), 1);

  await trustSessionName(cloud);
  assert.equal(await approve(BOB), 'decided: approve');
  await temporal.client.workflow.getHandle('wipe-zone03').result();
  assert.equal(await countVpcs(), 0);
  assert.partialDeepStrictEqual(await findOperationRecord(cloud.clients, bucket, 'wipe-zone03'), {
    input: { actor: `slack:${ALICE}` },
    verified: true,
    approvedBy: { actor: `slack:${BOB}`, verified: true },
  });
});
