/** Renders charts against a cluster whose answers the test chooses. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { servedApis } from '../../activities/application/chart-queries.ts';
import { ClientError } from '../../connections/errors.ts';
import { BUILT_IN_APIS } from '../../domain/zone/kubernetes/apis.ts';
import { applicationObjects } from '../../planning/applications/read.ts';
import { Chart } from '../../planning/charts/chart.ts';
import { renderConcealing } from '../../planning/charts/looked-up-values.ts';
import { obtainToolByName } from '../../toolchain/index.ts';

const folder = mkdtempSync(join(tmpdir(), 'zonewright-chart-rendering-'));
after(() => rmSync(folder, { recursive: true, force: true }));

/** Renders an upgrade. */
async function render(files: Record<string, string>, find) {
  const root = mkdtempSync(join(folder, 'chart-'));
  const all = { 'Chart.yaml': 'apiVersion: v2\nname: shop\nversion: 1.0.0\n', ...files };
  for (const [file, text] of Object.entries(all)) {
    mkdirSync(dirname(join(root, file)), { recursive: true });
    writeFileSync(join(root, file), text);
  }
  const cluster = { kubernetesVersion: '1.34.0', apis: BUILT_IN_APIS, find };
  const { objects } = await Chart.use(
    root,
    {},
    () => obtainToolByName('helm'),
    (chart) => renderConcealing(chart, { ...cluster, release: 'shop', namespace: 'shop', after: 1 }),
  );
  return applicationObjects(objects, 'shop').map(({ object }) => object);
}

const secret = (value: string) => ({
  apiVersion: 'v1',
  kind: 'Secret',
  metadata: { name: 'key', managedFields: [{ manager: 'helm' }] },
  data: { key: btoa(value) },
});

test('only an extension that is down is left out of the APIs, because a missing kind has nothing to look up', async () => {
  const groups = ['apps/v1', 'example.com/v1'].map((groupVersion) => ({ versions: [{ groupVersion }] }));
  const failing = (broken: string, status: number) =>
    servedApis(async (path) => ({
      status: path === broken ? status : 200,
      body: JSON.stringify({ groups, resources: [{ kind: 'Any' }] }),
    }));
  assert.ok((await failing('/apis/example.com/v1', 503)).includes('v1/Any'));
  await assert.rejects(failing('/api/v1', 503), /waiting for the API server/);
  await assert.rejects(failing('/apis/apps/v1', 500), /waiting for the API server/);
  await assert.rejects(failing('/apis/example.com/v1', 429), /waiting for the API server/);
});

test('a lookup that fails does not drop a Secret that the chart renders only while it is missing', async () => {
  const once = `{{- if not (lookup "v1" "Secret" "shop" "key") }}
{{- $_ := lookup "v1" "Secret" "shop" "former" }}
apiVersion: v1
kind: Secret
metadata: { name: key }
stringData: { key: {{ randAlphaNum 20 }} }
{{- end }}`;
  const find = async ({ name }) =>
    name === 'key' ? secret('hunter2') : Promise.reject(new ClientError('failed', 'no answer'));
  await assert.rejects(render({ 'templates/once.yaml': once }, find), /no answer/);
});

test('a hook with a random name may contain a looked-up value by chance, but not as a copy', async () => {
  const job = (image: string) => `{{- $user := (lookup "v1" "Secret" "shop" "key").data.key | b64dec }}
apiVersion: batch/v1
kind: Job
metadata: { name: postgres-{{ randAlpha 8 | lower }}, annotations: { helm.sh/hook: pre-upgrade } }
spec: { template: { spec: { containers: [{ name: a, image: "${image}:17", args: [{{ upper $user }}] }] } } }
`;
  const rendered = (image: string) =>
    render({ 'templates/job.yaml': job(image) }, async () => secret('postgres'));
  assert.equal(
    (await rendered('postgres'))[0].metadata.annotations['zonewright.dev/concealed'],
    'spec.template.spec.containers.a.args.0',
  );
  await assert.rejects(rendered('{{ $user }}'), /plans and records show it/);
});

test('a claim is not bound to the volume that this cluster has provisioned for it', async () => {
  const claim = `apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: data }
spec: { volumeName: {{ (lookup "v1" "PersistentVolumeClaim" "shop" "data").spec.volumeName }} }
`;
  const live = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: 'data', uid: '12ab' } };
  const specWith = async (volumeName: string) =>
    (await render({ 'templates/claim.yaml': claim }, async () => ({ ...live, spec: { volumeName } })))[0]
      .spec;
  assert.deepEqual(await specWith('pvc-12ab'), {});
  assert.deepEqual(await specWith('pvc-other'), { volumeName: 'pvc-other' });
});

test('of the definitions that a chart and its subchart share, the first counts', async () => {
  const definition = (from: string) => `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: toys.example.com, labels: { from: ${from} } }
`;
  const files = {
    'crds/toy.yaml': definition('parent'),
    'charts/sub/Chart.yaml': 'apiVersion: v2\nname: sub\nversion: 1.0.0\n',
    'charts/sub/crds/toy.yaml': definition('sub'),
  };
  const objects = await render(files, async () => undefined);
  assert.deepEqual(
    objects.map(({ metadata }) => metadata.labels.from),
    ['parent'],
  );
});

test("a looked-up value in an Ingress's path is refused, because plans name each route", async () => {
  const ingress = `apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: hook }
spec: { rules: [{ http: { paths: [{ path: /{{ (lookup "v1" "Secret" "shop" "key").data.key | b64dec }} }] } }] }
`;
  await assert.rejects(
    render({ 'templates/ingress.yaml': ingress }, async () => secret('hunter2')),
    /plans and records show it/,
  );
});
