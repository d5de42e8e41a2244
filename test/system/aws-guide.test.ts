/**
 * Follows docs/start/aws.md in an empty sandbox account, which enforces IAM: every `$` line of the page runs in a shell, in
 * order. Only addresses and names differ, and `--yes` stands in for the terminal's question. A team then uses the result.
 */
import assert from 'node:assert/strict';
import { Resolver } from 'node:dns/promises';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { CloudFormation } from '@aws-sdk/client-cloudformation';
import { S3 } from '@aws-sdk/client-s3';
import { parse } from 'yaml';
import { startHttpLoadGenerator } from '../../sandbox/load/load.ts';
import { until } from '../waiting.ts';
import {
  BUCKET,
  cleanUps,
  computerOf,
  connection,
  DOMAIN,
  ec2,
  s3,
  sandboxCall,
  setInYaml,
  state,
  terminate,
} from './empty-account.ts';
import { readGuide } from './guide.ts';
import { startAcmeFor } from './sandbox-https.ts';
import { createColleague, createPipeline, pipelineApprovals, workflowCommands } from './team.ts';

const HOST = `hello.zone01.${DOMAIN}`;
const APPLY = 'zonewright service apply services.yml --zone zone01 --yes';
const UP = 'zonewright control-plane up --yes';
const COPY = { Bucket: BUCKET, Key: 'control-plane/machine/temporal.db.sealed' };

const alice = computerOf('alice');
let https, load, bob, viewer, pipeline, firstCopy;
const answer = () => https.curl(`https://${HOST}/`);

async function follow(command) {
  if (command.startsWith('curl ')) return https.curl(command.split(' ')[1]);
  if (command.startsWith('zonewright init ')) {
    await alice.run(command);
    alice.useSandbox();
    https = await startAcmeFor(join(alice.folder, 'zone.yaml'), state);
    return cleanUps.push(() => https.stop());
  }
  if (command !== 'zonewright control-plane up') return alice.run(`${command} --yes`);
  alice.writeServerFiles();
  assert.match(await alice.run(`${UP} --files files`), /Add NS records/);
  const { Body, Metadata } = await s3.getObject(COPY);
  firstCopy = { Body: await Body.transformToByteArray(), Metadata };
  return sandboxCall('domains', { domain: DOMAIN });
}

function writeServices({ folder }, greeting, name = 'hello') {
  const text = readFileSync(join(alice.folder, 'services.yml'), 'utf8');
  writeFileSync(
    join(folder, 'services.yml'),
    text.replace('Hello from', `${greeting} from`).replaceAll('hello', name),
  );
}

async function startLoad() {
  const resolver = new Resolver();
  resolver.setServers([state.addresses.resolver]);
  const [address] = await resolver.resolve4(HOST);
  const lookup = (_name, { all }, done) =>
    all ? done(null, [{ address, family: 4 }]) : done(null, address, 4);
  load = startHttpLoadGenerator({
    url: `https://${HOST}/`,
    ca: readFileSync(https.caFile, 'utf8'),
    lookup,
    rate: 10,
    keepAlive: true,
  });
  cleanUps.push(() => load.stop());
}

test('four commands lead from an empty account to an answer over HTTPS', async (t) => {
  const commands = readGuide('start/aws.md', { 'eu-central-1': state.region, 'prod.example.com': DOMAIN });
  assert.equal(commands.filter(({ command }) => command.startsWith('zonewright ')).length, 4);
  let printed;
  for (const { command } of commands) {
    const began = performance.now();
    printed = await follow(command);
    t.diagnostic(`${Math.round((performance.now() - began) / 1_000)} s: ${command}`);
  }
  assert.match(printed, /^Hello from /);
  await startLoad();
});

test('doctor finds no problem, and the control plane cannot be deleted under a zone', async () => {
  await alice.run('zonewright doctor');
  await alice.run('zonewright aws self-test --plan');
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
    approvals: pipelineApprovals(Object.keys(people)),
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

test('"down" leaves only what it names', async () => {
  await alice.run('zonewright zone destroy zone01 --yes');
  const named = (await alice.json('zonewright control-plane down --yes')).remains.flatMap(({ ids }) => ids);
  assert.ok(named.includes('zonewright'));
  const { StackResources } = await new CloudFormation(connection).describeStackResources({
    StackName: 'zonewright',
  });
  const inStack = StackResources.filter(({ ResourceType }) => ResourceType.startsWith('AWS::IAM::')).map(
    ({ PhysicalResourceId }) => PhysicalResourceId,
  );
  // The test has made the team's roles, and the bucket that stands in for GitHub.
  const isTeams = ({ id }) => /^(bob$|vera$|hello-pipeline$|zonewright-issuer-)/.test(id);
  // AWS creates this key with an account's first encrypted volume. It is free, and cannot be deleted.
  named.push('alias/aws/ebs');
  const left = (await sandboxCall('inventory')).filter((item) => !isTeams(item));
  const unnamed = left.filter(
    ({ kind, id, parent }) => ![...named, ...inStack].includes(kind === 's3-prefix' ? parent : id),
  );
  assert.deepEqual(unnamed, []);
});
