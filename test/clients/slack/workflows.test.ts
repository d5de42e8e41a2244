/**
 * Starts real workflows through the commands of `zonewright slack serve`, and reads what Temporal received. No worker runs
 * their activities here; test/zone/slack.test.ts does that.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import {
  CreateTagsCommand,
  DescribeImagesCommand,
  RegisterImageCommand,
  waitUntilImageAvailable,
} from '@aws-sdk/client-ec2';
import { defaultPayloadConverter } from '@temporalio/common';
import { parse } from '../../../domain/input/parse.ts';
import { operations, type OperationType } from '../../../domain/operations.ts';
import { VERIFIED_TAG } from '../../../domain/resources/image-verification.ts';
import { runWithEnv } from '../cli/in-process.ts';
import { SlackEnvironment } from './environment.ts';
import { RealBot, sectionsText, type Reply } from './real-bot.ts';
import { labelsOf } from './stand-in.ts';

const ADMINISTRATOR = 'U0ADMIN';
const CREATOR = 'U0CREATOR';

let environment: SlackEnvironment;
let bot: RealBot;
before(async () => {
  environment = await SlackEnvironment.open();
  const source = { image: environment.cloud.front.sourceImageId };
  for (const name of ['tiny', 'unbaked'])
    environment.write(`${name}/recipe.yaml`, { name, instanceType: 't3.small', source });
  environment.writeZoneFile('zones/zone04.yaml', { zone: 4 });
  environment.writeZoneFile('zone06.yaml', { zone: 6, image: { recipe: 'unbaked' } });
  const rules = [
    { users: ['U0ALICE'], start: ['*'] },
    { users: [CREATOR], start: ['CreateZone'] },
    { users: [ADMINISTRATOR], start: ['*'], allowDestructive: true },
  ];
  await environment.startWorkers('workflows');
  bot = await RealBot.open({ files: environment.files, rules }, environment.env);
});
after(async () => {
  try {
    await bot?.close();
  } finally {
    await environment?.close();
  }
});

/** The workflow ids in a reply that says "Started". */
function startedIds(reply: Reply): string[] {
  const [line = ''] = sectionsText(reply).split('\n');
  assert.match(line, /^Started/);
  return [...line.matchAll(/`([^`]+)`/g)].map(([, id = '']) => id);
}

/** Returns the input with which a workflow was started, after checking its type and its schema. */
async function inputOf(id: string, type: OperationType): Promise<Record<string, unknown>> {
  const { events } = await environment.temporal.client.workflow.getHandle(id).fetchHistory();
  const started = events?.[0]?.workflowExecutionStartedEventAttributes;
  assert.equal(started?.workflowType?.name, type);
  const input = defaultPayloadConverter.fromPayload<Record<string, unknown>>(
    started?.input?.payloads?.[0] ?? {},
  );
  parse(operations[type].input, input, id);
  return input;
}

const MAIN_WORKFLOWS: readonly (readonly [OperationType, command: string, expected: object])[] = [
  ['BakeAmi', 'image bake tiny --availability-zone us-east-1c', { availabilityZone: 'us-east-1c' }],
  ['CreateZone', 'zone create zones/zone04.yaml --on-failure keep', { zone: 'zone04', onFailure: 'keep' }],
  ['RollingServiceUpdate', 'service roll zone03 web --image example.com/web:2 --batch 1', { service: 'web' }],
  ['EtcdBackupRestore', 'etcd backup zone03 --if-free', { zone: 'zone03', whenHeld: 'refuse' }],
  ['NodeJoin', 'node join zone03 --machine worker-7', { machine: 'worker-7', role: 'worker' }],
  [
    'NodeRemove',
    'node remove zone03 worker-1 --force --drain-deadline 5m',
    { force: true, drainDeadlineMs: 300_000 },
  ],
];

for (const [type, command, expected] of MAIN_WORKFLOWS) {
  test(`"${command}" shows the CLI's plan and starts ${type}`, async () => {
    const args = command
      .split(' ')
      .map((word) => (/^(tiny|zones\/)/.test(word) ? join(environment.files, word) : word));
    const [plan, cli] = await Promise.all([
      bot.send(`${command} --reason "from Slack"`),
      runWithEnv(environment.env, ...args, '--plan'),
    ]);
    assert.equal(cli.code, 0, cli.stderr);
    const shown = sectionsText(plan);
    for (const line of cli.stdout.split('\n'))
      assert.ok(shown.includes(line), `${line}\nis not in\n${shown}`);
    const [id = ''] = startedIds(await bot.click(plan, 'Start'));
    const input = await inputOf(id, type);
    assert.partialDeepStrictEqual(input, {
      ...expected,
      actor: 'slack:U0ALICE',
      actorName: 'alice',
      reason: 'from Slack',
    });
    if (operations[type].approval)
      assert.equal(input['approvedPlan'], (cli.document as unknown as { hash: string }).hash);
  });
}

test('one click starts all operations of a command', async () => {
  const ids = startedIds(await bot.click(await bot.send('node join zone03 --count 2'), 'Start'));
  assert.deepEqual(ids, ['join-zone03-worker-2', 'join-zone03-worker-3']);
  for (const id of ids) await inputOf(id, 'NodeJoin');
});

test('if only some operations of a command can start, the reply says which did', async () => {
  await environment.temporal.client.workflow.getHandle('join-zone03-worker-2').terminate();
  const reply = await bot.click(await bot.send('node join zone03 --count 3'), 'Start');
  assert.deepEqual(startedIds(reply), ['join-zone03-worker-2']);
  assert.match(
    sectionsText(reply),
    /other operations were not started.\n.*"join-zone03-worker-3": .*already running/,
  );
});

