/** Which versions of Kubernetes a zone can have. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { zoneManifestSchema } from '../../domain/zone/state/zone-manifest.ts';
import { zoneSpecSchema } from '../../domain/zone/spec/spec.ts';
import { planZone } from '../../domain/plans/zone/create.ts';
import { planUpdate } from '../../domain/plans/zone/update.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { activeZone, zoneSpec } from './zone-fixtures.ts';

const specWith = (version: string) => ({ ...zoneSpec(), kubernetes: { ...zoneSpec().kubernetes, version } });

test('a new zone can have any patch of 1.33 to 1.36', () => {
  const isAccepted = (version: string) => zoneSpecSchema.safeParse(specWith(version)).success;
  const accepted = ['1.33.0', '1.34.3', '1.35.12', '1.36.3', '1.36.4'];
  const refused = ['1.32.9', '1.37.0', '1.3.3', '1.330.0', '2.34.0', '1.36', '1.36.03', '1.36.3-rc.1'];
  assert.deepEqual([...accepted, ...refused].filter(isAccepted), accepted);
});

test('a zone whose version is no longer supported can still be read and changed', () => {
  const zone = activeZone();
  const plans = new Map(
    planZone(zone.spec, zone.facts, nodeUserData).steps.map(({ step, plan }) => [step, plan]),
  );
  const made = zone.made.map((entry) => ({ ...entry, plan: plans.get(entry.step) }));
  const manifest = zoneManifestSchema.parse({ ...zone, made, spec: specWith('1.29.4') });
  assert.equal(manifest.spec.kubernetes.version, '1.29.4');
  const workers = manifest.spec.workers.map((pool) => ({ ...pool, count: pool.count + 1 }));
  const wanted = { spec: { ...manifest.spec, workers }, imageId: manifest.imageId };
  assert.ok(planUpdate(manifest, wanted, nodeUserData).moves.some(({ join }) => join !== undefined));
});
