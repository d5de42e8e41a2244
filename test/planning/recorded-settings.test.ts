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
const write = (tag, replicas) =>
  writeFileSync(join(folder, 'app.yaml'), asYaml([deployment('web', { tag, spec: { replicas } })]));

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
