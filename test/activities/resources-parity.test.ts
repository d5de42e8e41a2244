/**
 * Gives the same input to `resources` and to the real kubectl or Helm, in separate namespaces of a real API server,
 * and compares the objects that they write and the order of the writes.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { fetch } from 'undici';
import { stringify } from 'yaml';
import { storedResourceMutations } from '../../activities/zone/initial-resource-mutations.ts';
import { createAwsClients, type WorkerAwsClients } from '../../activities/cloud/aws/clients.ts';
import { apiServerConnectionPool, connectKubernetes } from '../../activities/cloud/kubernetes/client.ts';
import { createKubernetesObjectClient } from '../../activities/cloud/kubernetes/objects-api.ts';
import { storedResourceQueries } from '../../activities/zone/initial-resource-queries.ts';
import { renderInitialResources } from '../../planning/zones/initial-resources.ts';
import { parse } from '../../domain/input/parse.ts';
import {
  renderedResourcesKey,
  initialResourcesSchema,
} from '../../domain/zone/kubernetes/initial-resources.ts';
import { BUILT_IN_APIS } from '../../domain/zone/kubernetes/apis.ts';
import { obtainToolByName, TOOLS } from '../../toolchain/index.ts';
import { startControlPlane, type ControlPlane } from './control-plane.ts';
import { inActivity, retryActivity } from './run-handler.ts';
import { asYaml, deployment, service } from '../services/manifest-fixtures.ts';
import { readServices } from '../../planning/services/read-services.ts';
import { ApplicationCluster } from '../../activities/application/cluster.ts';
import { applyObject } from '../../activities/application/objects.ts';

const folder = mkdtempSync(join(tmpdir(), 'zonewright-parity-'));
const kubeconfig = join(folder, 'kubeconfig');
const { signal } = new AbortController();
const stored = new Map<string, string>();
const store = createServer(({ url = '' }, response) => response.end(stored.get(url.replace(/\?.*/, ''))));
let plane: ControlPlane;
let clients: WorkerAwsClients;

interface WatchedObject {
  readonly kind: string;
  readonly metadata: { name: string; namespace?: string; resourceVersion: string; generateName?: string };
  readonly status?: { conditions?: unknown[]; phase?: string };
}
/** Watch events from all namespaces. */
const events: { readonly type: string; readonly object: WatchedObject }[] = [];

async function run(tool: 'kubectl' | 'helm', ...args: string[]): Promise<string> {
  const env = { HOME: folder, KUBECONFIG: kubeconfig };
  const options = { cwd: folder, env, maxBuffer: 2 ** 26 };
  return (await promisify(execFile)(await obtainToolByName(tool), args, options)).stdout;
}

function write(files: Readonly<Record<string, string | Buffer>>): void {
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), content);
  }
}

/** Completes a Job or Pod shortly after its creation, because no controller or kubelet runs here. */
async function finish({ kind, metadata: { name, namespace = '' } }: WatchedObject): Promise<void> {
  await sleep(200);
  const now = new Date().toISOString();
  const fails = name === 'failing';
  const types = fails ? ['FailureTarget', 'Failed'] : ['SuccessCriteriaMet', 'Complete'];
  const conditions = types.map((type) => ({ type, status: 'True', message: 'the last pod has ended' }));
  const job = { startTime: now, conditions, ...(fails ? {} : { completionTime: now, succeeded: 1 }) };
  const patch = JSON.stringify({ status: kind === 'Job' ? job : { phase: 'Succeeded' } });
  await run(
    'kubectl',
    'patch',
    kind,
    name,
    '-n',
    namespace,
    '--subresource=status',
    '--type=merge',
    '-p',
    patch,
  );
}

