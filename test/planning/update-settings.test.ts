/** What `zone update` plans and refuses when settings or resources change. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, before, beforeEach, test } from 'node:test';
import { CreateTagsCommand } from '@aws-sdk/client-ec2';
import { CreateAliasCommand, CreateKeyCommand } from '@aws-sdk/client-kms';
import { planOperation } from '../../planning/plan-operation.ts';
import type { OperationRequest } from '../../planning/request.ts';
import type { RequestDependencies } from '../../planning/sources.ts';
import { prepareSettingsUpdate, type SettingsOptions } from '../../planning/updates/update-settings.ts';
import { readObjectText, writeObjectText } from '../../connections/zone-store.ts';
import { AGENTS } from '../../domain/agents.ts';
import { AGENTS_TAG, BAKE_TAG, RELEASE_TAG } from '../../domain/image/tags.ts';
import { parse } from '../../domain/input/parse.ts';
import { operations } from '../../domain/operations.ts';
import { assertServicesAllowSettings } from '../../domain/plans/service/needed-settings.ts';
import { ZONEWRIGHT_VERSION } from '../../domain/release.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { renderedResourcesKey } from '../../domain/zone/kubernetes/initial-resources.ts';
import { withSettings } from '../../domain/zone/layout/former-settings.ts';
import { manifestWithRequest, withSettingsFinished } from '../../domain/plans/zone/update-settings.ts';
import { planUpdate, summarizeUpdatePlan } from '../../domain/plans/zone/update.ts';
import type { ZoneSpecInput } from '../../domain/zone/spec/spec.ts';
import { manifestKey, withManifestEntry, type ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { startCloud, type Cloud } from '../activities/emulator.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { zoneSpec } from '../domain/zone-fixtures.ts';
import { ADMIN, REGION } from '../sandbox/aws-proxy-fixture.ts';

type Settings = Partial<ZoneSpecInput>;

const bucket = 'settings-store';
const folder = mkdtempSync(join(tmpdir(), 'zonewright-settings-'));
const https = { contact: 'ops@example.com' };
const signIn = { issuer: 'https://id.example.com', clientId: 'zone03', emailDomains: ['*'] };
const warnings: string[] = [];
let cloud: Cloud;
let sources: RequestDependencies;
let manifest: ZoneManifest;

before(async () => {
  cloud = await startCloud();
  await cloud.bucket(bucket);
  const { KeyMetadata } = await cloud.clients.kms.send(new CreateKeyCommand({}));
  await cloud.clients.kms.send(
    new CreateAliasCommand({ AliasName: 'alias/zonewright', TargetKeyId: KeyMetadata?.KeyId }),
  );
  const context = {
    name: 'cloud',
    temporal: { address: '127.0.0.1:1', namespace: 'prod' },
    zoneProxy: { address: 'proxy.example.com:7300', listen: '127.0.0.1:1' },
    aws: { region: REGION, endpoint: cloud.front.url, credentials: ADMIN },
    store: { bucket },
    environment: { name: 'prod', domain: 'prod.example.com' },
  };
  const temporal = () => Promise.reject(new Error('no Temporal here'));
  const progress = (line: string) => warnings.push(line);
  sources = { context, temporal, progress, tool: obtainToolByName } as unknown as RequestDependencies;
});
beforeEach(async () => {
  await tagImage();
  await store(zoneWith({}));
});
after(async () => {
  rmSync(folder, { recursive: true });
  await cloud.stop();
});

async function tagImage(without = ''): Promise<void> {
  const agents = Object.keys(AGENTS).filter((name) => name !== without);
  const tags = { [BAKE_TAG]: 'id', [RELEASE_TAG]: ZONEWRIGHT_VERSION, [AGENTS_TAG]: agents.join(' ') };
  const Tags = Object.entries(tags).map(([Key, Value]) => ({ Key, Value }));
  await cloud.clients.ec2.send(new CreateTagsCommand({ Resources: [cloud.front.sourceImageId], Tags }));
}

const specWith = (settings: Settings) =>
  zoneSpec({
    workers: [{ instanceType: 't3.medium', count: 1 }],
    image: { id: cloud.front.sourceImageId },
    ...settings,
  });

function zoneWith(settings: Settings): ZoneManifest {
  const zone = activeZone(specWith(settings)).manifest ?? assert.fail();
  return JSON.parse(JSON.stringify(zone).replaceAll(zone.imageId, cloud.front.sourceImageId)) as ZoneManifest;
}

async function store(next: ZoneManifest): Promise<void> {
  manifest = next;
  await writeObjectText(cloud.clients, bucket, manifestKey('zone03'), JSON.stringify(next));
}

function write(name: string, text: string): string {
  mkdirSync(dirname(join(folder, name)), { recursive: true });
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

const plan = (settings: Settings, options?: SettingsOptions) =>
  planOperation(sources, 'UpdateZone', {
    file: write('zone.yaml', JSON.stringify(specWith(settings))),
    ...options,
  });

/** Plans an update of `resources`, and records it as the operation does when it starts, or when it has finished. */
async function update(
  resources: Settings['resources'],
  until: 'started' | 'finished' = 'finished',
  reapply?: string[],
) {
  const request = await plan(resources ? { resources } : {}, { reapply });
  await request.provide?.();
  const sent: unknown = JSON.parse(JSON.stringify({ ...request.input, actor: 'alice' }));
  const { zone: _, ...input } = parse(operations.UpdateZone.input, sent, 'the input');
  const { hash, settings } = planUpdate(manifest, input, nodeUserData);
  assert.equal(hash, request.hash, 'a worker computes the same plan');
  const started = manifestWithRequest(manifest, input);
  const finished = [...(settings?.first ?? []), ...(settings?.last ?? [])].reduce(
    (all, one) => withManifestEntry(all, { ...one, former: [] }, all.updatedAt),
    withSettingsFinished(started),
  );
  await store(until === 'started' ? started : finished);
  const lines = /^resources:\n((?: {2}.*\n)+)/m.exec(request.plan)?.[1] ?? '';
  return { ...request, lines: lines.split('\n').flatMap((line) => line.trim() || []) };
}

