import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { parse } from 'yaml';
import { servicesSchema } from '../../../domain/services/spec/spec.ts';
import { zonewright } from './cli.ts';

const convert = (file: string) =>
  zonewright(['pki', 'convert', join(import.meta.dirname, '../../../examples', file)]);

test('pki convert turns a PKICatalog into valid service_credentials, and lists everything that it omits', async () => {
  const { stdout } = await convert('pki-catalog.yaml');
  const { web } = servicesSchema.parse({
    web: { ...parse(stdout), containers: [{ name: 'web', image: 'web:1', port: 80 }] },
  });
  assert.deepEqual(
    web?.service_credentials.map((one) => [one.name, one.enable_server, one.extra_san]),
    [
      ['orders', true, ['checkout', 'orders']],
      ['auditor', false, []],
    ],
  );
  assert.match(stdout, /^# kubernetes\/kubelet-a → kubelet-client/m);
  assert.match(stdout, /without CN orders, 192.0.2.7, orders.shop.svc.cluster.local$/m);
  assert.match(stdout, /without CN auditor, group readers$/m);
  assert.match(stdout, /^# receipts → a secret/m);
});

test('pki convert refuses a file without a PKICatalog', async () => {
  const { code, stderr } = await convert('zone.yaml');
  assert.equal(code, 2);
  assert.match(stderr, /expected "promenade\/PKICatalog\/v1"/);
});