before(async () => {
  plane = await startControlPlane();
  await once(store.listen(0, '127.0.0.1'), 'listening');
  clients = createAwsClients({
    region: 'eu-west-1',
    endpoint: `http://127.0.0.1:${(store.address() as AddressInfo).port}`,
    credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
    requestTimeoutMs: 20_000,
  });
  const { server, caFile, certFile, keyFile } = plane.access.kubernetes;
  write({
    kubeconfig: JSON.stringify({
      apiVersion: 'v1',
      kind: 'Config',
      clusters: [{ name: 'test', cluster: { server, 'certificate-authority': caFile } }],
      users: [{ name: 'test', user: { 'client-certificate': certFile, 'client-key': keyFile } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
      'current-context': 'test',
    }),
    'thing.json': definition('Thing'),
  });
  const isReady = () => run('kubectl', 'get', '--raw=/readyz').then(Boolean, () => false);
  for (const until = Date.now() + 90_000; !(await isReady()); await sleep(500))
    assert.ok(Date.now() < until, 'the API server did not start');
  await apply({ path: 'thing.json' });
  const paths = ['configmaps', 'serviceaccounts', 'pods'].map((plural) => `/api/v1/${plural}`);
  for (const path of [...paths, '/apis/batch/v1/jobs', '/apis/example.com/v1/things']) await watch(path);
});

async function watch(path: string): Promise<void> {
  const { kubernetes } = plane.access;
  const answer = await fetch(`${kubernetes.server}${path}?watch=true`, {
    dispatcher: apiServerConnectionPool(kubernetes),
  });
  // The watch cache of a new kind is not ready immediately.
  if (answer.status === 429)
    return answer
      .text()
      .then(() => sleep(200))
      .then(() => watch(path));
  assert.ok(answer.ok && answer.body !== null, path);
  createInterface(Readable.fromWeb(answer.body))
    // The stream fails when the API server is stopped.
    .on('error', () => undefined)
    .on('line', (line) => {
      const event = JSON.parse(line) as (typeof events)[number];
      events.push(event);
      if (event.type === 'ADDED' && ['Job', 'Pod'].includes(event.object.kind)) void finish(event.object);
    });
}

after(async () => {
  for (const client of Object.values(clients)) client.destroy();
  store.close();
  await plane.stop();
  rmSync(folder, { recursive: true, force: true });
});

function definition(kind: string, properties: object = {}): string {
  const plural = `${kind.toLowerCase()}s`;
  const openAPIV3Schema = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true, properties };
  return JSON.stringify({
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: `${plural}.example.com` },
    spec: {
      group: 'example.com',
      scope: 'Namespaced',
      names: { kind, plural },
      versions: [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema } }],
    },
  });
}

/** Runs the activities in the workflow's order. @param repeats how many times each apply activity runs */
async function applyAll(sources: readonly object[], repeats = 1): Promise<void> {
  const named = sources.map((source, at) => ({ name: at === 0 ? 'release' : `release${at}`, ...source }));
  const helm = {
    program: () => obtainToolByName('helm'),
    kubernetesVersion: TOOLS['kube-apiserver'].version,
  };
  const rendered = await renderInitialResources(
    parse(initialResourcesSchema, named, 'the test') ?? [],
    folder,
    helm,
  );
  const mutations = storedResourceMutations(plane.access.kubernetes, clients.s3);
  const queries = storedResourceQueries(plane.access.kubernetes, clients.s3);
  for (const { digest, text, stages = 0 } of rendered) {
    stored.set(`/store/${renderedResourcesKey(digest)}`, text);
    for (let stage = 0; stage < stages; stage++) {
      const ref = { bucket: 'store', digest, stage };
      for (let count = 0; count < repeats; count++)
        await retryActivity(() => inActivity(() => mutations['resources.apply'](ref)));
      await retryActivity(() => inActivity(() => queries['resources.ready'](ref)));
    }
  }
}
const apply = (source: object): Promise<void> => applyAll([source]);

/** Lists the writes to a namespace in order. All kinds share one etcd, so their resource versions are comparable. */
async function writesTo(namespace: string): Promise<string[]> {
  for (let count = -1; count !== events.length; await sleep(300)) count = events.length;
  const lines = events
    .filter(({ object }) => object.metadata.namespace === namespace)
    .toSorted((a, b) => Number(a.object.metadata.resourceVersion) - Number(b.object.metadata.resourceVersion))
    .flatMap(({ type, object: { kind, metadata, status } }) => {
      const hasEnded = status?.conditions !== undefined || status?.phase === 'Succeeded';
      const verb = type === 'MODIFIED' ? (hasEnded ? 'ENDED' : undefined) : type;
      return verb === undefined ? [] : [`${verb} ${kind} ${metadata.generateName ?? metadata.name}`];
    });
  return lines.filter((line, at) => line !== lines[at - 1]);
}