/** Writes a manifest with objects such as `ConfigMap/a`. */
const objects = (file: string, ...all: string[]) => {
  const documents = all.map((one) => {
    const [kind, name, keep] = one.split('/');
    const apiVersion = kind === 'ClusterRole' ? 'rbac.authorization.k8s.io/v1' : 'v1';
    const annotations = keep === undefined ? undefined : { 'helm.sh/resource-policy': keep };
    return JSON.stringify({ apiVersion, kind, metadata: { name, annotations } });
  });
  write(file, documents.join('\n'));
};
const web = { name: 'web', path: 'web.yaml' };
const db = { name: 'db', path: 'db.yaml' };

test('a plan shows a changed value, and when its window opens', async () => {
  const workers = [{ instanceType: 't3.medium', count: 1, maxSurge: 2 }];
  const day = new Date().getUTCDay() === 3 ? 'Sat' : 'Wed';
  const { plan: text } = await plan({ workers }, { window: `${day} 12:00-13:00 Asia/Tokyo` });
  assert.match(text, /^workers\[0\].maxSurge: \(not set\) → 2$/m);
  assert.match(text, /opens on (Sat|Wed) \S+ 12:00:00 Asia\/Tokyo \(\1 \S+ 03:00:00 UTC\)$/m);
  for (const name of ['BST', 'IST', 'cst'])
    await assert.rejects(plan({ workers }, { window: `Sat 02:00-06:00 ${name}` }), /several meanings/);
});

