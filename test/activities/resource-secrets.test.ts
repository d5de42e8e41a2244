/** Follows a Secret in the initial resources from Helm, via the zone store, pki worker and border, to an API server. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import { storedResourceMutations } from '../../activities/zone/initial-resource-mutations.ts';
import { storeMutations } from '../../activities/store/store-mutations.ts';
import { createAwsClients, type WorkerAwsClients } from '../../activities/cloud/aws/clients.ts';
import { connectKubernetes } from '../../activities/cloud/kubernetes/client.ts';
import { readManifestOrThrow } from '../../activities/cloud/store/zone-manifests.ts';
import { putObject, readObject, listObjectVersions } from '../../activities/cloud/store/objects.ts';
import { authorityHandler } from '../../activities/pki/authority-handler.ts';
import { machineCertificatesHandler } from '../../activities/pki/machine-certificates-handler.ts';
import { deliverResourceSecrets } from '../../activities/pki/resource-secrets.ts';
import { generateKey, createSigningRequest } from '../../agents/host/key-pairs.ts';
import { prepareZoneSpecForUpdate } from '../../planning/input/credentials-in-files.ts';
import type { RequestDependencies } from '../../planning/sources.ts';
import { prepareResourcesUpdate } from '../../planning/updates/update-resources.ts';
import { uploadResourceSecrets } from '../../planning/secrets/resource-secrets.ts';
import {
  initialResourcesForPlan,
  renderInitialResources,
  uploadInitialResources,
  withoutSecretValues,
  type RenderedResourceEntry,
} from '../../planning/zones/initial-resources.ts';
import { awsConnectionOf } from '../../connections/roles.ts';
import { zoneStoreKeysOfMachine } from '../../domain/machine-config.ts';
import { parse } from '../../domain/input/parse.ts';
import { AUTHORITY_IDS } from '../../domain/pki/authorities.ts';
import { initialResourcesSchema } from '../../domain/zone/kubernetes/initial-resources.ts';
import { withSettings } from '../../domain/zone/layout/former-settings.ts';
import { manifestKey, type ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { RESOURCE_SECRETS_ID, resourceSecretsFolder } from '../../domain/zone/kubernetes/resource-secrets.ts';
import { createIamRolesForTemporalWorkers, workerRoleArns } from '../../sandbox/worker-roles.ts';
import { obtainToolByName, TOOLS } from '../../toolchain/index.ts';
import { MetricGateSecrets } from '../../workers/gate-secrets.ts';
import { signCertificateRenewalRequests } from '../../workers/renewals.ts';
import { profileIds } from '../agents/machine-fixture.ts';
import { zoneFacts, zoneSpec } from '../domain/zone-fixtures.ts';
import { ACCOUNT, ADMIN, REGION } from '../sandbox/aws-proxy-fixture.ts';
import { startControlPlane, type ControlPlane } from './control-plane.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { createRecordedMachines, recordCertificates } from './known-machine.ts';
import { handlerRunner, inActivity, retryActivity, SETTINGS, uniqueOwner } from './run-handler.ts';

const PASSWORD = 'correct-horse-battery';
const PIN = '918273645';
const zone = 'zone06';
const bucket = 'resource-secrets';
const { signal } = new AbortController();
const folder = mkdtempSync(join(tmpdir(), 'zonewright-resource-secrets-'));
const helm = { program: () => obtainToolByName('helm'), kubernetesVersion: TOOLS['kube-apiserver'].version };

const FILES = {
  'chart/Chart.yaml': 'apiVersion: v2\nname: db\nversion: 1.0.0',
  'chart/templates/all.yaml': `apiVersion: v1
kind: Secret
metadata: { name: db, annotations: { copy: {{ .Values.password }} } }
data: { password: {{ b64enc .Values.password }} }
stringData: { random: a{{ randAlphaNum 20 }} }
---
apiVersion: v1
kind: ConfigMap
metadata: { name: db, annotations: { checksum/secret: "{{ sha256sum .Values.password }}" } }
`,
  'bad.yaml': `apiVersion: v1\nkind: Secret\nmetadata: { name: bad }\ntype: kubernetes.io/dockerconfigjson\nstringData: { .dockerconfigjson: "${PIN}" }`,
  'quoted.yaml': `apiVersion: v1\nkind: Secret\nmetadata: { name: quoted, labels: { pin: "${PIN} !" } }\nstringData: { pin: "${PIN}" }`,
};

const sourcesWith = (password: string) =>
  parse(
    initialResourcesSchema,
    [
      { name: 'db', chart: 'chart', namespace: 'shop', values: { password } },
      { name: 'bad', path: 'bad.yaml' },
      { name: 'quoted', path: 'quoted.yaml' },
    ],
    'the test',
  ) ?? [];

let cloud: Cloud;
let plane: ControlPlane;
let pki: WorkerAwsClients;
let border: Awaited<ReturnType<typeof createRecordedMachines>>[number];
let rendered: RenderedResourceEntry[];

const read = async (key: string) => (await readObject(cloud.clients.s3, { bucket, key }, signal))?.text;
const put = async (key: string, text: string) =>
  void (await putObject(cloud.clients.s3, { bucket, key }, text, undefined, { signal }));
const borderKeys = () => zoneStoreKeysOfMachine(`${border.plan.roleId}:${border.plan.instanceId}`);
const newReader = () =>
  new MetricGateSecrets(async () => ({ keys: borderKeys(), get: read, put }), RESOURCE_SECRETS_ID);

async function changeManifest(changes: Partial<ZoneManifest>): Promise<ZoneManifest> {
  const { manifest } = await readManifestOrThrow(
    cloud.clients.s3,
    { bucket, key: manifestKey(zone) },
    signal,
  );
  await put(manifestKey(zone), JSON.stringify({ ...manifest, ...changes }));
  return { ...manifest, ...changes };
}

function assertNoSecret(text: string, where: string): void {
  for (const form of [PASSWORD, btoa(PASSWORD), hash('sha256', PASSWORD), PIN])
    assert.ok(!text.includes(form), `${where} has ${form}`);
}

before(async () => {
  mkdirSync(join(folder, 'chart/templates'), { recursive: true });
  for (const [name, text] of Object.entries(FILES)) writeFileSync(join(folder, name), text);
  [cloud, plane] = await Promise.all([startCloud(), startControlPlane()]);
  await cloud.bucket(bucket);
  const place = { region: REGION, accountId: ACCOUNT, bucket };
  const own = { region: REGION, endpoint: cloud.front.url, credentials: ADMIN };
  await createIamRolesForTemporalWorkers(own, place);
  const aws = { ...own, roles: workerRoleArns(place) };
  pki = createAwsClients({ ...awsConnectionOf({ aws }, 'pki'), requestTimeoutMs: 60_000 });

  const authorities = handlerRunner('authority', authorityHandler(cloud.clients, { bucket }));
  const about = { bucket, prefix: `zones/${zone}/pki`, zone: `${zone}.prod.example.com` };
  await Promise.all(
    AUTHORITY_IDS.map((profile) =>
      authorities.create({ owner: uniqueOwner(`pki/${profile}`), plan: { ...about, profile } }),
    ),
  );
  border = (await createRecordedMachines(cloud, bucket, 6, 'border', 1))[0] ?? assert.fail();
  const key = await generateKey();
  for (const id of profileIds('border')) await put(borderKeys().request(id), createSigningRequest(key, id));
  const handler = machineCertificatesHandler(cloud.clients, { bucket, pollMs: SETTINGS.pollMs });
  await recordCertificates(
    cloud,
    border,
    await handlerRunner('machine-certificates', handler).create(border),
  );
  rendered = await renderInitialResources(sourcesWith(PASSWORD), folder, helm);
});

after(async () => {
  for (const client of Object.values(pki)) client.destroy();
  await Promise.all([cloud.stop(), plane.stop()]);
  rmSync(folder, { recursive: true, force: true });
});

test('the plan does not depend on the values of Secrets, whether given or random', async () => {
  const other = await renderInitialResources(sourcesWith('another'), folder, helm);
  assert.deepEqual(initialResourcesForPlan(other), initialResourcesForPlan(rendered));
  assert.notEqual(other[0]?.secrets, rendered[0]?.secrets);
});

test('an unchanged zone file matches a stored spec whose chart values were withheld', async () => {
  const written = { ...zoneSpec(), resources: sourcesWith(PASSWORD) };
  const stored = withoutSecretValues(written, rendered);
  assert.deepEqual(prepareZoneSpecForUpdate(written, stored, 'zone.yaml', assert.fail), stored);
  await assert.rejects(
    renderInitialResources(stored.resources ?? [], folder, helm),
    /the chart's real values/,
  );
});

test('a Secret reaches Kubernetes without its value appearing in the zone store or in Temporal payloads', async () => {
  const spec = withoutSecretValues({ ...zoneSpec(), resources: sourcesWith(PASSWORD) }, rendered);
  const facts = zoneFacts({ resources: initialResourcesForPlan(rendered) });
  await uploadResourceSecrets(cloud.clients, bucket, zone, rendered);
  await uploadInitialResources(cloud.clients, bucket, rendered, 'zone03');
  await changeManifest({ state: 'creating', facts });

  const reader = newReader();
  const mutations = storedResourceMutations(plane.access.kubernetes, cloud.clients.s3, (digest) =>
    reader.read(digest),
  );
  /** The workflow's input, and the input and the result or failure of every attempt. */
  const payloads: unknown[] = [spec, facts];
  const apply = async ({ digest }: RenderedResourceEntry, stage: number): Promise<string> => {
    const ref = { bucket, digest, stage };
    for (const until = Date.now() + 90_000; ; await sleep(1_100)) {
      const outcome = await inActivity(() => mutations['resources.apply'](ref)).catch(
        (error: Error & { nonRetryable?: boolean }) => error,
      );
      payloads.push(ref, outcome);
      if (!(outcome instanceof Error)) return 'applied';
      if (outcome.nonRetryable === true || Date.now() > until) return outcome.message;
      assert.deepEqual((await signCertificateRenewalRequests(pki, bucket, signal)).problems, []);
    }
  };
  await sleep(1_000); // S3 times are whole seconds, and the request must be later than the certificates
  const [db, bad, quoted] = rendered as [RenderedResourceEntry, RenderedResourceEntry, RenderedResourceEntry];
  for (let stage = 0; stage < (db.stages ?? 0); stage++) assert.equal(await apply(db, stage), 'applied');
  assert.match(
    await apply(bad, 0),
    /Secret "bad" \(bad\.yaml, line 1\).*422 Invalid in data\[\.dockerconfigjson\]/,
  );
  assert.match(await apply(quoted, 0), /Secret "quoted"/);

  const { core } = connectKubernetes(plane.access.kubernetes, signal);
  const name = { name: 'db', namespace: 'shop' };
  const { data = {}, metadata } = await core.readNamespacedSecret(name);
  assert.equal(atob(data['password'] ?? ''), PASSWORD);
  assert.match(atob(data['random'] ?? ''), /^\w{21}$/);
  assert.deepEqual(metadata?.annotations, { copy: PASSWORD });
  const { annotations } = (await core.readNamespacedConfigMap(name)).metadata ?? {};
  assert.deepEqual(annotations, { 'checksum/secret': hash('sha256', PASSWORD) });

  assertNoSecret(
    inspect(payloads, { depth: null, maxStringLength: null, maxArrayLength: null }),
    'a payload',
  );
  const keys = (await listObjectVersions(cloud.clients.s3, bucket, '', signal)).map(({ key }) => key);
  assert.ok(keys.includes(borderKeys().secrets(RESOURCE_SECRETS_ID)));
  for (const key of new Set(keys)) assertNoSecret((await read(key)) ?? '', key);
});

