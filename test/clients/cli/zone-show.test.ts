/** Tests `zone show` and `node list` for a healthy zone, and for one whose components do not respond. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import type { Documents } from '../../../clients/terminal/documents.ts';
import { waitForExplanation } from '../../workflows/toy-runtime.ts';
import { runWithEnv } from './in-process.ts';
import { RunningZone } from './running-zone.ts';
import { ToyOperations } from './toy-operations.ts';
import { manifestKey } from '../../../domain/zone/state/zone-manifest.ts';

let toys: ToyOperations;
let zone: RunningZone;
let env: Record<string, string>;
before(async () => {
  toys = await ToyOperations.open();
  zone = await RunningZone.open(toys.address);
  env = { ...toys.env, ...zone.writeContext(toys) };
});
after(async () => {
  await zone.close();
  await toys.close();
});

async function run(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await runWithEnv(env, ...args);
  assert.equal(code, 0, stderr);
  return stdout;
}
const show = async (): Promise<Documents['zone/1']> =>
  JSON.parse(await run('zone', 'show', 'zone03', '--json')) as Documents['zone/1'];

test('zone show prints the health, addresses, machines, services and backups of a running zone', async () => {
  const text = await run('zone', 'show', 'zone03');
  for (const line of [
    /^zone03\.prod\.example\.com: active, healthy$/m,
    /^versions +Kubernetes 1\.36\.3, etcd 3\.7\.3, image ami-/m,
    /^ingress +border\.zone03\.prod\.example\.com \(203\.0\.113\.1\), TCP 80, 443$/m,
    /^egress +203\.0\.113\.1$/m,
    /^backup +latest, .* ago, unproven$/m,
    /^proven +proven, .* ago$/m,
    /^worker-0 +i-[0-9a-f]+ +running +ready +1 +t3\.small/m,
    /^director-0 +i-[0-9a-f]+ +running +t3\.small/m,
    /^web +web@1…2 +2 of 2 +8f1c2ab0 +http:\/\/border\.zone03\.prod\.example\.com\/web\/ http:\/\/shop\.example\.com\//m,
  ])
    assert.match(text, line);
  assert.doesNotMatch(text, /network\/vpc|problems:|unknown/);
  assert.match(await run('zone', 'show', 'zone03', '--parts'), /^network\/vpc +vpc +id-of-network\/vpc$/m);
  assert.match(await run('zone', 'show', 'zone03', '--svg'), /^<svg [^]*>web@2<[^]*<\/svg>$/m);
});

test('zone show prints the size and the bounds of a pool that scales', async (t) => {
  const { manifest } = zone;
  const workers = [{ ...manifest.spec.workers[0], count: 1, min: 1, max: 5 }];
  await zone.put(manifestKey('zone03'), { ...manifest, spec: { ...manifest.spec, workers } });
  t.after(() => zone.put(manifestKey('zone03'), manifest));
  assert.match(
    await run('zone', 'show', 'zone03'),
    /active, healthy$[^]*^pool +workers\[0\]: 2 × t3\.medium, scales from 1 to 5$/m,
  );
});

test('zone show prints an open question with its choices, and does not list its own query as an operation', async () => {
  const asking = await toys.start({ zone: 'zone03', approval: true });
  await waitForExplanation(asking, ({ question }) => question !== undefined);
  const text = await run('zone', 'show', 'zone03');
  assert.match(text, new RegExp(`^ +answer with: zonewright op decide ${asking.id} <approve\\|`, 'm'));
  const { operations } = await show();
  assert.deepEqual(
    operations.map(({ id, question }) => [id, question?.id === undefined]),
    [[asking.id, false]],
  );
  await asking.handle.terminate();
});

test('node list shows readiness, cordons and pod counts from Kubernetes', async () => {
  const node = zone.nodeOf('worker-1');
  await zone.api.core.patchNode({ name: node, body: { spec: { unschedulable: true } } });
  await zone.setReady(node, 'False');
  const listed = await run('node', 'list', 'zone03');
  assert.match(listed, /^worker-0 +i-[0-9a-f]+ +running +ready +1 /m);
  assert.match(listed, /^worker-1 +i-[0-9a-f]+ +running +not ready, cordoned +1 /m);
  const { health, problems } = await show();
  assert.equal(health, 'unhealthy');
  assert.deepEqual(problems, ['worker-1 is not ready: KubeletNotReady: it has no network']);
  await zone.setReady(node, 'True');
});

test('zone show reports each unavailable source on its own line, and still shows the rest', async () => {
  await zone.stopCluster();
  const withoutApi = await run('zone', 'show', 'zone03');
  assert.match(withoutApi, /: active, unhealthy$/m);
  assert.match(withoutApi, /^Kubernetes +unknown: .*the API server/m);
  assert.match(withoutApi, /^web +web@1…2 +\? of 2 /m);
  await zone.stopWorkers();
  const { health, unseen } = await show();
  assert.equal(health, 'unknown');
  assert.match(
    unseen.map(({ what, because }) => `${what}: ${because}`).join(),
    /^Kubernetes: No Temporal worker/,
  );
  zone.writeContext(toys, '127.0.0.1:1');
  const alone = await run('node', 'list', 'zone03');
  assert.match(alone, /^worker-0 +i-[0-9a-f]+ +running /m);
  assert.match(alone, /^Kubernetes +unknown: Cannot reach Temporal at "127\.0\.0\.1:1"/m);
  assert.match(await run('zone', 'show', 'zone03'), /^operations +unknown: Cannot reach Temporal/m);
});