test('the plan of turning on https shows the permissions, the record and the one machine that is replaced', async () => {
  const { plan: text, destroys } = await plan({ https });
  assert.match(text, /^https is turned on\nborders are replaced to change their configuration: https$/m);
  assert.match(text, /^the IAM policy of borders:\n {2}\+ s3:GetObject, s3:PutObject on .*\/https\/\*$/m);
  assert.match(text, /^the DNS records:\n {2}\+ \*\.zone03\.prod\.example\.com A$/m);
  assert.doesNotMatch(String(destroys), /director|worker/);
});

test('another zone proxy in the context is only mentioned, unless the command asks for it', async () => {
  const untouched = await plan({});
  assert.ok(untouched.already);
  assert.match(untouched.plan, /another zone proxy address.*--zone-proxy/);
  const moved = await plan({}, { zoneProxy: true });
  assert.equal(moved.input.temporal?.address, 'proxy.example.com:7300');
  assert.match(moved.plan, /^ {2}\+ out tcp 7300/m);
  assert.match(moved.plan, /^at the end, the security group rules of borders:\n {2}− out tcp 7233/m);
});

test('the zone proxy cannot change together with steps that need the old border', async () => {
  const { border } = zoneSpec();
  for (const settings of [{ monitoring: true }, { labels: { a: 'b' } }, { border: { ...border, count: 2 } }])
    await assert.rejects(plan(settings, { zoneProxy: true }), /change the zone proxy first/);
});

test('an image that cannot support the settings is refused, unless a recipe can yield another', async () => {
  await tagImage('sign-in');
  await assert.rejects(plan({ https, signIn }), /an image with the agent "sign-in".*name a new image/);
});

test('an image that only the borders need replaces no other machine, until the zone asks for a new image', async () => {
  await tagImage('sign-in');
  const image = { recipe: 'builtin:zone' };
  const zone = zoneWith({ image });
  const spec = specWith({ image, https, signIn });
  const prepare = (from: ZoneManifest, keepsImage: boolean) =>
    prepareSettingsUpdate(sources, from, { file: 'zone.yaml', written: spec, spec }, { keepsImage });
  const removed = (from: ZoneManifest, request: object) =>
    summarizeUpdatePlan(
      planUpdate(from, { ...request, spec, imageId: 'ami-0b' }, nodeUserData),
    ).moves.flatMap(({ remove = [] }) => remove);
  const { needsImage, request } = await prepare(zone, true);
  assert.ok(needsImage);
  assert.deepEqual(removed(zone, request), ['border-0']);
  const next = manifestWithRequest(zone, { ...request, spec, imageId: 'ami-0b' });
  assert.deepEqual(removed(next, (await prepare(next, true)).request), ['border-0']);
  assert.deepEqual(removed(next, (await prepare(next, false)).request), [
    'director-0',
    'border-0',
    'worker-0',
  ]);
});

test('an update that reverts an interrupted one takes back its permissions and records', async () => {
  const wanted = { spec: specWith({ https }), imageId: manifest.imageId };
  const { first = [] } = planUpdate(manifest, wanted, nodeUserData).settings ?? {};
  const made = manifest.made.map((entry) => first.find(({ step }) => step === entry.step) ?? entry);
  await store(withSettings({ ...manifest, made, settingsUpdate: {} }, wanted));
  const { plan: text, destroys = [] } = await plan({});
  assert.match(text, /− s3:GetObject, s3:PutObject on .*\/https\/\*.*− \*\.zone03/s);
  assert.deepEqual(destroys, []);
});