/** Returns the objects as kubectl prints them, so that JavaScript does not round large numbers. */
const contentOf = (namespace: string): Promise<string> =>
  run(
    'kubectl',
    'get',
    'configmaps,things',
    '-n',
    namespace,
    '-o',
    `jsonpath={range .items[*]}{.metadata.name} {.data} {.spec}{"\\n"}{end}`,
  );

/** Applies `path` with kubectl and with zonewright, asserts that the results are equal, and returns the writes. */
async function assertSameAsKubectl(path: string): Promise<string[]> {
  const [theirs, ours] = ['kubectl', 'ours'].map((who) => `${who}-${hash('sha256', path).slice(0, 8)}`) as [
    string,
    string,
  ];
  await connectKubernetes(plane.access.kubernetes, signal).core.createNamespace({
    body: { metadata: { name: theirs } },
  });
  await run('kubectl', 'apply', '-n', theirs, '-f', path);
  await apply({ path, namespace: ours });
  assert.equal(await contentOf(ours), await contentOf(theirs));
  const writes = await writesTo(ours);
  assert.deepEqual(writes, await writesTo(theirs));
  return writes;
}

const thing = (name: string, rest = ''): string =>
  `apiVersion: example.com/v1\nkind: Thing\nmetadata:\n  name: ${name}\n${rest}`;
const jsonThing = (name: string, spec = '{}'): string =>
  `{"apiVersion": "example.com/v1", "kind": "Thing", "metadata": {"name": "${name}"}, "spec": ${spec}}`;
const added = (...names: string[]): string[] => names.map((name) => `ADDED Thing ${name}`);

test('parses YAML scalars, keys, merges and loose indentation as kubectl does', async () => {
  const scalars = `y n Yes NO oN ON off ~ Null 0644 -0644 0o17 08 0x1F 0X1f -0x1f 0b11 1_000 1e3 1E-2 1.e3 .5 +.5 1. 1.10 1e999 12:30 1:2:3
    2001-01-01 2001-12-14T21:59:43Z 9007199254740993 -9223372036854775808 9223372036854775808 1_0.5 ._5 _1 0_8 = << 1.2.3 e3 . +`;
  const spec = String.raw`spec:
  scalars:
${scalars
  .split(/\s+/)
  .map((text) => `    - ${text}`)
  .join('\n')}
  tagged: [!!str 1, !!int '3', !!float 3, !!binary aGk=, !own 3, ! 3, !!set {a}, !!omap [a: 1]]
  keys: {y: 1, 010: 2, 1.50: 3, 2001-01-01: 4, constructor: 5}
  absent: null
  twice: 1
  twice: 2
  base: &base {x: 1, z: 1}
  other: &other {x: 2, w: 2}
  merged: {x: 0, <<: [*base, *other], z: 5}
  reused: [${'*base, '.repeat(2_000)}]
  escapes: "\x7f \N \L \u00e9 \U0001F600 \0"
  comment: 'a'#b
  loose:
    list: [
  1, {a:
 2},
3]
    quoted: "one
two
  three"
    after: 1
  last: |
    no line break at the end`;
  write({ 'scalars.yaml': thing('scalars', spec) });
  assert.deepEqual(await assertSameAsKubectl('scalars.yaml'), added('scalars'));
});

