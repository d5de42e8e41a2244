/** An instance in the sandbox tries a real zone proxy, and a port on which nothing listens, before a zone is built. */
import assert from 'node:assert/strict';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { parse } from 'yaml';
import { findBorderConnectionIssues } from '../../clients/doctor/zone-proxy.ts';
import { withAws } from '../../connections/aws.ts';
import { loadContext } from '../../connections/contexts.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { temporalTlsIssues } from '../../planning/account/temporal-identity.ts';
import { findSourceImage } from '../../planning/images/source-image.ts';
import { planOperation } from '../../planning/plan-operation.ts';
import { SECOND_PROXY_PORT, startSecondZoneProxy } from '../zone/second-zone-proxy.ts';
import { inventory, OUTLIVES_ZONE, root, until, USER_ENV } from './cli.ts';

const folder = USER_ENV.ZONEWRIGHT_HOME;
const proxy = await startSecondZoneProxy(folder);
Object.assign(process.env, proxy.env);
const context = loadContext();
const client = await connectTemporal(context);
after(async () => {
  await client.connection.close();
  await proxy.stop();
  rmSync(folder, { recursive: true });
});

await until('the proxy to listen', 60, async () => (await temporalTlsIssues(context)).length === 0);

const OPEN = context.zoneProxy.address;
const CLOSED = OPEN.replace(`:${SECOND_PROXY_PORT}`, ':17234');

// No machine of a zone boots here, so the source image and a stand-in for the image's programs are enough.
const source = await withAws(context, (aws) => findSourceImage(aws, context.sourceImage, 'x86_64'));
const program = join(folder, 'program');
writeFileSync(program, '#!/bin/sh\n');

function plan(address: string, image: object) {
  const example = parse(readFileSync(join(root, 'examples/zone.yaml'), 'utf8'));
  const sources = {
    context: { ...context, zoneProxy: { ...context.zoneProxy, address } },
    temporal: async () => client,
    tool: async () => program,
    progress: () => undefined,
  };
  const spec = { ...example, zone: 9, image, dns: { delegation: 'manual' } };
  return planOperation(sources, 'CreateZone', { spec });
}

const start = ({ type, id, input, hash }) =>
  client.workflow.start(type, {
    workflowId: id,
    taskQueue: TASK_QUEUES.workflows,
    args: [{ ...input, actor: 'alice', approvedPlan: hash }],
  });

const stepsOf = async (handle) => (await handle.query('progress')).steps;
const resources = async () => (await inventory()).filter((one) => !OUTLIVES_ZONE.test(one));

test('doctor tries the advertised address, whether the proxy runs on this computer or on another', async () => {
  const { caFile } = context.zoneProxy;
  const remote = { ...context, temporal: { ...context.temporal, awsIdentity: true }, zoneProxy: { caFile } };
  for (const given of [context, remote]) {
    const issuesAt = (address: string) =>
      withAws(context, (aws) =>
        findBorderConnectionIssues(
          { ...given, zoneProxy: { ...given.zoneProxy, address, checkReachability: true } },
          aws,
          assert.fail,
        ),
      );
    assert.deepEqual(await issuesAt(OPEN), []);
    const [issue] = await issuesAt(CLOSED);
    assert.match(issue.expected, /ECONNREFUSED.*allow inbound TCP port 17234/);
  }
});

test('an unreachable proxy ends a bake and a creation before they build anything', async () => {
  const before = await resources();
  const { needs } = await plan(CLOSED, { recipe: 'builtin:zone' });
  const creation = await plan(CLOSED, { id: source.id });
  for (const handle of [await start(needs.bake), await start(creation)]) {
    const { cause } = await handle.result().then(assert.fail, (error) => error);
    assert.ok(cause.message.includes(`${CLOSED} from an instance in AWS: Connection refused`), cause.message);
    assert.match(cause.message, /allow inbound TCP port 17234 from 0\.0\.0\.0\/0/);
    for (const { step } of await stepsOf(handle)) assert.match(step, /^(probe|checks)\//);
  }
  assert.deepEqual(await resources(), before);
  assert.equal((await plan(CLOSED, { id: source.id })).input.probeZoneProxy, true);
});

test('after the probe has connected, it is deleted, the creation goes on, and the next plan needs none', async () => {
  const before = await resources();
  const creation = await plan(OPEN, { id: source.id });
  assert.match(creation.plan, /a temporary instance first connects to the zone proxy/);
  const handle = await start(creation);
  const hasBegun = async () => (await stepsOf(handle)).some(({ step }) => step === 'network/vpc');
  await Promise.race([handle.result(), until("the zone's first step", 180, hasBegun)]);
  const steps = await stepsOf(handle);
  await handle.cancel();
  await assert.rejects(handle.result(), ({ cause }) => cause.type === 'Aborted');
  const stateOf = (name: string) => steps.find(({ step }) => step === name)?.state;
  assert.deepEqual(['checks/zone-proxy', 'probe/network/vpc'].map(stateOf), ['done', 'undone']);
  assert.deepEqual(await resources(), before);
  const next = await plan(OPEN, { id: source.id });
  assert.deepEqual([next.input.probeZoneProxy, next.hash], [undefined, creation.hash]);
});
