/** Which zones the CLI hardens, which images it refuses for that, and how it reads the audit log. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { CreateTagsCommand } from '@aws-sdk/client-ec2';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { prepareCreateZoneFromSpec } from '../../planning/requests/create-zone.ts';
import { planOperation } from '../../planning/plan-operation.ts';
import type { RequestDependencies } from '../../planning/sources.ts';
import { readAuditLog } from '../../clients/zones/audit-log.ts';
import { BAKE_TAG, HARDENING_TAG, RELEASE_TAG } from '../../domain/image/tags.ts';
import { auditLogPrefix, auditObjectSuffix, auditObjectTime } from '../../domain/store/audit-log.ts';
import type { UpdatePlan } from '../../domain/plans/zone/update.ts';
import { withKubernetesSettings } from '../../domain/zone/spec/new-zone-defaults.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { startCloud, type Cloud } from '../activities/emulator.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { zoneSpec } from '../domain/zone-fixtures.ts';
import { ADMIN, REGION } from '../sandbox/aws-proxy-fixture.ts';
import { ZONEWRIGHT_VERSION } from '../../domain/release.ts';

const bucket = 'hardening-store';
const folder = mkdtempSync(join(tmpdir(), 'zonewright-hardening-'));
let cloud: Cloud;
let sources: RequestDependencies;
before(async () => {
  cloud = await startCloud();
  await cloud.bucket(bucket);
  const context = {
    name: 'cloud',
    temporal: { address: '127.0.0.1:1', namespace: 'dev' },
    aws: { region: REGION, endpoint: cloud.front.url, credentials: ADMIN },
    store: { bucket },
    environment: { name: 'prod', domain: 'prod.example.com' },
    // No name server listens here.
    dns: { resolvers: ['127.0.0.1:1'] },
  };
  sources = { context, temporal: () => Promise.reject(new Error('no Temporal server')) };
});
after(async () => {
  rmSync(folder, { recursive: true });
  await cloud.stop();
});

const put = (Key: string, Body: string | Buffer) =>
  cloud.clients.s3.send(new PutObjectCommand({ Bucket: bucket, Key, Body }));

async function tagImage(supportsHardening: boolean): Promise<void> {
  const tags = {
    [BAKE_TAG]: 'id',
    [RELEASE_TAG]: ZONEWRIGHT_VERSION,
    [HARDENING_TAG]: String(supportsHardening),
  };
  const Tags = Object.entries(tags).map(([Key, Value]) => ({ Key, Value }));
  await cloud.clients.ec2.send(new CreateTagsCommand({ Resources: [cloud.front.sourceImageId], Tags }));
}

const specWith = (hardened: boolean | undefined, zone = 3, more: object = {}): ZoneSpec =>
  withKubernetesSettings(
    zoneSpec({
      zone,
      image: { id: cloud.front.sourceImageId },
      workers: [{ instanceType: 't3.medium', count: 1 }],
      ...more,
    }),
    { hardened },
  );

const create = (hardened?: boolean) =>
  prepareCreateZoneFromSpec(sources, { spec: specWith(hardened, 4) }, 'zone.yaml');

/** Plans an update of a zone whose machines run the tagged image. */
async function update(stored: ZoneSpec, wanted: ZoneSpec) {
  const { manifest = assert.fail() } = activeZone(stored);
  await put(
    manifestKey('zone03'),
    JSON.stringify(manifest).replaceAll(manifest.imageId, cloud.front.sourceImageId),
  );
  const file = join(folder, 'zone.yaml');
  writeFileSync(file, JSON.stringify(wanted));
  return planOperation(sources, 'UpdateZone', { file });
}

const removedBy = ({ document }: { readonly document: object }): string[] =>
  (document as UpdatePlan).moves.flatMap(({ remove }) => remove?.machine ?? []);

const https = { contact: 'ops@example.com' };
const signIn = { issuer: 'https://id.example.com:8443', clientId: 'zone', emailDomains: ['example.com'] };
const withSignIn = (apiServer?: object) =>
  specWith(undefined, 3, {
    border: { instanceType: 't3.small', publicPorts: [80, 443] },
    https,
    signIn: { ...signIn, apiServer },
  });