test("reads a folder in kubectl's order, with every encoding and document separator", async () => {
  const block = 'spec:\n  text: |\n    é\n    two\n';
  write({
    'folder/10.yaml': `# only a comment\n---\n---\n${thing('a')}--- # next\n${thing('b')}...\n---\nnull\n---\n`,
    'folder/2.yml': `\ufeff${thing('c', block)}---\n${thing('d')}`.replaceAll('\n', '\r\n'),
    'folder/B.json': `${jsonThing('e', '{"big": 9007199254740993, "text": "}\\"\\/\\ud83d\\ude00"}')}${jsonThing('f')}\n\t${jsonThing('g')}`,
    'folder/_.yaml': Buffer.from(`\ufeff${thing('h', block)}`, 'utf16le'),
    'folder/a.yaml': `${jsonThing('i')}\n---\n${thing('j', '  namespace: ""\n  labels:\n  creationTimestamp: null\n')}`,
    'folder/.hidden.yaml': thing('hidden'),
    'folder/empty.yaml': '',
    'folder/upper.YAML': thing('ignored'),
    'folder/below.yaml/deep.yaml': thing('deep'),
    'linked.txt': thing('linked'),
  });
  symlinkSync('../linked.txt', join(folder, 'folder/link.yaml'));
  assert.deepEqual(await assertSameAsKubectl('folder'), added('hidden', ...'abcdefghij'.split(''), 'linked'));
  assert.deepEqual(await assertSameAsKubectl('folder/[12]*'), added('a', 'b', 'c', 'd'));
});

test('expands lists into their items, and accepts an export from another cluster', async () => {
  const exported = `  uid: 7c1f5b3e-0000-4000-8000-000000000000\n  resourceVersion: "77"\n  creationTimestamp: "2020-01-01T00:00:00Z"
  managedFields: [{manager: old, operation: Update, apiVersion: example.com/v1, fieldsType: FieldsV1, fieldsV1: {"f:spec": {}}}]\n`;
  write({
    'lists.yaml': [
      `apiVersion: example.com/v1\nkind: ThingList\nitems: [${jsonThing('typed')}, {metadata: {name: bare}}]\n`,
      'apiVersion: v1\nkind: ConfigMapList\nitems: []\n',
      `apiVersion: v1\nkind: List\nmetadata: {resourceVersion: ""}\nitems: [${jsonThing('plain')}]\n`,
      thing('exported', exported),
    ].join('---\n'),
  });
  assert.deepEqual(await assertSameAsKubectl('lists.yaml'), added('typed', 'bare', 'plain', 'exported'));
});

test('repeatedly applies objects that only client-side apply accepts', async () => {
  const container =
    '{name: a, image: a, env: [{name: A, value: one}, {name: A, value: two}], ports: [{containerPort: 80}, {containerPort: 80}]}';
  write({
    'twice.yaml': `apiVersion: v1\nkind: PodTemplate\nmetadata: {name: a}\ntemplate: {spec: {containers: [${container}]}}
---\napiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRole\nmetadata: {name: 'system:a b', namespace: unused}\n`,
  });
  await applyAll([{ path: 'twice.yaml', namespace: 'twice' }], 2);
  await run('kubectl', 'get', 'clusterrole', 'system:a b');
  await run('kubectl', 'apply', '-f', 'twice.yaml');
  const read = (namespace: string) =>
    run('kubectl', 'get', 'podtemplate', 'a', '-n', namespace, '-o=jsonpath={.template}');
  assert.equal(await read('twice'), await read('default'));
});

test('fails immediately if the API server rejects an object, naming the file and the object', async () => {
  const configMap = 'apiVersion: v1\nkind: ConfigMap\nmetadata: {name: wrong}\n';
  for (const [rest, reason] of [
    ['date: {}', /unknown field/],
    ['data: {a: 1}', /cannot unmarshal number/],
  ] as const) {
    write({ 'wrong.yaml': `# a comment\n${configMap}${rest}\n` });
    await assert.rejects(run('kubectl', 'apply', '-f', 'wrong.yaml'));
    const message = new RegExp(String.raw`ConfigMap "wrong" \(wrong.yaml, line 2\).*${reason.source}`);
    await assert.rejects(apply({ path: 'wrong.yaml' }), {
      type: 'CloudRefused',
      nonRetryable: true,
      message,
    });
  }
});

