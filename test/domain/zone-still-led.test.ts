import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Dns } from '../../domain/network/dns.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { findLiveRecords, uncheckedRecordsText } from '../../domain/zone/dns/live-records.ts';
import { activeZone, zoneFacts } from './zone-fixtures.ts';

const { environmentHostedZoneId: _, ...facts } = zoneFacts();
const { signal } = new AbortController();
const ledBy = (resolve: Dns['resolve']) =>
  findLiveRecords(
    { ...activeZone(), facts },
    { dns: { resolve }, signal, recordSets: () => assert.fail('They are kept elsewhere') },
    ['www.example.com'],
  );

test('names that are kept elsewhere lead to a zone by the name of its borders, or by their addresses', async () => {
  const answers: Record<string, string[]> = {
    'any-name.prod.example.com CNAME': ['border.zone03.prod.example.com'],
    'prod.example.com A': ['198.51.100.1'],
    'www.example.com A': ['203.0.113.1'],
  };
  assert.deepEqual(await ledBy(async (name, type) => answers[`${name} ${type}`] ?? []), {
    names: ['*.prod.example.com', 'www.example.com'],
    elsewhere: 'answered',
  });
});

test('where DNS is silent, nobody says that they lead elsewhere', async () => {
  const led = await ledBy(() => Promise.reject(new ZonewrightError('CloudUnavailable', 'nobody answers')));
  assert.deepEqual(led.names, []);
  assert.match(
    uncheckedRecordsText('zone03', led) ?? '',
    /DNS does not answer, so any of them may lead to zone03/,
  );
});
