/** Credentials in URLs of zone files, services.yml and recipes are used locally, and never stored in a workflow input. */
import { PutObjectCommand } from '@aws-sdk/client-s3';
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { inspect } from 'node:util';
import { planOperation } from '../../planning/plan-operation.ts';
import { packRecipe } from '../../planning/recipes/pack.ts';
import type { RequestDependencies } from '../../planning/sources.ts';
import { temporalUiLink } from '../../connections/contexts.ts';
import { withWarningsSentTo } from '../../connections/warnings.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { emptyServicesRecord, servicesRecordKey } from '../../domain/services/state/record.ts';
import { manifestKey, type ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { startCloud, type Cloud } from '../activities/emulator.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { recordedService } from '../domain/recorded-service.ts';
import { zoneSpec } from '../domain/zone-fixtures.ts';
import { ADMIN, REGION } from '../sandbox/aws-proxy-fixture.ts';

const AT = '2026-02-01T11:00:00.000Z';
const bucket = 'credentials-store';
const folder = mkdtempSync(join(tmpdir(), 'zonewright-credentials-'));
const EXAMPLES = join(import.meta.dirname, '../../examples/resources');
const archive = execFileSync('tar', ['-czf', '-', '-C', EXAMPLES, 'greeter']);

/** Serves the chart's archive to requests with the password "hunter2/@" or the token "hunter2". */
const server = createServer(({ headers, url }, response) => {
  const isKnown =
    headers.authorization === `Basic ${btoa('ada:hunter2/@')}` || url?.endsWith('?token=hunter2');
  response.writeHead(isKnown ? 200 : 401).end(isKnown ? archive : '');
});
const host = (): string => `127.0.0.1:${(server.address() as AddressInfo).port}`;
const privateUrls = (): string[] => [
  `http://ada:hunter2%2F%40@${host()}/a.tgz`,
  `http://${host()}/a.tgz?token=hunter2`,
];

let cloud: Cloud;
let sources: RequestDependencies;
const warnings: string[] = [];

before(async () => {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  cloud = await startCloud();
  await cloud.bucket(bucket);
  const context = {
    name: 'cloud',
    temporal: { address: '127.0.0.1:1', namespace: 'dev' },
    aws: { region: REGION, endpoint: cloud.front.url, credentials: ADMIN },
    store: { bucket },
    environment: { name: 'prod', domain: 'prod.example.com' },
    dns: { resolvers: ['127.0.0.1:1'] },
  };
  // This wrapper records Helm's arguments, which every local user could see.
  const script = `#!/bin/sh\necho "$@" >> ${folder}/arguments\nexec ${await obtainToolByName('helm')} "$@"\n`;
  writeFileSync(join(folder, 'helm'), script, { mode: 0o755 });
  const tool = async (name: string): Promise<string> => join(folder, name);
  sources = {
    context,
    tool,
    temporal: () => Promise.reject(new Error('no Temporal server')),
    progress: (line: string) => void warnings.push(line),
  } as unknown as RequestDependencies;
});
after(async () => {
  server.close();
  rmSync(folder, { recursive: true });
  await cloud.stop();
});

function written(name: string, document: object): string {
  writeFileSync(join(folder, name), JSON.stringify(document));
  return join(folder, name);
}

const put = (Key: string, document: unknown): Promise<unknown> =>
  cloud.clients.s3.send(new PutObjectCommand({ Bucket: bucket, Key, Body: JSON.stringify(document) }));

async function putZone(changes: object): Promise<ZoneManifest> {
  const { manifest: zone = assert.fail() } = activeZone(changes);
  await put(manifestKey(zone.zone), { ...zone, createdAt: AT, imageId: cloud.front.sourceImageId });
  return zone;
}

const refusal = (message: RegExp) => (error: unknown) => {
  assert.ok(error instanceof InvalidInput, String(error));
  assert.match(error.message, message);
  assert.doesNotMatch(inspect(error, { depth: 8 }), /hunter2/);
  return true;
};

const create = (changes: object) =>
  planOperation(sources, 'CreateZone', {
    file: written('new.yaml', {
      ...zoneSpec(),
      zone: 7,
      image: { id: cloud.front.sourceImageId },
      ...changes,
    }),
  });
const withChart = (chart: string, greeting = 'hi'): object => ({
  resources: [{ name: 'hello', chart, values: { greeting } }],
});

test('a new zone with a credential that would be stored is refused, and the error names the alternative', async () => {
  const url = 'https://ada:hunter2@example.com/';
  for (const [changes, message] of [
    [
      { monitoring: true, alerts: [{ webhook: url }] },
      /alerts\[0\]\.webhook: "https:\/\/\*\*\*@.*alertmanager\.yml/,
    ],
    [{ monitoring: true, alerts: [{ webhook: 'https://example.com/?token=hunter2' }] }, /alertmanager\.yml/],
    [{ https: { contact: 'ops@example.com', directory: url } }, /https\.directory: .*account key/],
    [withChart(`oci://ada:hunter2@${host()}/a`), /resources\[0\]\.chart: .*helm registry login/],
    [withChart('chart', url), /resources\[0\]\.values\.greeting: .*Secret/],
  ] as const)
    await assert.rejects(create(changes), refusal(message));
});

test('the refusal names a setting, with which the URL is used as written and a warning is printed', async (t) => {
  const webhook = 'https://example.com/?token=hunter2';
  const zone = { monitoring: true, alerts: [{ webhook }] };
  await assert.rejects(create(zone), refusal(/ZONEWRIGHT_ALLOW_URL_CREDENTIALS=1/));
  process.env['ZONEWRIGHT_ALLOW_URL_CREDENTIALS'] = '1';
  t.after(() => delete process.env['ZONEWRIGHT_ALLOW_URL_CREDENTIALS']);
  const lines: string[] = [];
  const { input, plan } = await withWarningsSentTo(
    (line) => lines.push(line),
    () => create(zone),
  );
  assert.partialDeepStrictEqual(input.spec.alerts, [{ webhook }]);
  assert.match(lines.join(), /alerts\[0\]\.webhook has a credential/);
  assert.doesNotMatch(plan + lines.join(), /hunter2/);
});

test("a private chart is rendered, and its credential is neither in the request nor among Helm's arguments", async () => {
  for (const url of privateUrls()) {
    const { input, plan, document } = await create(withChart(url));
    assert.equal(input.spec.resources?.[0]?.chart, `http://${host()}/a.tgz`);
    assert.match(plan, /hello +1 \w+, 1 \w+/);
    assert.doesNotMatch(JSON.stringify([input, plan, document]), /hunter2/);
  }
  assert.doesNotMatch(readFileSync(join(folder, 'arguments'), 'utf8'), /hunter2/);
  await assert.rejects(create(withChart(`http://bob:hunter2@${host()}/a.tgz`)), refusal(/status 401/));
});

test('a zone is updated from the file that it was created from, whichever release stored it', async () => {
  const [url = ''] = privateUrls();
  for (const chart of [`http://${host()}/a.tgz`, url]) {
    const zone = await putZone(withChart(chart));
    warnings.length = 0;
    const { input } = await planOperation(sources, 'UpdateZone', {
      file: written('zone.yaml', { ...zone.spec, ...withChart(url) }),
    });
    assert.equal(input.spec.resources?.[0]?.chart, chart);
    assert.equal(
      warnings.some((line) => line.includes('resources[0].chart has a credential')),
      chart === url,
    );
  }
});

test("a new credential in a service's URL is refused, and an existing one only causes a warning", async () => {
  const service = (DATABASE: string) => ({
    containers: [{ name: 'app', image: 'app:1', port: 80, environment: { DATABASE } }],
  });
  const old = service('postgres://ada:earlier@db/shop');
  await putZone({});
  await put(servicesRecordKey('zone03'), {
    ...emptyServicesRecord('zone03', AT, AT),
    services: { web: recordedService('web', old) },
  });
  const file = written('services.yml', { web: service('postgres://ada:hunter2@db/shop') });
  const refused = refusal(/web\.containers\[0\]\.environment\.DATABASE: .*zonewright secret set/);
  await assert.rejects(planOperation(sources, 'ApplyServices', { file, zone: 'zone03' }), refused);
  await assert.rejects(
    planOperation(sources, 'RollingServiceUpdate', { zone: 'zone03', service: 'web', file }),
    refused,
  );

  await planOperation(sources, 'ApplyServices', {
    file: written('services.yml', { web: old }),
    zone: 'zone03',
  });
  assert.match(warnings.at(-1) ?? '', /^warning: .*environment\.DATABASE has a credential/);
});

function pack(recipe: object): ReturnType<typeof packRecipe> {
  written('recipe.yaml', { name: 'web', instanceType: 't3.small', ...recipe });
  return packRecipe(folder, { resolveTool: sources.tool, cache: mkdtempSync(join(folder, 'cache-')) });
}

test("a recipe's private file is downloaded, and the builder is not given its credential", async () => {
  const sha256 = createHash('sha256').update(archive).digest('hex');
  for (const url of privateUrls()) {
    const { archivePath } = await pack({ files: [{ to: '/opt/a.tgz', url, sha256 }] });
    const { files } = JSON.parse(execFileSync('tar', ['-xzOf', archivePath, 'recipe.json']).toString());
    assert.equal(files[0].url, `http://${host()}/a.tgz`);
    await assert.rejects(
      pack({ files: [{ to: '/a', url, sha256: '0'.repeat(64) }] }),
      refusal(/the checksum of/),
    );
  }
  const commands = [{ run: `curl ${privateUrls()[0]}` }];
  await assert.rejects(pack({ test: { commands } }), refusal(/test\.commands\[0\]\.run: /));
});

test('a link to the Temporal UI has no password', () => {
  const temporal = { ...sources.context.temporal, ui: 'https://ada:hunter2@ui.example.com/' };
  assert.equal(
    temporalUiLink({ ...sources.context, temporal }, { id: 'a', runId: 'b' }),
    'https://ui.example.com/namespaces/dev/workflows/a/b/user-metadata',
  );
});
