/** A service that an earlier release accepted can still be changed, even if a file with the same spec is now refused. */
import { PutObjectCommand } from '@aws-sdk/client-s3';
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { planOperation } from '../../planning/plan-operation.ts';
import type { RequestDependencies } from '../../planning/sources.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { emptyServicesRecord, servicesRecordKey } from '../../domain/services/state/record.ts';
import { revisionsKey } from '../../domain/services/state/revisions.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { startCloud } from '../activities/emulator.ts';
import { recordedService } from '../domain/recorded-service.ts';
import { activeZone } from '../domain/zone-fixtures.ts';
import { ADMIN, REGION } from '../sandbox/aws-proxy-fixture.ts';

const AT = '2026-02-01T11:00:00.000Z';
const ZONE = 'zone03';
const BUCKET = 'recorded-store';
/** Earlier releases accepted any text here and ignored it. */
const extra_san = ['My_Web'];

suite('a recorded service whose spec is no longer valid in a file', () => {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-recorded-'));
  let cloud: Awaited<ReturnType<typeof startCloud>>;
  let sources: RequestDependencies;

  before(async () => {
    cloud = await startCloud();
    await cloud.bucket(BUCKET);
    const context = {
      name: 'cloud',
      temporal: { address: '127.0.0.1:1', namespace: 'dev' },
      aws: { region: REGION, endpoint: cloud.front.url, credentials: ADMIN },
      store: { bucket: BUCKET },
      environment: { name: 'prod', domain: 'prod.example.com' },
    };
    sources = {
      context,
      temporal: () => Promise.reject(new Error('no Temporal server')),
    } as RequestDependencies;
    const web = recordedService('web', { num_instances: 2, service_credentials: [{ name: 'web' }] });
    const [credential = assert.fail()] = web.spec.service_credentials;
    const spec = { ...web.spec, service_credentials: [{ ...credential, extra_san }] };
    // Service files are validated more strictly in a zone with HTTPS.
    const zone = activeZone({ https: { contact: 'ops@example.com' } }, AT);
    const made = zone.made.map((one) =>
      one.kind === 'node-admission' ? { ...one, plan: { instanceId: one.step, labels: {} } } : one,
    );
    const before = { ...spec, drain_seconds: 7 };
    const about = { version: 'v', actor: 'ada', reason: '', operation: 'x', at: AT };
    const revisions = [before, spec].map((one, at) => ({ ...about, revision: at + 1, spec: one }));
    for (const [Key, document] of [
      [manifestKey(ZONE), { ...zone, made }],
      [
        servicesRecordKey(ZONE),
        { ...emptyServicesRecord(ZONE, AT, AT), services: { web: { ...web, spec } } },
      ],
      [revisionsKey(ZONE, 'web'), { format: 1, zoneCreatedAt: AT, revisions }],
    ] as const)
      await cloud.clients.s3.send(
        new PutObjectCommand({ Bucket: BUCKET, Key, Body: JSON.stringify(document) }),
      );
  });
  after(async () => {
    rmSync(folder, { recursive: true });
    await cloud.stop();
  });

  for (const [name, prepare] of [
    [
      'scaled',
      () => planOperation(sources, 'RollingServiceUpdate', { zone: ZONE, service: 'web', instances: 3 }),
    ],
    [
      'restarted',
      () => planOperation(sources, 'RollingServiceUpdate', { zone: ZONE, service: 'web', restart: true }),
    ],
    [
      'rolled back',
      () => planOperation(sources, 'RollingServiceUpdate', { zone: ZONE, service: 'web', rollback: true }),
    ],
    [
      'given another image',
      () => planOperation(sources, 'RollingServiceUpdate', { zone: ZONE, service: 'web', image: ['web:2'] }),
    ],
  ] as const)
    test(`can be ${name} and keeps the old value`, async () => {
      const { input } = await prepare();
      assert.deepEqual(input.spec.service_credentials?.[0]?.extra_san, extra_san);
    });

  test('is refused when read from a file, or scaled to an invalid count', async () => {
    const file = join(folder, 'services.yml');
    const containers = [{ name: 'app', image: 'app:1', port: 80 }];
    writeFileSync(
      file,
      JSON.stringify({ web: { containers, service_credentials: [{ name: 'web', extra_san }] } }),
    );
    const refused = (message: RegExp) => (error: unknown) =>
      error instanceof InvalidInput && message.test(error.message);
    await assert.rejects(
      planOperation(sources, 'RollingServiceUpdate', { zone: ZONE, service: 'web', file }),
      refused(/extra_san\[0\]: "My_Web"/),
    );
    await assert.rejects(
      planOperation(sources, 'RollingServiceUpdate', { zone: ZONE, service: 'web', instances: 'many' }),
      refused(/instances: "many" — expected a whole number such as 8, or "all"/),
    );
  });
});
