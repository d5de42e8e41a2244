import { MINUTE } from '../../domain/durations.ts';
import { LargeDiscovery } from '../../test/agents/large-discovery.ts';
import { ago, CountedStore, oldOperations, recordOf } from '../../test/clients/cli/counted-store.ts';
import { startBalancedZoneProxy, ZONES } from '../../test/workers/balanced-zone-proxy.ts';
import type { Bench } from '../bench.ts';
import { Measurements } from '../measurement.ts';

export const limits: Bench = {
  name: 'limits',
  what: '32 borders behind a load balancer, 20,000 service instances, and 50,000 operation records',
  async run({ repeat, say }) {
    const figures = new Measurements();
    for (const measure of [measureZoneProxy, measureDiscovery, measureOperationList]) {
      await measure(figures, repeat);
      say(`${figures.all().at(-1)?.group}: done`);
    }
    return figures.all();
  },
};

async function measureZoneProxy(figures: Measurements, repeat: number): Promise<void> {
  const group = '32 borders';
  await using proxy = await startBalancedZoneProxy();
  for (let round = 0; round < repeat; round++) {
    figures.add('open polls', await proxy.waitForPolls(), { unit: 'calls', group });
    const runInEveryZone = () => Promise.all(ZONES.map((zone) => proxy.runActivity(zone)));
    await figures.time('an activity in every zone', runInEveryZone, { group });
  }
  if (proxy.errors.length > 0) throw new AggregateError(proxy.errors, 'Calls of the borders failed');
}

async function measureDiscovery(figures: Measurements, repeat: number): Promise<void> {
  const group = '20,000 instances';
  for (let round = 0; round < repeat; round++) {
    await using discovery = await LargeDiscovery.start();
    const began = performance.now();
    await discovery.withProjector(async () => {
      figures.add('route all', (performance.now() - began) / 1000, { unit: 's', group });
      await figures.time('route one more', () => discovery.addInstance(), { group });
    });
  }
}

async function measureOperationList(figures: Measurements, repeat: number): Promise<void> {
  await using store = await CountedStore.open();
  async function measure(group: string): Promise<void> {
    for (let round = 0; round < repeat; round++) {
      const list = () => store.op('list', '--since', '1h');
      const { stdout, requests } = await figures.time('op list', list, { group });
      if (!stdout.includes('recent')) throw new Error(`"op list" missed the recent operation: ${stdout}`);
      figures.add('S3 requests', requests, { unit: 'calls', group });
    }
  }
  await store.writeRecord(recordOf('recent.aaaaaaaa', ago(MINUTE)));
  const old = oldOperations();
  for (const [group, operations] of [
    ['100 records', old.slice(0, 100)],
    ['50,000 records', old.slice(100)],
  ] as const) {
    for (const { operation, endedAt } of operations) {
      store.storeRecord(operation, endedAt);
      store.storeIndexEntry(operation, endedAt);
    }
    await measure(group);
  }
}