test('a setting that a service needs cannot be taken away', async () => {
  const containers = [{ name: 'app', image: 'app:1', port: 80 }];
  const endpoint = (name: string, more: object) => ({
    containers,
    public_endpoints: [{ name, port: 80, scheme: 'http', ...more }],
  });
  const specs = parse(
    servicesSchema,
    {
      plain: endpoint('plain', {}),
      staff: endpoint('staff', { enable_sso_proxy: true }),
      shop: { containers, oauth2_clients: [{ name: 'shop' }] },
      gated: { containers, strategy: { gate: { query: 'up', below: 1 } } },
    },
    'the test',
  );
  const safe = { ...specs['plain'], public_endpoints: [{ scheme: 'https' }] };
  const recorded = Object.fromEntries(
    Object.entries({ ...specs, safe }).map(([name, spec]) => [name, { spec }]),
  );
  const all = { https, signIn, monitoring: true };
  const check = (settings: Settings) =>
    assertServicesAllowSettings(zoneWith(all), specWith(settings), async () => ({ recorded }) as never);
  await check({ ...all, signIn: { ...signIn, clientId: 'other' } });
  await assert.rejects(
    check({ ...all, signIn: { ...signIn, issuer: 'https://other.example.com' } }),
    /"oauth2_clients": shop;/,
  );
  await assert.rejects(
    check({}),
    /"scheme: https": safe;.*"enable_sso_proxy": staff;.*: shop;.*"prometheus": gated;/s,
  );
});

test('entries are added, changed and removed, and only what no entry has any more is deleted', async () => {
  objects(
    'web.yaml',
    'ConfigMap/a',
    'ConfigMap/moves',
    'ClusterRole/r',
    'PersistentVolumeClaim/data',
    'Secret/s/keep',
  );
  objects('db.yaml', 'ConfigMap/db');
  assert.deepEqual((await update([web, db])).input.resources?.added, ['web', 'db']);
  assert.ok((await update([web, db])).already);

  objects('db.yaml', 'ConfigMap/db', 'ConfigMap/moves');
  assert.deepEqual((await update([web, db])).lines, ['± db: 2 ConfigMap']);
  const moved = await update([{ ...web, namespace: 'other' }, db]);
  assert.deepEqual(moved.lines.slice(1), [
    'deleted from the cluster: ConfigMap a',
    'left in the cluster: Secret s, PersistentVolumeClaim data',
  ]);
  const digest = moved.input.resources?.apply.at(-1)?.digest ?? '';
  const deletion = await readObjectText(cloud.clients, bucket, renderedResourcesKey(digest));
  assert.match(deletion ?? '', /"name":"a","namespace":"default".*"action":"delete"/);
  assert.deepEqual((await update([db])).lines, [
    '− web',
    'deleted from the cluster: ClusterRole r, ConfigMap moves, ConfigMap a',
    'left in the cluster: Secret s, PersistentVolumeClaim data, Namespace other',
  ]);
});

test('reverting an interrupted change applies the entry again, and deletes what the change may have created', async () => {
  objects('web.yaml', 'ConfigMap/a');
  await update([web]);
  objects('web.yaml', 'ConfigMap/b');
  await update([web], 'started');
  objects('web.yaml', 'ConfigMap/a');
  assert.deepEqual((await update([web])).lines, [
    '± web: 1 ConfigMap',
    'deleted from the cluster: ConfigMap b',
  ]);
});

test('a missing file fails only an update that changes or names its entry', async () => {
  objects('web.yaml', 'ConfigMap/a');
  await update([web]);
  assert.deepEqual((await update([web], 'finished', ['web'])).lines, ['± web: 1 ConfigMap']);
  await assert.rejects(update([web], 'finished', ['wab']), /--reapply.*"wab".*"resources": web/);
  rmSync(join(folder, 'web.yaml'));
  assert.ok((await update([web])).already);
  assert.match(warnings.at(-1) ?? '', /"resources" are left as they are.*web\.yaml/s);
  await assert.rejects(update([{ ...web, namespace: 'other' }]), /web\.yaml/);
});

test('an entry that release 0.2.0 rendered is left alone until the zone file changes it', async () => {
  objects('web.yaml', 'ConfigMap/a');
  const zone = zoneWith({ resources: [web] });
  const resources = [{ name: 'web', digest: 'b'.repeat(64), kinds: { ConfigMap: 1 } }];
  await store({ ...zone, facts: zone.facts && { ...zone.facts, resources } });
  assert.ok((await plan({ resources: [web] })).already);
});