test('applies a CRD larger than a megabyte and then its objects, even if a built-in kind has the same name', async () => {
  const field = (at: number) => [`field${at}`, { type: 'string', description: hash('sha512', `${at}`) }];
  const properties = Object.fromEntries(Array.from({ length: 7_000 }, (_, at) => field(at))) as object;
  const large = definition('Job', { spec: { type: 'object', properties } });
  assert.ok(large.length > 2 ** 20);
  write({ 'large.json': `${large}\n${jsonThing('first', '{"field6999": "last"}').replace('Thing', 'Job')}` });
  await apply({ path: 'large.json', namespace: '1st' });
  const ref = { apiVersion: 'example.com/v1', kind: 'Job', name: 'first', namespace: '1st' };
  assert.partialDeepStrictEqual(
    await createKubernetesObjectClient(plane.access.kubernetes, signal).read(ref),
    {
      spec: { field6999: 'last' },
    },
  );
});

test('keeps the labels of a namespace that an earlier entry created', async () => {
  write({
    'team.yaml': 'apiVersion: v1\nkind: Namespace\nmetadata: {name: team, labels: {owner: web}}',
    'one.yaml': thing('one'),
  });
  await applyAll([{ path: 'team.yaml' }, { path: 'one.yaml', namespace: 'team' }]);
  assert.equal(
    await run('kubectl', 'get', 'namespace', 'team', '-o=jsonpath={.metadata.labels.owner}'),
    'web',
  );
});

const POD = '{restartPolicy: Never, containers: [{name: a, image: a}]}';
const BODIES = {
  Job: `apiVersion: batch/v1\nkind: Job\nspec: {template: {spec: ${POD}}}`,
  Pod: `apiVersion: v1\nkind: Pod\nspec: ${POD}`,
  ConfigMap: 'apiVersion: v1\nkind: ConfigMap',
  ServiceAccount: 'apiVersion: v1\nkind: ServiceAccount',
};
const hook = (
  kind: keyof typeof BODIES,
  name: string,
  when: string,
  weight = '0',
  policy?: string,
): string => `---
${BODIES[kind]}
metadata:
  ${name.endsWith('-') ? 'generateName' : 'name'}: ${name}
  annotations:
    helm.sh/hook: ${when}
    helm.sh/hook-weight: "${weight}"
    ${policy === undefined ? '' : `helm.sh/hook-delete-policy: ${policy}`}
`;
const chart = (name: string, rest = ''): string => `apiVersion: v2\nname: ${name}\nversion: 1.0.0\n${rest}`;

test("installs a chart in Helm's order: CRDs, hooks by weight and name, then objects by kind", async () => {
  write({
    'my chart/Chart.yaml': chart(
      'shop',
      'dependencies: [{name: db, version: 1.0.0}, {name: cache, version: 1.0.0, condition: cache.enabled}]',
    ),
    'my chart/values.yaml': 'dropped: 1\ncache: {enabled: false}',
    'my chart/crds/part.yaml': `---\n# Source: other/templates/part.yaml\n${definition('Part')}`,
    'my chart/charts/db/Chart.yaml': chart('db'),
    'my chart/charts/db/templates/all.yaml': `${thing('db', 'spec: {{ toJson .Values }}\n')}${hook('Job', 'db', 'pre-install', '5')}`,
    'my chart/charts/cache/Chart.yaml': chart('cache'),
    'my chart/charts/cache/templates/all.yaml': thing('cache'),
    'my chart/templates/NOTES.txt': 'not: [yaml',
    'my chart/templates/a.yaml': thing(
      'shop',
      `spec:
  values: {{ toJson .Values }}
  install: {{ .Release.IsInstall }}
{{- range list "policy/v1/PodDisruptionBudget" "example.com/v1/Part" "example.com/v1/Nothing" }}
  {{ . }}: {{ $.Capabilities.APIVersions.Has . }}
{{- end }}
---
apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings}
---
apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: shop}\n`,
    ),
    'my chart/templates/hooks.yaml': [
      hook('Job', 'last', 'post-install', '1', 'hook-succeeded'),
      hook('Job', 'both', 'pre-install, Post-Install'),
      hook('Pod', 'ten', 'pre-install', '10'),
      hook('ServiceAccount', 'z-account', 'pre-install', 'heavy', 'before-hook-creation,hook-succeeded'),
      hook('ConfigMap', 'first', 'pre-install', '-5', 'hook-succeeded'),
      hook('Pod', 'test', 'test'),
      hook('Job', 'upgrade', 'pre-upgrade,post-delete'),
    ].join(''),
  });
  const values = {
    dropped: null,
    text: 'yes \u2028 é',
    count: 12345678,
    db: { size: 2 },
    global: { zone: 'a' },
  };
  write({ 'values.yaml': JSON.stringify(values).replace('\u2028', String.raw`\u2028`) });
  // Each activity runs twice.
  await applyAll([{ chart: 'my chart', namespace: 'chart-ours', values }], 2);
  await run('kubectl', 'delete', 'crd', 'parts.example.com');
  await run(
    'helm',
    'install',
    'release',
    './my chart',
    '-n',
    'chart-helm',
    '--create-namespace',
    '-f',
    'values.yaml',
  );
  // Whether Helm already discovers the kind that it has just defined differs from run to run.
  const theirs = (await contentOf('chart-helm')).replace('/Part":false', '/Part":true');
  assert.equal(await contentOf('chart-ours'), theirs);
  // Helm creates the objects of one kind in parallel.
  const ordered = async (namespace: string) =>
    (await writesTo(namespace)).map((line) => line.replace(/Thing .*/, 'Thing'));
  const writes = await ordered('chart-ours');
  assert.deepEqual(writes, await ordered('chart-helm'));
  assert.deepEqual(writes.slice(0, 3), ['ADDED ConfigMap first', 'ADDED Job both', 'ENDED Job both']);
  assert.equal(writes.at(-1), 'DELETED Job last');
});