test('a new zone is hardened unless the zone file says otherwise', async () => {
  await tagImage(true);
  assert.equal((await create()).input.spec.kubernetes.hardened, true);
  assert.equal((await create(false)).input.spec.kubernetes.hardened, false);
});

test('with an image that lacks support, the plan warns, and asking for hardening or OpenID is refused', async () => {
  await tagImage(false);
  const { input, plan } = await create();
  assert.equal(input.spec.kubernetes.hardened, undefined);
  assert.match(plan, /^note: the zone will not be hardened/m);
  const remedy = /an image that supports "kubernetes.hardened".*zone update FILE --image/s;
  await assert.rejects(create(true), remedy);
  await assert.rejects(update(specWith(undefined), specWith(true)), remedy);
  await assert.rejects(update(withSignIn(), withSignIn({})), /an image that supports "signIn.apiServer"/);
});

test('a zone file without the key changes nothing in an existing zone', async () => {
  await tagImage(true);
  for (const stored of [undefined, true])
    assert.ok((await update(specWith(stored), specWith(undefined))).already);
});

test('opting in replaces the director and the worker node, and lets directors write the audit log', async () => {
  await tagImage(true);
  const request = await update(specWith(undefined), specWith(true));
  assert.deepEqual(removedBy(request), ['director-0', 'worker-0']);
  assert.match(JSON.stringify(request.document), /audit\/zone03\/\*_\$\{aws:userid\}\.jsonl\.gz/);
});

test('"signIn.apiServer" replaces only the director, and lets it reach the provider', async () => {
  await tagImage(true);
  const request = await update(withSignIn(), withSignIn({ groups: { platform: 'view' } }));
  assert.deepEqual(removedBy(request), ['director-0']);
  assert.match(request.plan, /\+ out tcp 8443 to 0\.0\.0\.0\/0 \(OpenID provider\)/);
  assert.throws(() => withSignIn({ groups: { platform: 'root' } }), /"cluster-admin", "edit" or "view"/);
});

test('the plan says that machines are replaced for extra kubelet and API server settings', async () => {
  const plain = specWith(undefined);
  for (const [key, settings, role] of [
    ['kubelet', { maxPods: 60 }, 'worker'],
    ['apiServer', { v: 2 }, 'director'],
  ] as const) {
    const spec = { ...plain, kubernetes: { ...plain.kubernetes, [key]: settings } };
    await tagImage(true);
    const request = await update(plain, spec);
    assert.deepEqual(removedBy(request), [`${role}-0`]);
    assert.match(
      request.plan,
      new RegExp(`${role}s are replaced to change their configuration: ${key}$`, 'm'),
    );
  }
});

test('the audit log is read in order and without repetitions, from the given time and zone on', async () => {
  const at = (minute: number): Date => new Date(Date.UTC(2026, 0, 1, 23, 55 + minute));
  const event = (minute: number) => ({
    auditID: `${minute}`,
    stageTimestamp: at(minute).toISOString(),
    user: {},
  });
  const keyOf = (zone: string, minute: number, director: string) =>
    auditLogPrefix(zone) + auditObjectTime(at(minute)) + auditObjectSuffix(director);
  const upload = (key: string, ...minutes: number[]) =>
    put(key, gzipSync(`${minutes.map((minute) => JSON.stringify(event(minute))).join('\n')}\n{"half":`));
  await put(keyOf('zone03', 1, 'a'), 'too old to be read');
  await upload(keyOf('zone03', 4, 'a'), 1, 4);
  await upload(keyOf('zone03', 8, 'a'), 4, 6, 7);
  await upload(keyOf('zone03', 9, 'b'), 3);
  await put(keyOf('zone03', 9, 'c'), 'damaged');
  await upload(keyOf('zone04', 9, 'd'), 9);
  const unreadable: string[] = [];
  const events = await readAuditLog(cloud.clients, {
    bucket,
    zone: 'zone03',
    since: at(2),
    matches: ({ auditID }) => auditID !== '7',
    onUnreadable: (key) => unreadable.push(key),
  });
  assert.deepEqual(events, [3, 4, 6].map(event));
  assert.deepEqual(unreadable, [keyOf('zone03', 9, 'c')]);
});
