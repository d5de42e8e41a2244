/**
 * Follows docs/start/aws.md in an account that is like AWS: every `$` line of the page runs in a shell, in order, on the
 * files that `init` wrote. `--yes` stands in for the terminal's question. A team then uses the result.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { CloudFormation } from '@aws-sdk/client-cloudformation';
import { S3 } from '@aws-sdk/client-s3';
import { parse, parseDocument } from 'yaml';
import { until } from '../waiting.ts';
import { readGuide } from './guide.ts';
import { createColleague, createPipeline, pipelineApprovals, workflowCommands } from './team.ts';
import { BUCKET, DOMAIN, setInYaml } from './account.ts';
import {
  ADMINISTRATOR_ROLE,
  alice,
  computerOf,
  connection,
  downloads,
  ec2,
  office,
  removeImages,
  s3,
  sandboxCall,
  slack,
  state,
  terminate,
} from './like-aws/account.ts';
import { startLoad } from './like-aws/load.ts';
import { watchMemory } from './like-aws/memory.ts';
import { OFFICE_ADDRESS } from './like-aws/office.ts';
import { IAM_LOG_FILE, OWN_KERNEL_FILE } from './like-aws/settings.ts';
import { assertEvaluatorsAgree } from '../sandbox/second-evaluator.ts';
import { RealBot, sectionsText } from '../clients/slack/real-bot.ts';
import { CHANNEL } from '../clients/slack/stand-in.ts';
import { TemporalUiPage } from '../clients/cli/temporal-ui-page.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { SNS } from '@aws-sdk/client-sns';
import { CloudWatch } from '@aws-sdk/client-cloudwatch';

// The disks of the last tests need this package's programs before QEMU starts.
await obtainToolByName('qemu');

const HOST = `hello.zone01.${DOMAIN}`;
const APPLY = 'zonewright service apply services.yml --zone zone01 --yes';
const UP = 'zonewright control-plane up --yes';
const COPY = { Bucket: BUCKET, Key: 'control-plane/machine/temporal.db.sealed' };

const ROLL = 'roll-zone01-hello';
const ON_CALL = 'U0ALICE';
const bot = new RealBot(slack);
let load, bob, viewer, pipeline, firstCopy, memory;

const answer = () =>
  until('an answer over HTTPS', 120, () => alice.run(`curl -fsS --max-time 10 https://${HOST}/`), 2_000);
const status = () => alice.json('zonewright control-plane status');
const [INIT, ...COMMANDS] = readGuide('start/aws.md', {
  'eu-central-1': state.region,
  'prod.example.com': DOMAIN,
}).map(({ command }) => command);

/** Cuts four parts of the next upload, which is more than the SDK retries, and stalls another. */
const disturbUpload = () =>
  sandboxCall('faults', [
    {
      match: { service: 's3', action: 'UploadPart', times: 4, params: { partNumber: '5' } },
      effect: { kind: 'timeout-before', holdMs: 0 },
    },
    {
      match: { service: 's3', action: 'UploadPart', times: 1, params: { partNumber: '2' } },
      effect: { kind: 'timeout-before', holdMs: 3_600_000 },
    },
  ]);

/** Returns all that the command has printed. */
async function timed(t, command) {
  const began = performance.now();
  const { code, stdout, stderr } = await alice.start(`${command} --yes`).ended;
  assert.equal(code, 0, stderr + stdout);
  t.diagnostic(`${Math.round((performance.now() - began) / 1_000)} s: ${command}`);
  return stderr + stdout;
}

async function rollFromSlack(options) {
  const plan = await bot.send(`service roll zone01 hello ${options}`, ON_CALL);
  assert.match(sectionsText(await bot.click(plan, 'Start', ON_CALL)), /^Started/);
}

const kernelOf = (machine) => alice.run(`zonewright zone ssh zone01 ${machine} -- uname -r`);

function writeServices({ folder }, greeting, name = 'hello') {
  const text = readFileSync(join(alice.folder, 'services.yml'), 'utf8');
  writeFileSync(
    join(folder, 'services.yml'),
    text.replace('Hello from', `${greeting} from`).replaceAll('hello', name),
  );
}