/** Registers the verified image that a bake would produce. */
async function finishBake(bake: string): Promise<string> {
  const { clients, front } = environment.cloud;
  const { Images } = await clients.ec2.send(new DescribeImagesCommand({ ImageIds: [front.sourceImageId] }));
  const SnapshotId = Images?.[0]?.BlockDeviceMappings?.[0]?.Ebs?.SnapshotId;
  const BlockDeviceMappings = [{ DeviceName: '/dev/xvda', Ebs: { SnapshotId } }];
  const { ImageId = '' } = await clients.ec2.send(
    new RegisterImageCommand({ Name: bake, RootDeviceName: '/dev/xvda', BlockDeviceMappings }),
  );
  const Tags = [
    { Key: 'zonewright:bake', Value: bake },
    { Key: VERIFIED_TAG, Value: bake },
  ];
  await clients.ec2.send(new CreateTagsCommand({ Resources: [ImageId], Tags }));
  await waitUntilImageAvailable(
    { client: clients.ec2, maxWaitTime: 30, minDelay: 0.2, maxDelay: 1 },
    { ImageIds: [ImageId] },
  );
  return ImageId;
}

test('a zone whose image is not baked yet is started only after the bake, with its final plan', async () => {
  const command = 'zone create zone06.yaml --ask';
  assert.match((await bot.send(command, CREATOR)).text, /You may not start BakeAmi/);
  const baking = await bot.click(await bot.send(command), 'Bake the image');
  await inputOf(startedIds(baking)[0] ?? '', 'BakeAmi');
  const early = await bot.click(baking, 'Continue');
  assert.match(sectionsText(early), /is still running/);
  await assert.rejects(environment.temporal.client.workflow.getHandle('create-zone06').describe());
  const { document } = await runWithEnv(
    environment.env,
    'image',
    'bake',
    join(environment.files, 'unbaked'),
    '--plan',
  );
  const imageId = await finishBake((document as unknown as { bake: string }).bake);
  const final = await bot.click(early, 'Continue');
  assert.deepEqual(startedIds(await bot.click(final, 'Start')), ['create-zone06']);
  const input = await inputOf('create-zone06', 'CreateZone');
  assert.partialDeepStrictEqual(input, { facts: { imageId } });
  assert.equal(input['approvedPlan'], undefined, '--ask leaves the approval to the channel');
});

test('a file that is edited between the plan and the click starts nothing', async () => {
  environment.writeZoneFile('zone07.yaml', { zone: 7 });
  const plan = await bot.send('zone create zone07.yaml');
  environment.writeZoneFile('zone07.yaml', { zone: 7, workers: [{ instanceType: 't3.medium', count: 3 }] });
  assert.match(sectionsText(await bot.click(plan, 'Start')), /^:warning: The plan has changed[^]*worker-2/);
  await assert.rejects(environment.temporal.client.workflow.getHandle('create-zone07').describe());
});

test('a wildcard alone allows no destructive command, and each permission is checked again on the click', async () => {
  for (const [command, user, refusal] of [
    [
      'zone destroy zone03',
      'U0ALICE',
      /You may not start DestroyZone.*\n.*only with "allowDestructive: true"/,
    ],
    ['etcd restore zone03 latest', 'U0ALICE', /You may not start EtcdRestore/],
    ['etcd backup zone03 --keep-daily 0', 'U0ALICE', /with an option that deletes data/],
    ['service restart zone03 web --supersede', 'U0ALICE', /You may not control RollingServiceUpdate/],
    [
      'zone create ../zone03.yaml',
      ADMINISTRATOR,
      /Cannot find file "..\/zone03.yaml"\n.*such as zone03.yaml/,
    ],
    ['node join-script zone03', ADMINISTRATOR, /Cannot run "node join-script" from Slack/],
  ] as const)
    assert.match((await bot.send(command, user)).text, refusal);
  const removal = await bot.send('service rm zone03 web', ADMINISTRATOR);
  assert.match(sectionsText(removal), /What this destroys\*\n```\nservice web\n```\n\*Plan\*/);
  assert.match((await bot.click(removal, 'Start', 'U0ALICE')).text, /You may not start ApplyServices/);
});

test("an upgrade's plan has what it destroys above the creation of the new zone", async () => {
  const plan = await bot.send('zone upgrade zone03 --file zones/zone04.yaml --lose-volumes');
  const [above = '', below = ''] = sectionsText(plan).split('*Plan*');
  assert.match(above, /zone zone03\.dev[^]*stops services: web[^]*abandoned because of --lose-volumes/);
  assert.match(below, /^\s*```\nZone zone04[^]*resources are destroyed[^]*→ zone04\S+, plan \w{12}\n```\s*$/);
  assert.deepEqual(labelsOf(plan), ['Start', 'Cancel']);
});

test('a command that only plans has no button', async () => {
  for (const command of ['zone plan zones/zone04.yaml', 'etcd backup zone03 --plan']) {
    const plan = await bot.send(command);
    assert.match(sectionsText(plan), /```/);
    assert.deepEqual(labelsOf(plan), [], command);
  }
});

test('--every creates a schedule instead of starting the operation', async () => {
  const reply = await bot.click(
    await bot.send('zone drift zone03 --every 24h', ADMINISTRATOR),
    'Schedule',
    ADMINISTRATOR,
  );
  const [, id = ''] = /^Created schedule `(.+)`: CheckDrift/.exec(reply.text) ?? assert.fail(reply.text);
  const { spec } = await environment.temporal.client.schedule.getHandle(id).describe();
  assert.equal(spec.intervals?.[0]?.every, 86_400_000);
});