test('creates a hook with generateName once, and stops the installation if a hook fails', async () => {
  write({
    'failing/Chart.yaml': chart('failing'),
    'failing/templates/all.yaml':
      thing('never') + hook('Job', 'migrate-', 'pre-install') + hook('Job', 'failing', 'pre-install', '1'),
  });
  await assert.rejects(applyAll([{ chart: 'failing', namespace: 'failing' }], 2), {
    nonRetryable: true,
    message: 'Job "failing" (failing/templates/all.yaml) has failed: the last pod has ended',
  });
  assert.deepEqual(await writesTo('failing'), [
    'ADDED Job migrate-',
    'ENDED Job migrate-',
    'ADDED Job failing',
    'ENDED Job failing',
  ]);
});

test('handles a CRD in crds/ that an earlier chart installed as Helm does', async () => {
  const read = (plural: string) =>
    run('kubectl', 'get', 'crd', `${plural}.example.com`, '-o=jsonpath={.spec.versions}');
  for (const kind of ['Our', 'Their']) {
    write({
      [`${kind}0/Chart.yaml`]: chart('older'),
      [`${kind}0/crds/all.json`]: definition(kind),
      [`${kind}/Chart.yaml`]: chart('crds'),
      [`${kind}/crds/all.json`]: definition(kind, { newer: { type: 'string' } }),
    });
  }
  await applyAll([{ chart: 'Our0' }, { chart: 'Our' }]);
  await run('helm', 'install', 'older', './Their0');
  await run('helm', 'install', 'crds', './Their');
  assert.equal(await read('ours'), await read('theirs'));
});

test("includes every kind that the API server serves in a chart's capabilities", async () => {
  const table = await run('kubectl', 'api-resources', '--no-headers');
  const served = [...table.matchAll(/(\S+) +(?:true|false) +(\S+)$/gm)].map(
    ([, version, kind]) => `${version}/${kind}`,
  );
  assert.ok(served.includes('apps/v1/Deployment'));
  // MutatingAdmissionPolicy does not exist in every supported Kubernetes version.
  const isOptional = (api: string) => /^example\.com\/|MutatingAdmissionPolicy/.test(api);
  assert.deepEqual(
    served.filter((api) => !isOptional(api) && !BUILT_IN_APIS.includes(api)),
    [],
  );
});

const ORDERS = asYaml([deployment('orders')]);
const ORDERS_JSON = JSON.stringify(deployment('orders'));
const withContainer = (container) => asYaml([deployment('orders', { container })]);
const configMapWith = (data) =>
  `apiVersion: v1\nkind: ConfigMap\nmetadata: {name: orders}\ndata: ${data}\n---\n`;