test('one check names all that a new account lacks, and nothing is created', async () => {
  await removeImages();
  await alice.run(INIT);
  await sandboxCall('plan', { type: 'FREE' });
  await sandboxCall('quotas', { addresses: 3 });
  const before = await sandboxCall('inventory');
  const refusal = await alice.run(UP, 3);
  assert.match(refusal, /free plan/);
  assert.deepEqual(await sandboxCall('inventory'), before);
  // The rest of the day has exactly what was asked for.
  const requested = (what) => Number(new RegExp(`quota of ${what}.*: request (\\d+)`).exec(refusal)?.[1]);
  const quotas = { vCpus: requested('vCPUs'), addresses: requested('Elastic') };
  assert.deepEqual(quotas, { vCpus: 16, addresses: 4 }, refusal);
  await sandboxCall('plan', { type: 'PAID' });
  await sandboxCall('quotas', quotas);
});

test('"up" works with a role profile, over a network that cuts and stalls its upload', async (t) => {
  await disturbUpload();
  const printed = await timed(t, COMMANDS[0]);
  await sandboxCall('email/confirm', 'ops@example.com');
  memory = watchMemory((await status()).instanceId);
  const { Body, Metadata } = await s3.getObject(COPY);
  firstCopy = { Body: await Body.transformToByteArray(), Metadata };
  assert.match(
    printed,
    new RegExp(`everyone who can assume \\S+role/${ADMINISTRATOR_ROLE} gets cluster-admin`),
  );
  assert.match(printed, /uploading the recipe \[#{20}\][^]*Add NS records/);
  assert.deepEqual(
    (await sandboxCall('faults')).map(({ struck }) => struck),
    [4, 1],
  );
});

test('a zone is created as soon as the domain is delegated, and its service answers over HTTPS', async (t) => {
  const [, create, apply, curl, ...more] = COMMANDS;
  assert.deepEqual(more, []);
  assert.match(await alice.run(`${create} --yes`, 2), /expected NS records/);
  await sandboxCall('domains', { domain: DOMAIN });
  assert.ok((await timed(t, create)).includes(`--ssh-from ${OFFICE_ADDRESS}/32`));
  await timed(t, apply);
  await answer();
  assert.match(await alice.run(curl), /^Hello from /);
  for (const file of [/^haproxy_.*deb$/, /^containerd-.*gz$/, /^runc\./, /^cni-plugins-/])
    assert.ok(
      downloads.served.some((name) => file.test(name)),
      `the bake has downloaded ${file}`,
    );
});

test('kubectl and logs work after the one command that their refusal prints', async (t) => {
  load = await startLoad(HOST);
  const kubectl = 'zonewright zone tunnel zone01 -- kubectl get pods';
  const [command] = /zonewright zone update .*/.exec(await alice.run(kubectl, 3));
  assert.match(await timed(t, command), /joined: none; removed: none/);
  assert.match(await alice.run(kubectl), /hello.*Running/);
  assert.match(await alice.run('zonewright service logs zone01 hello'), /listening on port 8080/);
});

/** Runs a command in a terminal, and types each answer when its prompt appears. */
async function inTerminal(command, answers) {
  const running = alice.start(`script -qec '${command}' /dev/null`, 'pipe');
  for (const [prompt, typed] of answers) {
    await running.prints(prompt);
    running.stdin.write(`${typed}\r`);
  }
  return running.ended;
}

test('at a terminal, the offered address and the Slack tokens can be typed', async () => {
  const file = join(alice.folder, 'copy.yaml');
  const closed = parseDocument(readFileSync(join(alice.folder, 'zone.yaml'), 'utf8'));
  assert.ok(closed.deleteIn(['border', 'sshFrom']));
  writeFileSync(file, closed.toString());
  await inTerminal('zonewright zone create copy.yaml', [[/Admit your address/, 'y']]);
  assert.deepEqual(parse(readFileSync(file, 'utf8')).border.sshFrom, [`${OFFICE_ADDRESS}/32`]);
  const { code, stdout } = await inTerminal(
    `zonewright control-plane slack --channel ${CHANNEL} --users ${ON_CALL} --plan`,
    [
      [/xoxb-…/, slack.token],
      [/xapp-…/, slack.appToken],
    ],
  );
  assert.equal(code, 0, stdout);
  assert.doesNotMatch(stdout, /stand-in-token/);
});

test('an internal load balancer cannot open its node port to the internet', async () => {
  const metadata = {
    name: 'inner',
    annotations: { 'service.beta.kubernetes.io/aws-load-balancer-internal': 'true' },
  };
  const spec = { type: 'LoadBalancer', ports: [{ port: 80 }] };
  writeFileSync(
    join(alice.folder, 'inner.json'),
    JSON.stringify({ apiVersion: 'v1', kind: 'Service', metadata, spec }),
  );
  assert.match(
    await alice.run('zonewright zone tunnel zone01 -- kubectl create -f inner.json', 1),
    /needs private spec.loadBalancerSourceRanges/,
  );
});

test('one command starts the Slack bot', async (t) => {
  slack.isInChannel = false;
  const withTokens = (token) =>
    `env SLACK_BOT_TOKEN=${token} SLACK_APP_TOKEN=${slack.appToken} zonewright control-plane slack --channel ${CHANNEL} --users ${ON_CALL}`;
  assert.match(await alice.run(`${withTokens('xoxb-revoked')} --yes`, 2), /SLACK_BOT_TOKEN[^]*invalid_auth/);
  const printed = await timed(t, withTokens(slack.token));
  assert.doesNotMatch(printed, /warning/);
  assert.doesNotMatch(printed + (await alice.run('zonewright control-plane logs')), /xoxb-|xapp-/);
});

test('the engineer on call looks and rolls from Slack', async () => {
  for (const command of [
    'zone list',
    'node list zone01',
    'service list',
    'service show zone01 hello',
    'service history zone01 hello',
    'etcd backups zone01',
  ]) {
    // Times and ages can differ.
    const words = (text) => text.match(/[a-z]{3,}/gi);
    const printed = await alice.run(`zonewright ${command}`);
    const reply = sectionsText(await bot.send(`\`zonewright ${command}\``));
    assert.deepEqual(
      words(printed).filter((word) => !reply.includes(word)),
      [],
      reply,
    );
  }
  assert.match(sectionsText(await bot.send('zone health zone01')), /etcd +healthy/);
  for (const command of ['zone show zone01', 'service routes', 'schedule list'])
    assert.doesNotMatch(sectionsText(await bot.send(command)), /no_entry|denied/i);
  assert.match(sectionsText(await bot.send('zone health zone01', 'U0STRANGER')), /You may not use/);
  await rollFromSlack('--image zonewright.dev/hello:2');
  await alice.run(`zonewright op show ${ROLL} --follow`);
  assert.match(await alice.run('zonewright zone tunnel zone01 -- kubectl get pods -o yaml'), /hello:2/);
});

test('a stuck release is found and rolled back in the Temporal UI', async (t) => {
  await rollFromSlack('--image registry.zonewright.test/hello:3 --on-failure ask');
  const server = alice.start('zonewright temporal ui');
  t.after(() => server.kill());
  await server.prints(/http:/);
  const [link] = /http\S+/.exec((await alice.start('zonewright op list --state blocked').ended).stderr);
  const ui = await TemporalUiPage.open(t, office.wrap('browser', await obtainToolByName('chromium')));
  assert.equal((await ui.openFromList(link, ROLL)).length, 1);
  assert.match(await ui.readCurrentDetails(/^\s*blocked/), /hello:3. cannot be pulled/);
  await ui.sendSignal('roll-back');
  assert.match(
    (await alice.start(`zonewright op show ${ROLL} --follow --json`).ended).stdout,
    /everything was undone/,
  );
});

test('a whole self-test passes beside the zone', async (t) => {
  await timed(t, 'zonewright aws self-test');
});

test('doctor finds no problem, and the control plane cannot be deleted under a zone', async () => {
  await alice.run('zonewright doctor');
  assert.match(await alice.run('zonewright control-plane down --yes', 3), /zone destroy zone01/);
});

test('a colleague is refused until the control plane lists them, and then rolls', async () => {
  const colleague = await createColleague(state, await alice.run('zonewright aws policy --for user'));
  pipeline = await createPipeline(state, {
    policy: await alice.run('zonewright aws policy --for pipeline'),
    trust: await alice.run('zonewright aws policy --for pipeline --github acme/hello'),
  });
  viewer = await createColleague(state, await alice.run('zonewright aws policy --for viewer'), 'vera');
  bob = computerOf('bob', colleague.env);
  await bob.run(`zonewright context login --bucket ${BUCKET}`);
  const refused = await bob.start('zonewright op list').ended;

  const people = { ...parse(readFileSync(alice.contextFile, 'utf8')).people, ...colleague.people };
  setInYaml(alice.contextFile, {
    people: { ...people, ...pipeline.people, vera: { ...viewer.people.vera, may: 'view' } },
    approvals: { ...pipelineApprovals(Object.keys(people)), slack: { users: { [ON_CALL]: 'bob' } } },
  });
  await alice.run('zonewright control-plane update --yes');
  writeServices(bob, 'Hi');
  await bob.run(APPLY);
  assert.match(await answer(), /^Hi from /);
  assert.equal(refused.code, 3);
  assert.match(refused.stderr, /not listed under "people"/);
  await bob.run('zonewright control-plane context', 3);
});

test('a viewer reads, and can write neither through the control plane nor to the bucket', async () => {
  const vera = computerOf('vera', viewer.env);
  await vera.run(`zonewright context login --bucket ${BUCKET}`);
  assert.match(await vera.run('zonewright service show zone01 hello'), /hello/);
  await vera.run('zonewright etcd backup zone01 --yes', 3);
  const {
    AWS_ACCESS_KEY_ID: accessKeyId,
    AWS_SECRET_ACCESS_KEY: secretAccessKey,
    AWS_SESSION_TOKEN: sessionToken,
  } = viewer.env;
  const own = new S3({
    ...connection,
    forcePathStyle: true,
    credentials: { accessKeyId, secretAccessKey, sessionToken },
  });
  await assert.rejects(
    own.putObject({ Bucket: BUCKET, Key: 'zones/zone01/backups/retention.json', Body: '{}' }),
    { name: 'AccessDenied' },
  );
});

test('a pipeline shows the difference on a pull request, rolls on a merge, and can do nothing else', async () => {
  const job = async (event) => {
    const runner = computerOf(event, await pipeline.env(event));
    writeServices(runner, 'Howdy');
    let printed;
    for (const command of workflowCommands(event, BUCKET)) printed = await runner.run(command);
    return { runner, printed };
  };
  assert.match((await job('pull_request')).printed, /Hi from.*→.*Howdy from/);
  assert.match(await answer(), /^Hi from /);
  const { runner } = await job('push');
  assert.match(await answer(), /^Howdy from /);
  writeServices(runner, 'Howdy', 'other');
  await runner.run(APPLY, 3);
  await runner.run('zonewright zone destroy zone01 --yes', 3);
});

test('under the approval policy, a Slack user acts as the person to whom they are tied', async () => {
  await rollFromSlack('--image zonewright.dev/hello:1 --soak 1s');
  await alice.run(`zonewright op show ${ROLL} --follow`);
  const { explanation } = await alice.json(`zonewright op explain ${ROLL}`);
  assert.deepEqual([explanation.actor, explanation.verified], [`slack:${ON_CALL}`, true]);
});

test('the control plane has left a quarter of its memory free', (t) => {
  memory.stop();
  t.diagnostic(`${memory.peakMiB} MiB at most`);
  assert.ok(memory.peakMiB > 500 && memory.peakMiB <= 0.75 * 2048, `${memory.peakMiB} MiB`);
});

// The tokens stay revoked during the recoveries that follow.
test('revoked Slack tokens are only a warning', async () => {
  for (const method of ['auth.test', 'apps.connections.open']) slack.errors.set(method, 'token_revoked');
  slack.socket.drop();
  await until(
    'a warning',
    120,
    async () => /Slack bot is not connected/.test((await status()).warnings),
    3_000,
  );
});

test('a roll ends by itself after the instance was terminated under it and brought back', async (t) => {
  const { instanceId } = await alice.json('zonewright control-plane status');
  writeServices(bob, 'Ahoy');
  setInYaml(join(bob.folder, 'services.yml'), { 'hello.strategy.soak_seconds': 60 });
  const roll = bob.start(APPLY);
  await until('the new version to answer', 120, async () =>
    Object.keys(load.report().answers).some((one) => one.startsWith('Ahoy')),
  );
  await terminate(instanceId);
  assert.equal(await Promise.race([roll.ended, Promise.resolve('running')]), 'running');
  const began = performance.now();
  assert.notEqual((await alice.json(UP)).instanceId, instanceId);
  t.diagnostic(`back after ${Math.round((performance.now() - began) / 1_000)} s`);
  const { code, stderr } = await roll.ended;
  assert.equal(code, 0, stderr);
  assert.match(await answer(), /^Ahoy from /);
});

test('after the loss of the volume, a zone that is newer than the last copy reconnects and has its schedule', async (t) => {
  await terminate((await alice.json('zonewright control-plane status')).instanceId);
  const volume = (await sandboxCall('inventory')).find(
    ({ kind, tags }) => kind === 'volume' && 'zonewright:control-plane' in tags,
  );
  await ec2.deleteVolume({ VolumeId: volume.id });
  // As if the machine had had no time for another copy.
  await s3.putObject({ ...COPY, ...firstCopy });
  const began = performance.now();
  assert.deepEqual((await alice.json(UP)).next, []);
  t.diagnostic(`back after ${Math.round((performance.now() - began) / 1_000)} s`);
  assert.match(await bob.run('zonewright schedule list'), /zone01/);
  writeServices(bob, 'Welcome');
  await bob.run(APPLY);
  assert.match(await answer(), /^Welcome from /);
});

test('no request has failed', async (t) => {
  const { sent, errors } = await load.stop();
  t.diagnostic(`${sent} requests`);
  assert.ok(sent > 1_000);
  assert.deepEqual(errors, {});
});

test('a border boots on its own kernel, and serves HTTPS', async (t) => {
  writeFileSync(OWN_KERNEL_FILE, 'border');
  await timed(t, 'zonewright node replace zone01 border-0');
  assert.match(await kernelOf('border'), /cloud-amd64/);
  assert.match(await answer(), / from /);
  await timed(t, 'zonewright node replace zone01 border-0');
});

test('a director boots on its own kernel, and serves kubectl', async (t) => {
  writeFileSync(OWN_KERNEL_FILE, 'director');
  await timed(t, 'zonewright node replace zone01 director-0');
  const [director] = /director-\d+/.exec(await alice.run('zonewright node list zone01'));
  assert.match(await kernelOf(director), /cloud-amd64/);
  assert.match(await alice.run('zonewright zone tunnel zone01 -- kubectl get pods'), /hello.*Running/);
});

test('the control plane boots on its own kernel from a slow disk, and "logs" shows its console until it reports', async (t) => {
  await alice.run('zonewright zone destroy zone01 --yes');
  await alice.run('zonewright control-plane slack --off --yes');
  await terminate((await status()).instanceId);
  writeFileSync(OWN_KERNEL_FILE, 'control-plane');
  const began = performance.now();
  const up = alice.start(UP);
  await up.prints(/has not reported yet/);
  await until(
    'the console',
    120,
    async () => /\[console of i-\w+\] \[ *\d+\.\d+\] /.test(await alice.run('zonewright control-plane logs')),
    10_000,
  );
  const { code, stderr } = await up.ended;
  t.diagnostic(`up after ${Math.round((performance.now() - began) / 1_000)} s`);
  assert.equal(code, 0, stderr);
});

test('"down" leaves only what it names', async () => {
  const named = (await alice.json('zonewright control-plane down --yes')).remains.flatMap(({ ids }) => ids);
  assert.ok(named.includes('zonewright'));
  assert.deepEqual((await new CloudWatch(connection).describeAlarms()).MetricAlarms, []);
  assert.deepEqual((await new SNS(connection).listTopics()).Topics, []);
  const { StackResources } = await new CloudFormation(connection).describeStackResources({
    StackName: 'zonewright',
  });
  const inStack = StackResources.filter(({ ResourceType }) => ResourceType.startsWith('AWS::IAM::')).map(
    ({ PhysicalResourceId }) => PhysicalResourceId,
  );
  // The test has made the team's roles, and the bucket that stands in for GitHub.
  const isTeams = ({ id }) =>
    id === ADMINISTRATOR_ROLE || /^(bob$|vera$|hello-pipeline$|zonewright-issuer-)/.test(id);
  // AWS creates this key with an account's first encrypted volume. It is free, and cannot be deleted.
  named.push('alias/aws/ebs');
  const left = (await sandboxCall('inventory')).filter((item) => !isTeams(item));
  const unnamed = left.filter(
    ({ kind, id, parent }) => ![...named, ...inStack].includes(kind === 's3-prefix' ? parent : id),
  );
  assert.deepEqual(unnamed, []);
});

test('a second IAM evaluator agrees with every authorization of the day', async (t) => {
  const { judged, untyped } = await assertEvaluatorsAgree(IAM_LOG_FILE, 500);
  t.diagnostic(`${judged} distinct decisions; judged by the policies' text alone: ${untyped.join(', ')}`);
});
