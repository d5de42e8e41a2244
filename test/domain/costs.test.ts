import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { readPrices } from '../../planning/account/prices.ts';
import { readZoneSpec } from '../../planning/zones/read-spec.ts';
import { controlPlaneCosts } from '../../domain/control-plane/costs.ts';
import { costsText, monthlyCosts, instancePrice } from '../../domain/costs.ts';
import type { ZoneSpecInput } from '../../domain/zone/spec/spec.ts';
import { planOf } from './zone-fixtures.ts';

const prices = await readPrices();
const costsOf = (spec: Partial<ZoneSpecInput> = {}) => {
  const { steps, region } = planOf(spec);
  return monthlyCosts(steps, region, prices);
};

test("a zone's monthly cost is 730 hours of its instances, volumes, gateways, addresses and hosted zones", () => {
  const costs = costsOf();
  assert.deepEqual(costs, {
    monthly: 125.53,
    region: 'us-east-1',
    asOf: '2025-11-04',
    parts: [
      { what: 'Elastic IP', count: 2, monthly: 7.3 }, // 2 × 730 × 0.005
      { what: 'NAT gateway', count: 1, monthly: 32.85 }, // 730 × 0.045
      { what: 'hosted zone', count: 1, monthly: 0.5 },
      { what: 'instance', type: 't3.small', count: 1, monthly: 15.18 }, // 730 × 0.0208
      { what: 'volume', type: 'gp3 16 GiB', count: 1, monthly: 1.28 },
      { what: 'instance', type: 't3.medium', count: 2, monthly: 60.74 }, // 2 × 730 × 0.0416
      { what: 'volume', type: 'gp3 32 GiB', count: 1, monthly: 2.56 },
      { what: 'volume', type: 'gp3 64 GiB', count: 1, monthly: 5.12 },
    ],
    unpriced: [],
  });
  assert.equal(
    costsText(costs),
    'about $126 a month: 3 instances $76, 1 NAT gateway $33, 3 volumes $8.96, 2 Elastic IPs $7.30, 1 hosted zone $0.50; traffic and requests are extra',
  );
});

suite('a volume is priced by size, and by IOPS and throughput above the free baseline', () => {
  const table = [
    // 100 × 0.08
    [{ sizeGib: 100, type: 'gp3', iops: 3_000, throughput: 125 }, 8],
    // and 1,000 × 0.005 and 100 × 0.04
    [{ sizeGib: 100, type: 'gp3', iops: 4_000, throughput: 225 }, 17],
    // 100 × 0.125 and 3,000 × 0.065
    [{ sizeGib: 100, type: 'io2', iops: 3_000 }, 207.5],
    // 100 × 0.125 and 32,000 × 0.065 and 32,000 × 0.0455 and 6,000 × 0.03185
    [{ sizeGib: 100, type: 'io2', iops: 70_000 }, 3_739.6],
  ] as const;
  for (const [etcdVolume, expected] of table) {
    test(JSON.stringify(etcdVolume), () => {
      const { parts } = costsOf({ director: { instanceType: 't3.medium', etcdVolume } });
      const own = parts.find(({ type }) => type?.startsWith(`${etcdVolume.type} 100 GiB `));
      assert.equal(own?.monthly, expected);
    });
  }
});

test('a plan with a machine that has no price names it, and shows no total', () => {
  const costs = costsOf({ workers: [{ instanceType: 'z1d.large', count: 1 }] });
  assert.deepEqual([costs.monthly, costs.unpriced], [95.16, ['z1d.large']]); // 125.53 − 30.37
  assert.match(costsText(costs), /^unknown: [^$]* lacks z1d\.large in us-east-1[^$]*$/);
});

test('the cost in a region without prices is unknown, not zero', () => {
  const region = 'cn-north-1';
  const costs = costsOf({ region, availabilityZones: ['a', 'b', 'c'].map((letter) => region + letter) });
  assert.equal(costs.monthly, null);
  assert.equal(costsText(costs), 'unknown: the price list of 2025-11-04 has no prices for cn-north-1');
});

test('without a NAT gateway, the public addresses of directors and worker nodes are counted', () => {
  // 125.53 − 32.85 − 3.65 for the gateway's address + 2 × 3.65
  assert.equal(costsOf({ network: { nat: 'none' } }).monthly, 96.33);
});

test('the control plane is priced by region and instance type', () => {
  // 730 × (0.024 + 0.005) + 22 × 0.0952 + 0.5 + 1
  assert.equal(controlPlaneCosts('eu-central-1', prices).monthly, 24.76);
  // 730 × (0.0416 + 0.005) + 22 × 0.08 + 0.5 + 1
  assert.equal(controlPlaneCosts('us-east-1', prices, 't3.medium').monthly, 37.28);
  assert.deepEqual(controlPlaneCosts('us-east-1', prices, 'z1d.large').unpriced, ['z1d.large']);
});

test('every listed region has prices for the machines and the network that init writes', () => {
  for (const [region, own] of Object.entries(prices.regions))
    for (const price of [
      instancePrice(own, 't3.small'),
      instancePrice(own, 't3.medium'),
      own.natGateway,
      own.publicAddress,
    ])
      assert.ok(price > 0, region);
});

test('the built-in price list covers the example zone', async () => {
  const { spec } = await readZoneSpec(join(import.meta.dirname, '../../examples/zone.yaml'));
  const { border, director, workers } = spec;
  assert.deepEqual(costsOf({ border, director, workers }).unpriced, []);
});

test("the context's price list replaces the built-in one", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'prices-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const path = join(folder, 'prices.yaml');
  writeFileSync(path, 'asOf: 2030-01-31\nregions: { us-east-1: { hostedZone: 3 } }\n');
  const { steps, region } = planOf();
  const { monthly, asOf, unpriced } = monthlyCosts(steps, region, await readPrices(path));
  assert.deepEqual([monthly, asOf, unpriced.length], [3, '2030-01-31', 7]);
  writeFileSync(path, 'asOf: yesterday\nregions: { us-east-1: { hostedZone: cheap } }\n');
  await assert.rejects(readPrices(path), /asOf.*a date.*\n.*hostedZone.*a price in US dollars/);
});

test("the sizes of common families cost what AWS's list says", () => {
  const listed = {
    't3a.nano': 0.0047,
    'm7g.medium': 0.0408,
    'm7i.large': 0.1008,
    'c5.9xlarge': 1.53,
    'c7a.48xlarge': 9.85344,
    'r6i.2xlarge': 0.504,
    'g5.2xlarge': 1.212,
  };
  for (const [type, price] of Object.entries(listed))
    assert.ok(Math.abs(instancePrice(prices.regions['us-east-1'], type) / price - 1) < 0.01, type);
  for (const type of ['m7i.metal-24xl', 'm7i.large dedicated', 'g5.12xlarge'])
    assert.equal(instancePrice(prices.regions['us-east-1'], type), undefined, type);
});