/** Each form of an application, with the field that an error must name. kubectl decides which are errors. */
const APPLICATION_FORMS = {
  indented: [ORDERS.replaceAll(/^/gm, '  ')],
  kyaml: [
    `---\n${stringify(deployment('orders'), { collectionStyle: 'flow', defaultStringType: 'QUOTE_DOUBLE', defaultKeyType: 'PLAIN' })}`,
  ],
  'json after a comment': [`# generated\n${ORDERS_JSON}\n`],
  'json with separators': [`${JSON.stringify(service('orders'))}\n---\n${ORDERS_JSON}\n`],
  'joined on Windows': [`\ufeff${configMapWith('{A: b}')}\ufeff${ORDERS}`],
  exported: [
    `${ORDERS.replace('metadata:', 'metadata:\n  generation: 4\n  creationTimestamp: null')}status: {replicas: 2}\n`,
  ],
  'outdented replicas': [`${ORDERS}replicas: 5\n`, 'replicas'],
  'outdented volumes': [`${ORDERS}volumes: []\n`, 'volumes'],
  'misspelt namespace': [ORDERS.replace('metadata:', 'metadata:\n  namepsace: shop'), 'metadata.namepsace'],
  'outdented label': [
    configMapWith('{}').replace('orders}', 'orders, app: orders}') + ORDERS,
    'metadata.app',
  ],
  'namespace with a space': [
    ORDERS.replace('metadata:', 'metadata:\n  namespace: Shop Prod'),
    'metadata.namespace',
  ],
  'long number': [withContainer({ env: [{ name: 'A', value: 1187654321098765432n }] }), 'env[0].value'],
  'boolean variable': [withContainer({ env: [{ name: 'A', value: true }] }), 'env[0].value'],
  'number as an argument': [withContainer({ args: ['--port', 8080] }), 'args[1]'],
  'number in a ConfigMap': [configMapWith('{PORT: 8080}') + ORDERS, 'data.PORT'],
};

test('reads the forms of an application that kubectl reads, and names the field of those that it refuses', async (t) => {
  for (const [form, [text, field]] of Object.entries(APPLICATION_FORMS))
    await t.test(form, async () => {
      write({ 'application.yaml': text });
      const isValid = await run('kubectl', 'apply', '--dry-run=server', '-f', 'application.yaml').then(
        Boolean,
        () => false,
      );
      const reading = readServices(join(folder, 'application.yaml'));
      if (isValid) assert.equal((await reading).orders.num_instances, 2);
      else
        await assert.rejects(
          reading,
          ({ issues: [{ path }] }) => path.includes('application.yaml, line') && path.endsWith(field),
        );
    });
});

test('an object that kubectl or Helm installed loses the fields that leave its manifest, and keeps those of others', async (t) => {
  const version = (ports, annotations) => ({
    apiVersion: 'v1',
    kind: 'Service',
    spec: { ports: ports.map((port) => ({ name: `p${port}`, port })) },
    metadata: { name: 'orders', annotations },
  });
  const first = version([80, 81], { role: 'admin' });
  const second = version([80], {});
  const chart = (content) => ({
    'orders/Chart.yaml': 'apiVersion: v2\nname: orders\nversion: 1.0.0\n',
    'orders/templates/all.json': JSON.stringify(content),
  });
  const kubectl = ['kubectl', 'apply', '-f', 'orders/templates/all.json'];
  const installers = {
    'client-side': kubectl,
    'server-side': [...kubectl, '--server-side'],
    helm: ['helm', 'upgrade', '--install', 'orders', './orders'],
  };
  const outcome = async (namespace) => {
    const { metadata, spec } = JSON.parse(
      await run('kubectl', 'get', 'service/orders', '-n', namespace, '-o=json'),
    );
    return [spec.ports.map(({ port }) => port), metadata.annotations?.role, metadata.labels.team];
  };
  for (const [name, command] of Object.entries(installers))
    await t.test(name, async () => {
      const theirs = `${name}-theirs`;
      const ours = `${name}-ours`;
      write(chart(first));
      for (const namespace of [theirs, ours]) {
        await run('kubectl', 'create', 'namespace', namespace);
        await run(...command, '-n', namespace);
        await run('kubectl', 'label', 'service/orders', 'team=a', '-n', namespace);
      }
      write(chart(second));
      await run(...command, '-n', theirs);
      const cluster = new ApplicationCluster(plane.access, 'orders', signal);
      const ref = { apiVersion: 'v1', kind: 'Service', name: 'orders', namespace: ours };
      // Without a takeover, both managers have the fields.
      if (name === 'client-side') await cluster.api.apply(first, ours);
      await applyObject(
        cluster,
        { namespace: ours, digest: 'second', content: second },
        await cluster.read(ref),
      );
      assert.deepEqual(await outcome(theirs), [[80], undefined, 'a']);
      assert.deepEqual(await outcome(ours), await outcome(theirs));
    });
});

