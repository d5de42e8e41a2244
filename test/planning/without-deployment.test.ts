/** An application without a Deployment in a services file, and in the new zone of an upgrade or a recovery. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { planApply } from '../../domain/plans/service/apply.ts';
import { imagePlanLines, mapImagesOfServices } from '../../domain/recovery/service-images.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import { readServices } from '../../planning/services/read-services.ts';
import { asYaml, object, read, workload } from '../services/manifest-fixtures.ts';

const folder = mkdtempSync(join(tmpdir(), 'zonewright-manifests-'));
after(() => rmSync(folder, { recursive: true }));

const database = [workload('StatefulSet', 'db', { container: { image: 'old.example.org/db:1' } })];
const ground = { zone: 'zone04', domain: 'zone04.example.com', workers: [], publicPorts: [], recorded: {} };
const planIn = (services) =>
  planApply({ ground, services, running: {}, options: rollOptionsSchema.parse({}), prune: false });

test('a new zone applies all its objects, with the registries mapped', async () => {
  const services = await read(database);
  const map = ['old.example.org=new.example.org'];
  const [{ request }] = planIn(mapImagesOfServices(services, map)).releases;
  assert.deepEqual([request.scope, request.isComplete, request.mapRegistry], ['application', true, map]);
  assert.deepEqual(imagePlanLines(services, map, 'eu-west-1'), [
    '  image     old.example.org/db:1 → new.example.org/db:1',
  ]);
});

test('any object can give it a valid name', async () => {
  for (const name of ['system:reader', '1st', 'a.b', 'constructor', 'x'.repeat(200)])
    assert.equal(
      planIn(await read([object('ClusterRole', name, {}, 'rbac.authorization.k8s.io/v1')])).releases.length,
      1,
    );
});

test('a services file can set its soak, and nothing that needs a Deployment', async () => {
  const readEntry = (entry) => {
    writeFileSync(join(folder, 'db.yaml'), asYaml(database));
    writeFileSync(join(folder, 'services.yml'), asYaml([{ data: { from: 'db.yaml', ...entry } }]));
    return readServices(join(folder, 'services.yml'));
  };
  const [{ withoutDeployment }] = planIn(await readEntry({ strategy: { soak_seconds: 30 } })).releases;
  assert.deepEqual([withoutDeployment.service, withoutDeployment.spec.strategy.soak_seconds], ['data', 30]);
  for (const entry of [
    { num_instances: 2 },
    { strategy: { canary: { traffic_percent: 10 } } },
    { public_endpoints: [{ name: 'data', port: 8080, scheme: 'http' }] },
  ])
    await assert.rejects(readEntry(entry), /the manifests have no Deployment/);
});
