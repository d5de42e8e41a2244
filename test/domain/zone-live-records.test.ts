import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Dns } from '../../domain/network/dns.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { findLiveRecords } from '../../connections/state/dns.ts';
import { uncheckedDnsRecordsWarning } from '../../domain/zone/dns/live-records.ts';
import { activeZone, zoneFacts } from './zone-fixtures.ts';

const { environmentHostedZoneId: _, ...facts } = zoneFacts();
const { signal } = new AbortController();
const liveRecordsWith = (resolve: Dns['resolve']) =>
  findLiveRecords(
    { ...activeZone(), facts },
    { dns: { resolve }, signal, recordSets: () => assert.fail('Route 53 does not host these records') },
    ['www.example.com'],
  );

test("externally hosted DNS records are matched to a zone by its borders' name or addresses", async () => {
  const answers: Record<string, string[]> = {
    'any-name.prod.example.com CNAME': ['border.zone03.prod.example.com'],
    'prod.example.com A': ['198.51.100.1'],
    'www.example.com A': ['203.0.113.1'],
  };
  assert.deepEqual(await liveRecordsWith(async (name, type) => answers[`${name} ${type}`] ?? []), {
    names: ['*.prod.example.com', 'www.example.com'],
    elsewhere: 'answered',
  });
});

test('if DNS does not respond, the records are reported as unchecked', async () => {
  const records = await liveRecordsWith(() =>
    Promise.reject(new ZonewrightError('CloudUnavailable', 'DNS timed out')),
  );
  assert.deepEqual(records.names, []);
  assert.match(
    uncheckedDnsRecordsWarning('zone03', records) ?? '',
    /DNS does not respond, so any of them may point at zone03/,
  );
});
