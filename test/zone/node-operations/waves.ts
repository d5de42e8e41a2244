/** Updates in waves and in maintenance windows. Pool 0 ends with two new nodes, which have a larger root volume. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DAY, HOUR, MINUTE } from '../../../domain/durations.ts';
import { good, json, operations, run, until } from '../../system/cli.ts';
import { kubectl, machinesOf } from '../../system/machines.ts';
import type { OwnZone } from '../own-zone.ts';
import { assertRequests } from '../../request-loss.ts';

const kube = async (zone, ...args) => kubectl(await zone.machine('border-0'), ...args);
const taintsOf = (zone) => kube(zone, 'get', 'nodes', '-o', 'jsonpath={.items[*].spec.taints}');

/** Runs a Deployment that needs each of the three present nodes. */
async function pinWorkload(zone) {
  const apart = { topologyKey: 'kubernetes.io/hostname', labelSelector: { matchLabels: { app: 'pinned' } } };
  const spec = {
    nodeSelector: { pinned: 'yes' },
    terminationGracePeriodSeconds: 1,
    affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [apart] } },
  };
  await kube(zone, 'label', 'nodes', '--all', '--overwrite', 'pinned=yes');
  await kube(
    zone,
    ...'create deployment pinned --replicas=0 --image=zonewright.dev/busybox:1 -- sleep 3600'.split(' '),
  );
  await kube(
    zone,
    'patch',
    'deployment/pinned',
    '-p',
    JSON.stringify({ spec: { replicas: 3, template: { spec } } }),
  );
  await kube(zone, 'rollout', 'status', 'deployment/pinned', '--timeout=60s');
}

export function testWaves(zone: OwnZone) {
  test('an update stops after its first node, names the workload that it broke, and removes its taints', async (t) => {
    await zone.update({ 'workers.0.count': 3, 'workers.0.maxSurge': 2 });
    t.after(() => kube(zone, 'delete', 'deployment/pinned', '--ignore-not-found'));
    await pinWorkload(zone);
    const before = await machinesOf(zone.name);
    const file = zone.file({ 'workers.0.rootVolume': { sizeGib: 41 } });
    const [{ stderr }] = await Promise.all([
      run('zone', 'update', file, '--yes', '--on-failure', 'roll-back', '--health-timeout', '8s'),
      until('the taint', 60, async () => /outdated/.test(await taintsOf(zone)), 2_000),
    ]);
    assert.match(stderr, /Gave up waiting for the workloads.*Deployment default\/pinned has 2 of 3/s);
    assert.equal([...(await machinesOf(zone.name)).keys()].filter((name) => !before.has(name)).length, 1);
    assert.doesNotMatch(await taintsOf(zone), /outdated/);
  });

  test('an update replaces one node and then two together, and no request fails', async (t) => {
    const load = zone.load();
    t.after(() => zone.update({ 'workers.0.count': 2, 'workers.0.maxSurge': undefined }));
    const { stdout, stderr } = await zone
      .update({ 'workers.0.rootVolume': { sizeGib: 42 } })
      .finally(() => load.stop());
    assert.match(stdout + stderr, /in 2 waves of up to 2/);
    assertRequests(load.report(), { minSent: 200 });
  });
}

/** Starts an update that labels the nodes in a window of an hour, and waits until it says when that opens. */
export async function startBeforeWindow(zone, inMs) {
  const opens = new Date(Math.ceil((Date.now() + inMs) / MINUTE) * MINUTE);
  const hours = [0, HOUR].map((ms) => new Date(opens.getTime() + ms).toISOString().slice(11, 16)).join('-');
  await zone.update(
    { labels: { window: 'yes' } },
    '--detach',
    '--window',
    `${opens.toUTCString().slice(0, 3)} ${hours}`,
  );
  const explain = async () => JSON.stringify(await json('op', 'explain', `update-${zone.name}`));
  await until('the update to say when it continues', 30, async () =>
    (await explain()).includes(opens.toISOString()),
  );
}

export function testWindows(zone: OwnZone) {
  const id = `update-${zone.name}`;
  const labelled = async () => (await kube(zone, 'get', 'nodes', '-l', 'window', '-o', 'name')).trim();
  const ended = (state) =>
    until(
      `the update to be ${state}`,
      180,
      async () => (await operations('--all')).find((one) => one.id === id)?.state === state,
      3_000,
    );

  test('an update leaves the zone to other operations before its window, and can be aborted', async (t) => {
    t.after(() => zone.file({ labels: undefined }));
    await startBeforeWindow(zone, DAY);
    const [worker] = (await machinesOf(zone.name, 'worker-*')).keys();
    for (const label of ['other=yes', 'other-'])
      await good('node', 'label', zone.name, worker, label, '--yes');
    await good('op', 'abort', id, '--yes', '--reason', 'not this week');
    await ended('aborted');
    assert.equal(await labelled(), '');
  });

  test('an update continues when its window opens', async (t) => {
    t.after(() => zone.update({ labels: undefined }));
    await startBeforeWindow(zone, 20_000);
    await ended('done');
    assert.notEqual(await labelled(), '');
  });
}
