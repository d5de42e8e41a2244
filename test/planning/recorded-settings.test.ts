/** Applying Kubernetes manifests alone gives the same service as applying the services file that names them. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { withRecordedSettings } from '../../planning/applications/recorded-settings.ts';
import { openServices } from '../../planning/services/read-services.ts';
import { asYaml, deployment } from '../services/manifest-fixtures.ts';

const folder = mkdtempSync(join(tmpdir(), 'settings-'));
after(() => rmSync(folder, { recursive: true }));
const read = async (name) => (await openServices(join(folder, name))).read({});
const write = (tag, replicas, strategy) =>
  writeFileSync(
    join(folder, 'app.yaml'),
    asYaml([
      deployment('web', {
        tag,
        spec: { replicas },
        annotations: strategy && { 'zonewright.dev/strategy': strategy },
      }),
    ]),
  );

for (const settings of [
  { public_endpoints: [{ name: 'shop', port: 8080, scheme: 'http' }], drain_seconds: 5 },
  { strategy: { surge: 1, canary: { traffic_percent: [10] }, post_upgrade_hooks: 'after-checks' } },
  { num_instances: 2 },
  { num_instances: 7 },
  { num_instances: 'all' },
])
  test(`the manifests keep ${JSON.stringify(settings)}`, async () => {
    writeFileSync(join(folder, 'services.yml'), JSON.stringify({ web: { from: 'app.yaml', ...settings } }));
    write('1', 2);
    const recorded = { web: { spec: (await read('services.yml')).web } };
    write('2', 3);
    assert.deepEqual(
      withRecordedSettings(await read('app.yaml'), { recorded }, 'app.yaml'),
      await read('services.yml'),
    );
  });

test('an annotation sets what the services file does not, for as long as it is there', async () => {
  writeFileSync(join(folder, 'services.yml'), 'web: { from: app.yaml, strategy: { soak_seconds: 5 } }');
  write('1', 2, '{ soak_seconds: 60, canary: { traffic_percent: 10% } }');
  const recorded = { web: { spec: (await read('services.yml')).web } };
  assert.deepEqual(recorded.web.spec.strategy, {
    soak_seconds: 5,
    canary: { instances: 1, traffic_percent: [10] },
  });
  for (const next of [
    undefined,
    'soak_seconds: 1',
    'canary: { instances: 2 }',
    'gate: { query: up, above: 0 }',
  ]) {
    write('2', 2, next);
    assert.deepEqual(
      withRecordedSettings(await read('app.yaml'), { recorded }, 'app.yaml'),
      await read('services.yml'),
    );
  }
});

test('a mistake in the annotation names the file and the key', async () => {
  write('1', 2, 'soak_secnds: 60');
  await assert.rejects(
    read('app.yaml'),
    /app.yaml, line 1 \(Deployment web\): zonewright.dev\/strategy: soak_secnds.*soak_seconds/,
  );
});
