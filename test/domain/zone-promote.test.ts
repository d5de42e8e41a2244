import assert from 'node:assert/strict';
import { test } from 'node:test';
import { whyTrafficBlocksZoneDestroy } from '../../domain/environment.ts';
import {
  expectedDnsAnswers,
  areDnsRecordsUnchanged,
  zonesBehindWildcardRecord,
  type Route53RecordSet,
} from '../../domain/zone/dns/environment-records.ts';
import {
  oldRecordsTtlSeconds,
  dnsNamesPointingAtZone,
  planPromotion,
} from '../../domain/plans/zone/promote.ts';
import { activeZone } from './zone-fixtures.ts';

const ENVIRONMENT = 'prod.example.com';
const manifest = activeZone();
const to = (zone: string, TTL = 60): Route53RecordSet => ({
  Name: String.raw`\052.prod.example.com.`,
  Type: 'CNAME',
  TTL,
  ResourceRecords: [{ Value: `border.${zone}.${ENVIRONMENT}` }],
});
const apex = (Type: string, Value: string): Route53RecordSet => ({
  Name: `${ENVIRONMENT}.`,
  Type,
  TTL: 300,
  ResourceRecords: [{ Value }],
});
const plan = (sets: readonly Route53RecordSet[], names: readonly string[] = [], withdraw = false) =>
  planPromotion(manifest, { names, withdraw }, sets);

test('the wildcard becomes a CNAME to the borders, and the apex an A record with their addresses', () => {
  const others = [apex('MX', '10 mail.example.com'), apex('NS', 'ns-1.example.net')];
  const moved = plan([to('zone02'), apex('AAAA', '2001:db8::1'), ...others], [ENVIRONMENT]);
  assert.deepEqual([moved.from, moved.to], ['zone02', 'zone03']);
  const ttlSeconds = 60;
  assert.deepEqual(moved.records, [
    { name: `*.${ENVIRONMENT}`, type: 'CNAME', ttlSeconds, values: [`border.zone03.${ENVIRONMENT}`] },
    { name: ENVIRONMENT, type: 'A', ttlSeconds, values: ['203.0.113.1'] },
  ]);
  assert.deepEqual(
    moved.before.map(({ name, type }) => `${name} ${type}`),
    [`*.${ENVIRONMENT} CNAME`, `${ENVIRONMENT} AAAA`],
  );
  assert.equal(oldRecordsTtlSeconds(moved), 300);
  assert.deepEqual(expectedDnsAnswers(moved).at(-1), { name: ENVIRONMENT, type: 'AAAA', values: [] });
});

test('a name is moved once, regardless of case and trailing dot', () => {
  const moved = plan([to('zone02')], [`*.${ENVIRONMENT}`, `WWW.${ENVIRONMENT}.`, `www.${ENVIRONMENT}`]);
  assert.deepEqual(
    moved.records.map(({ name }) => name),
    [`*.${ENVIRONMENT}`, `www.${ENVIRONMENT}`],
  );
});

/** A weighted wildcard record as Route 53 returns it. */
const weightedRecord = (zone: string, Weight: number): Route53RecordSet => ({
  ...to(zone),
  SetIdentifier: zone,
  Weight,
  HealthCheckId: `check-${zone}`,
});
const sharing = (share: number, ...sets: Route53RecordSet[]) =>
  planPromotion(manifest, { names: [], withdraw: false, share }, sets);

test('a share of the traffic goes to the zone through weighted records, and both zones get health checks', () => {
  const shared = sharing(10, to('zone02'));
  assert.deepEqual(
    shared.records.map(({ values, weighted }) => [values[0], weighted?.weight]),
    [
      [`border.zone03.${ENVIRONMENT}`, 10],
      [`border.zone02.${ENVIRONMENT}`, 90],
    ],
  );
  assert.deepEqual(
    shared.checks?.map(({ domain }) => domain),
    [`border.zone03.${ENVIRONMENT}`, `border.zone02.${ENVIRONMENT}`],
  );
  assert.deepEqual(zonesBehindWildcardRecord(ENVIRONMENT, shared.records), {
    promoted: 'zone02',
    shares: { zone03: 10, zone02: 90 },
  });
  assert.deepEqual(expectedDnsAnswers(shared), [
    {
      name: `*.${ENVIRONMENT}`,
      type: 'CNAME',
      values: [`border.zone03.${ENVIRONMENT}`],
      or: [[`border.zone02.${ENVIRONMENT}`]],
    },
  ]);
});