test('only a border receives the Secrets, and not in an active zone whose resources stay as they are', async () => {
  const digest = rendered[0]?.digest ?? '';
  for (const [state, role, isGiven] of [
    ['active', 'border', false],
    ['creating', 'worker', false],
    ['creating', 'border', true],
  ] as const) {
    const reader = newReader();
    await reader.read(digest);
    await deliverResourceSecrets(pki, await changeManifest({ state }), { ...border.plan, role }, signal);
    assert.equal((await reader.read(digest)) !== undefined, isGiven, `${state} ${role}`);
  }
});

test('an update delivers changed Secrets to an active zone, deletes obsolete objects, and then the sealed copy', async () => {
  const [entry] = sourcesWith('changed');
  const before = withoutSecretValues(
    { ...zoneSpec({ zone: 6 }), resources: sourcesWith(PASSWORD) },
    rendered,
  );
  const manifest = await changeManifest({ state: 'active', spec: before });
  writeFileSync(
    join(folder, 'chart/templates/all.yaml'),
    FILES['chart/templates/all.yaml'].split('---')[0] ?? '',
  );
  const spec = { ...before, resources: [entry ?? assert.fail()] };
  const context = {
    aws: { region: REGION, endpoint: cloud.front.url, credentials: ADMIN },
    store: { bucket },
  };
  const sources = { context, tool: obtainToolByName } as unknown as RequestDependencies;
  const file = { file: join(folder, 'zone.yaml'), written: spec, spec };
  const { change, provide } = (await prepareResourcesUpdate(sources, manifest, file, [])) ?? assert.fail();
  await provide();
  await changeManifest({ settingsUpdate: { resources: change } });

  const reader = newReader();
  const mutations = storedResourceMutations(plane.access.kubernetes, cloud.clients.s3, (digest) =>
    reader.read(digest),
  );
  // Answer the requests of earlier tests now: the signer misses one that is made in the second of its last answer.
  await signCertificateRenewalRequests(pki, bucket, signal);
  await sleep(1_100);
  for (const { digest, stages = 0 } of change.apply)
    for (let stage = 0; stage < stages; stage++)
      await retryActivity(async () => {
        await signCertificateRenewalRequests(pki, bucket, signal);
        return inActivity(() => mutations['resources.apply']({ bucket, digest, stage }));
      });
  const { core } = connectKubernetes(plane.access.kubernetes, signal);
  const name = { name: 'db', namespace: 'shop' };
  assert.equal(atob((await core.readNamespacedSecret(name)).data?.['password'] ?? ''), 'changed');
  await assert.rejects(core.readNamespacedConfigMap(name), { code: 404 });

  const prefixes = [resourceSecretsFolder(zone)];
  const purge = () =>
    inActivity(() => storeMutations(cloud.clients, { bucket })['store.purge']({ zone, prefixes }));
  assert.deepEqual(await purge(), { deleted: 2 });
  await changeManifest({ settingsUpdate: undefined });
  await assert.rejects(purge(), /Cannot empty/);
});

