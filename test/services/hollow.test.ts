/** Rolls under load, with real controllers, scheduler, agents and HAProxy. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { parse } from '../../domain/input/parse.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { startHttpLoadGenerator } from '../../sandbox/load/load.ts';
import type { RollResult } from '../../domain/operations/services.ts';
import { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import { ServiceHarness } from './harness.ts';
import { withDiscoveryEtcd } from '../../activities/cloud/etcd/discovery.ts';
import { connectKubernetes } from '../../activities/cloud/kubernetes/client.ts';
import { applyPlacement } from '../../activities/cloud/kubernetes/placements.ts';
import { syncServiceHostListsToEtcd } from '../../activities/service/host-groups.ts';
import { until, deadlineMs } from '../waiting.ts';

const PORT = 8080;
const options = rollOptionsSchema.parse({ soakSeconds: 0, giveUpSeconds: 60 });

suite('rolls in a zone without machines', { timeout: deadlineMs(480) }, () => {
  let lab: ServiceHarness<HollowZone>;
  before(async () => {
    lab = await ServiceHarness.open(await HollowZone.make());
  });
  after(() => lab.close());

  const roll = async (image: string) => {
    const web = {
      num_instances: 4,
      public_endpoints: [{ name: 'web', port: PORT, scheme: 'http' }],
      containers: [{ name: 'web', image, port: PORT }],
    };
    const spec = parse(servicesSchema, { web }, 'the test')['web']!;
    const handle = await lab.change({ service: 'web', spec, options });
    return (await handle.result()) as RollResult;
  };

  test('a roll loses no request, and the new version serves afterwards', async () => {
    await roll('web:1');
    const url = `http://127.0.0.1:${lab.zone.router.httpPort}/`;
    const host = `web.${lab.zoneState.domain}`;
    const asked = { url, host, rate: 50, timeoutMs: 10_000 };
    const loads = [true, false].map((keepAlive) => startHttpLoadGenerator({ ...asked, keepAlive }));
    const router = async () => (await lab.zone.router.haproxy.loaded()).current?.pid;
    const before = await router();
    const { instances, stopped } = await roll('web:2');
    assert.equal(await router(), before, 'HAProxy must not be reloaded');
    assert.deepEqual([instances, stopped], ['web@5…8', 'web@1…4']);
    assert.equal(await (await fetch(`${url}web`)).text(), 'web:2\n');
    for (const { failed, errors, answers } of await Promise.all(loads.map((load) => load.stop()))) {
      assert.deepEqual([failed, errors], [0, {}]);
      assert.deepEqual(Object.keys(answers).toSorted(), ['web:1', 'web:2']);
    }
  });

  test('host groups follow the placement of a service', async (t) => {
    const { access } = lab.zone;
    const cluster = connectKubernetes(access.kubernetes, t.signal);
    void syncServiceHostListsToEtcd(access, t.signal, (error) => t.diagnostic(String(error)));
    const group = () => withDiscoveryEtcd(access.discovery, (client) => client.get('/groups/web').string());
    const becomes = (hosts: string | null) =>
      until(`the group to be ${hosts}`, 50, async () => (await group()) === hosts);
    await becomes('["worker-0.zone.local","worker-1.zone.local"]');
    await applyPlacement(cluster, 'web', {
      group: 'all',
      nodes: { 'worker-1': lab.zone.workers[1]!.instanceId },
    });
    await becomes('["worker-1.zone.local"]');
    await applyPlacement(cluster, 'web', undefined);
    await becomes(null);
  });
});