test('records that were pointed at a third zone in the meantime are not moved', () => {
  const move = (zone: string) =>
    planPromotion(manifest, { names: [], withdraw: false, onlyFrom: 'zone02' }, [to(zone)]);
  assert.deepEqual([move('zone02').from, move('zone03').from], ['zone02', 'zone03']);
  assert.throws(() => move('zone05'), { type: 'Conflict', message: /now point at zone05, not at zone02/ });
});

test('existing health checks are not reused, and a full promotion has no weighted records', () => {
  const more = sharing(50, weightedRecord('zone02', 90), weightedRecord('zone03', 10));
  assert.deepEqual([more.checks?.length, more.records[0]?.weighted?.healthCheckId], [2, undefined]);
  assert.ok(areDnsRecordsUnchanged(sharing(10, weightedRecord('zone02', 90), weightedRecord('zone03', 10))));
  const all = plan([weightedRecord('zone02', 50), weightedRecord('zone03', 50)]);
  assert.deepEqual([all.from, all.records.length, all.records[0]?.weighted], ['zone02', 1, undefined]);
});

test('sharing is refused if no other zone can take the remaining traffic', () => {
  for (const sets of [[], [to('zone03')]])
    assert.throws(() => sharing(10, ...sets), { type: 'Conflict', message: /point at no other zone/ });
  const record = { format: 1, promoted: 'zone02', shares: { zone02: 90, zone03: 0 }, updatedAt: '' } as const;
  assert.match(whyTrafficBlocksZoneDestroy('zone03', record) ?? '', /send 0 % of traffic to it/);
});

test('repeating a promotion changes nothing, and withdrawing removes the records', () => {
  assert.ok(areDnsRecordsUnchanged(plan([to('zone03')])));
  assert.ok(!areDnsRecordsUnchanged(plan([to('zone02')])));
  assert.ok(!areDnsRecordsUnchanged(plan([])));
  const withdrawn = plan([to('zone03')], [], true);
  assert.deepEqual([withdrawn.from, withdrawn.to, withdrawn.records], ['zone03', undefined, []]);
  const message = /DNS records of "prod\.example\.com" point at zone02, not at zone03/;
  assert.throws(() => plan([to('zone02')], [], true), { type: 'Conflict', message });
});

test('records that could not be restored on undo are not moved', () => {
  const refused = (set: Partial<Route53RecordSet>, why: RegExp) =>
    assert.throws(() => plan([{ ...to('zone02'), ...set }]), { type: 'Conflict', message: why });
  refused({ TTL: undefined, AliasTarget: {} }, /"\*\.prod\.example\.com" has an alias/);
  refused({ SetIdentifier: 'one' }, /has weighted records/);
  refused({ Type: 'TXT' }, /has TXT records/);
  assert.throws(() => plan([], ['prod.example.org']), { type: 'InvalidInput' });
});

test("dnsNamesPointingAtZone() finds records by the borders' name and by their addresses", () => {
  const elsewhere = apex('AAAA', '2001:db8::1');
  const sets = [to('zone02'), { ...to('zone03'), Name: `www.${ENVIRONMENT}.` }, apex('A', '203.0.113.1')];
  assert.deepEqual(dnsNamesPointingAtZone(manifest, [...sets, elsewhere]), [
    `www.${ENVIRONMENT}`,
    ENVIRONMENT,
  ]);
});

test('whyTrafficBlocksZoneDestroy() reports a promoted zone and one with an unfinished promotion', () => {
  const record = { format: 1, updatedAt: '2026-01-01T00:00:00.000Z', promoted: 'zone02' } as const;
  const promotion = { zone: 'zone03', operation: 'promote.1' };
  assert.match(whyTrafficBlocksZoneDestroy('zone02', record) ?? '', /it is the promoted zone/);
  assert.match(
    whyTrafficBlocksZoneDestroy('zone03', { ...record, promotion }) ?? '',
    /"promote\.1" began to promote it/,
  );
  assert.equal(whyTrafficBlocksZoneDestroy('zone03', record), undefined);
  assert.equal(whyTrafficBlocksZoneDestroy('zone03', undefined), undefined);
});