test('a map or list that loses its last entry stays empty, as with kubectl', async (t) => {
  const map = { type: 'object', properties: { one: { type: 'string' } } };
  const set = { type: 'array', items: { type: 'string' }, 'x-kubernetes-list-type': 'set' };
  const properties = { plain: map, nullable: { ...map, nullable: true }, set };
  const spec = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true, properties };
  write({ 'issuer.json': definition('Issuer', { spec }) });
  await apply({ path: 'issuer.json' });
  const fields = { plain: { one: 'x' }, nullable: { one: 'x' }, unknown: { one: 'x' }, set: ['x'] };
  for (const [name, full] of Object.entries(fields))
    await t.test(name, async () => {
      const empty = Array.isArray(full) ? [] : {};
      const theirs = `${name}-theirs`;
      const ours = `${name}-ours`;
      const specOf = (namespace) =>
        run('kubectl', 'get', 'issuer/one', '-n', namespace, '-o=jsonpath={.spec}');
      const ofOperator = ['--type=merge', '-p', '{"spec":{"serial":9007199254740993}}'];
      await run('kubectl', 'create', 'namespace', theirs);
      const shapes = { text: { a: 1 }, list: { a: 1 }, map: [1] };
      const emptied = { [name]: empty, added: 1, text: 'a', list: [{ a: 1 }], map: { a: 1 } };
      // Server-side apply records no owner for an empty list, and so never removes one.
      const last = Array.isArray(full) ? { [name]: empty } : { last: 1 };
      // The last version shows that the empty field, and those that came with it, can leave the manifest again.
      for (const version of [{ [name]: full, ...shapes }, emptied, last]) {
        const metadata = { name: 'one' };
        write({
          'one.json': JSON.stringify({
            apiVersion: 'example.com/v1',
            kind: 'Issuer',
            metadata,
            spec: version,
          }),
        });
        await run('kubectl', 'apply', '-n', theirs, '-f', 'one.json');
        await apply({ path: 'one.json', namespace: ours });
        assert.equal(await specOf(ours), await specOf(theirs));
        if (version[name] === full)
          for (const namespace of [theirs, ours])
            await run('kubectl', 'patch', 'issuer/one', '-n', namespace, ...ofOperator);
      }
    });
});

test("an apply that empties a map keeps the place of another writer's list item, as server-side apply does", async () => {
  const api = createKubernetesObjectClient(plane.access.kubernetes, signal);
  const env = [{ name: 'URL', value: '$(HOST)' }];
  const path = '/spec/template/spec/containers/0/env/0';
  const value = { name: 'HOST', value: 'db' };
  const orders = [];
  for (const [name, resources] of Object.entries({ changed: { limits: { cpu: '2' } }, emptied: {} })) {
    await api.apply(deployment(name, { container: { env, resources: { limits: { cpu: '1' } } } }), 'default');
    await run(
      'kubectl',
      'patch',
      'deployment',
      name,
      '--type=json',
      '-p',
      JSON.stringify([{ op: 'add', path, value }]),
    );
    const { spec } = await api.applyAndRead(deployment(name, { container: { env, resources } }), 'default');
    assert.deepEqual(spec.template.spec.containers[0].resources, resources);
    orders.push(spec.template.spec.containers[0].env);
  }
  assert.deepEqual(orders, [
    [value, ...env],
    [value, ...env],
  ]);
});
