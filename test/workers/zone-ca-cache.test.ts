import { DeleteObjectCommand } from '@aws-sdk/client-s3';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ZoneCaCache } from '../../workers/zone-proxy/authorities.ts';
import { BUCKET, openTestStore } from '../machine/stand-ins.ts';

const ZONES = 50;
const nameOf = (n: number): string => `zone${String(n).padStart(2, '0')}`;
const keyOf = (zone: string): string => `zones/${zone}/pki/kubernetes/certificate.pem`;

test('each refresh reads all new zones and some known ones, and eventually sees every change', async () => {
  await using store = await openTestStore();
  const names = Array.from({ length: ZONES }, (_, n) => nameOf(n));
  for (const zone of names) await store.put(keyOf(zone), `first of ${zone}`);
  await store.put('zones/gone/backups/one', 'the backup of a destroyed zone');
  let requests = 0;
  store.client.middlewareStack.add((next) => (args) => (requests++, next(args)), { step: 'initialize' });
  const authorities = new ZoneCaCache(store.client, BUCKET);

  const first = await authorities.refresh();
  assert.deepEqual([...first.keys()].toSorted(), names);
  assert.ok(requests > ZONES);

  await store.put(keyOf('zone03'), 'second of zone03');
  await store.client.send(new DeleteObjectCommand({ Bucket: BUCKET, Key: keyOf('zone04') }));
  await store.put(keyOf('zone99'), 'first of zone99');
  requests = 0;
  const second = await authorities.refresh();
  assert.equal(second.get('zone99'), 'first of zone99');
  assert.ok(requests <= 22, `${requests} requests for one new zone`);
  for (let refreshes = 0; refreshes < 2; refreshes++) await authorities.refresh();
  const last = await authorities.refresh();
  assert.equal(last.get('zone03'), 'second of zone03');
  assert.equal(last.has('zone04'), false);
});