test("an update's plan says which generated values stay", async () => {
  writeFileSync(
    join(folder, 'chart/templates/all.yaml'),
    `apiVersion: v1
kind: Secret
metadata: { name: db }
data:
  password: {{ dig "data" "password" (randAlphaNum 20 | b64enc) (lookup "v1" "Secret" "shop" "db") }}
  session: {{ randAlphaNum 20 | b64enc }}`,
  );
  const id = cloud.front.sourceImageId;
  const manifest = await changeManifest({});
  const spec = { ...manifest.spec, image: { id }, resources: sourcesWith(PASSWORD).slice(0, 1) };
  const context = {
    aws: { region: REGION, endpoint: cloud.front.url, credentials: ADMIN },
    store: { bucket },
  };
  const sources = { context, tool: obtainToolByName, progress: assert.fail };
  const file = { file: join(folder, 'zone.yaml'), written: spec, spec };
  const { lines } = await prepareResourcesUpdate(sources, { ...manifest, made: [] }, file, ['db']);
  assert.equal(
    lines.at(-1),
    '  the Secrets of db are overwritten; these generated values stay: db/password; these are generated again: db/session',
  );
});

test('a machine that still runs with earlier settings gets its requests signed', async () => {
  const manifest = await changeManifest({});
  await changeManifest(withSettings(manifest, { spec: { ...manifest.spec, monitoring: true } }));
  await sleep(1_100);
  await newReader().read('any');
  assert.deepEqual(await signCertificateRenewalRequests(pki, bucket, signal), { signed: 1, problems: [] });
});

test('destroying the zone deletes the sealed Secrets', async () => {
  await uploadResourceSecrets(cloud.clients, bucket, zone, rendered);
  const kept = () => listObjectVersions(cloud.clients.s3, bucket, resourceSecretsFolder(zone), signal);
  assert.equal((await kept()).length, 1);
  await changeManifest({ state: 'destroying' });
  await inActivity(() => storeMutations(cloud.clients, { bucket })['store.purge']({ zone, prefixes: [] }));
  assert.deepEqual(await kept(), []);
});