test("a controller's role is not removed unless the cluster is known to have nothing that needs it", async () => {
  await store(zoneWith({ resources: [{ ...web, role: 'ebs-csi' }] }));
  await assert.rejects(plan({}), /"role: ebs-csi" while the cluster has PersistentVolumes \(now: unknown/);
});

test('a changed chart runs its upgrade hooks, not its install hooks, and its secret values are not stored', async () => {
  const hook = (event: string) =>
    `apiVersion: v1\nkind: ConfigMap\nmetadata: { name: ${event}, annotations: { helm.sh/hook: ${event} } }`;
  write('chart/Chart.yaml', 'apiVersion: v2\nname: db\nversion: 1.0.0');
  const secret =
    'apiVersion: v1\nkind: Secret\nmetadata: { name: {{ .Values.name }} }\nstringData: { a: {{ .Values.word }} }';
  write('chart/templates/all.yaml', [hook('pre-install'), hook('pre-upgrade'), secret].join('\n---\n'));
  const appliedBy = async (name: string) => {
    const { input } = await update([{ name: 'db', chart: 'chart', values: { name, word: 'hunter2' } }]);
    assert.doesNotMatch(JSON.stringify(input), /hunter2/);
    const digest = input.resources?.apply[0]?.digest ?? '';
    return (await readObjectText(cloud.clients, bucket, renderedResourcesKey(digest)))?.match(
      /"name":"pre-\w+"/g,
    );
  };
  assert.deepEqual(await appliedBy('one'), ['"name":"pre-install"']);
  assert.deepEqual(await appliedBy('two'), ['"name":"pre-upgrade"']);
  assert.equal(await appliedBy('two'), undefined);
});

const LOGS = 'all stored logs of the zone, and the metrics stored on border-0';
const METRICS = 'the metrics stored on border-1';
const twoBorders = { border: { ...zoneSpec().border, count: 2 } };

/** The terminal shows only the plan, and Slack shows `destroys` above it. */
function assertLosses({ plan: text, destroys = [] }: OperationRequest, ...expected: string[]): void {
  const isAboutThem = (line: string): boolean => /stored/.test(line);
  const inPlan = text.split('\n').filter(isAboutThem);
  assert.deepEqual(
    inPlan.toSorted(),
    expected.map((data) => `deletes ${data}`),
  );
  assert.deepEqual(destroys.filter(isAboutThem).toSorted(), expected);
}

test('a plan names the logs and metrics on the borders that it deletes', async () => {
  const monitored = { ...twoBorders, monitoring: true };
  const zone = 'zone03';
  await tagImage(ZONEWRIGHT_VERSION);
  await store(zoneWith(monitored));
  assertLosses(await planOperation(sources, 'NodeReplace', { zone, node: 'border-0' }), LOGS);
  assertLosses(await planOperation(sources, 'NodeReplace', { zone, node: 'border-1' }), METRICS);
  assertLosses(await planOperation(sources, 'NodeRemove', { zone, node: 'border-0', last: true }), LOGS);
  assertLosses(await planOperation(sources, 'NodeRemove', { zone, node: 'director-0', last: true }));
  assertLosses(await plan({ ...monitored, https }), LOGS, METRICS);
  assertLosses(await plan({ monitoring: true }), METRICS);
  assertLosses(await plan(twoBorders), LOGS, METRICS);
});

test('a border stores logs and metrics if it was launched with monitoring, whatever an unfinished update has recorded', async () => {
  const replace = () => planOperation(sources, 'NodeReplace', { zone: 'zone03', node: 'border-0' });
  await tagImage(ZONEWRIGHT_VERSION);
  for (const monitoring of [true, false]) {
    const zone = zoneWith({ monitoring });
    await store(withSettings(zone, { spec: specWith({ monitoring: !monitoring }), imageId: zone.imageId }));
    assertLosses(await replace(), ...(monitoring ? [LOGS] : []));
  }
});
