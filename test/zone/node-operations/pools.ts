/** Adds a pool with every setting, runs a service on it, changes its taint, and empties it. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { parse } from 'yaml';
import { awsProxy, good, until } from '../../system/cli.ts';
import { kubectl } from '../../system/machines.ts';
import type { OwnZone } from '../own-zone.ts';
import { assertRequests } from '../../request-loss.ts';

const IN_POOL = 'group.node-restriction.kubernetes.io/batch';
const taint = (value: string) => ({ key: 'dedicated', value, effect: 'NoExecute' });

export function testPools(zone: OwnZone): void {
  const get = async (kind: string, label: string) =>
    JSON.parse(await kubectl(await zone.machine('border-0'), 'get', kind, '-l', label, '-o', 'json')).items;
  const pods = () => get('pods', 'zonewright.dev/service=web');

  /** Checks that the pool's only node runs the whole service, and returns its type and availability zone. */
  async function servingNode(value: string) {
    const [{ metadata, spec }, ...others] = await get('nodes', IN_POOL);
    assert.deepEqual([others, spec.taints.map((one) => one.value)], [[], [value]]);
    await until('the service to run on the pool', 30, async () =>
      (await pods()).every((pod) => pod.spec.nodeName === metadata.name),
    );
    return ['node.kubernetes.io/instance-type', 'topology.kubernetes.io/zone'].map(
      (key) => metadata.labels[key],
    );
  }

  test('a tainted spot pool falls back, serves its group and shrinks to zero without a failed request', async (t) => {
    const { workers, availabilityZones } = parse(readFileSync(zone.file({}), 'utf8'));
    const pool = {
      instanceType: 't3.medium',
      count: 1,
      spot: { instanceTypes: ['t3.large'] },
      availabilityZones: [availabilityZones[1]],
      securityGroups: ['database'],
      groups: ['batch'],
    };
    const withPool = (changes: object) => ({ workers: [...workers, { ...pool, ...changes }] });
    zone.file({ 'network.securityGroups': { database: { egress: [{ cidr: '10.20.0.0/16', port: 5432 }] } } });
    const { length: instances } = await pods();
    const load = zone.load();
    t.after(() => Promise.all([load.stop(), awsProxy().exhaust([])]));

    await awsProxy().exhaust([{ instanceType: 't3.medium', market: 'spot' }]);
    await zone.update(withPool({ taints: [taint('one')] }));
    await zone.serve(instances, 'scheduling_group: batch');
    assert.deepEqual(await servingNode('one'), ['t3.large', availabilityZones[1]]);
    assert.match((await good('zone', 'drift', zone.name)).stdout, /matches its zone manifest/);

    await awsProxy().exhaust([{ market: 'spot' }]);
    await zone.update(withPool({ taints: [taint('two')] }));
    assert.deepEqual(await servingNode('two'), ['t3.medium', availabilityZones[1]]);

    await zone.serve(instances);
    await zone.update(withPool({ count: 0 }));
    assert.deepEqual(await get('nodes', IN_POOL), []);
    await zone.update({ workers, 'network.securityGroups': undefined });
    assertRequests(await load.stop(), { minSent: 200 });
  });
}
