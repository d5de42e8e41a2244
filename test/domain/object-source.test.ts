import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Backup } from '../../domain/etcd/catalogue.ts';
import type { RecoverySet } from '../../domain/backups/recovery-set.ts';
import { requireObjectSource } from '../../domain/objects/source.ts';
import { activeZone } from './zone-fixtures.ts';

const zone = activeZone();
/** A later zone with the same name. */
const successor = activeZone({}, '2031-01-01T00:00:00.000Z');
const origin = { zone: zone.zone, domain: zone.domain, zoneCreatedAt: zone.createdAt, backup: 'nightly' };
const backup = { backup: 'nightly', state: 'proven', claim: origin, snapshot: {} } as Backup;
const set: RecoverySet = {
  ...origin,
  format: 1,
  collectedAt: zone.createdAt,
  kubernetesVersion: '1.36.9',
  documents: [],
  missing: [],
};

test('a later zone with the same name is another zone, and needs the recovery set', () => {
  assert.equal(requireObjectSource(zone, backup, undefined).isOtherZone, false);
  assert.equal(requireObjectSource(successor, backup, set).isOtherZone, true);
  assert.throws(() => requireObjectSource(successor, backup, undefined), /it has no recovery set/);
});

test('only a proven backup is used, and only by an active zone', () => {
  for (const state of ['unproven', 'damaged', 'unreadable'] as const)
    assert.throws(() => requireObjectSource(zone, { ...backup, state }, set), new RegExp(`it is ${state}, `));
  assert.throws(() => requireObjectSource({ ...zone, state: 'creating' }, backup, set), /creating/);
});

test('a recovery set that is of another backup, lacks the key or is of a newer Kubernetes is refused', () => {
  const missing = [{ key: 'zones/zone03/pki/secrets-encryption/key.sealed', because: 'it is not there' }];
  const refusals: readonly [Partial<RecoverySet>, RegExp][] = [
    [{ backup: 'weekly' }, /belongs to backup "weekly"/],
    [{ missing }, /secrets-encryption\/key\.sealed.*: it is not there/],
    [{ kubernetesVersion: '1.37.0' }, /Kubernetes 1\.37\.0, which is newer/],
  ];
  for (const [changes, message] of refusals)
    assert.throws(() => requireObjectSource(zone, backup, { ...set, ...changes }), message);
});
