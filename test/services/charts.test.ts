/** Releases Helm charts through the CLI and the zone proxy, and compares the results with Helm's. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { after, before, test } from 'node:test';
import { listObjects, readObjectText } from '../../connections/zone-store.ts';
import { untilValue } from '../waiting.ts';
import { runTool } from './applications.ts';
import { bucket, startTeam } from './pipeline-fixture.ts';

const ROOT = join(import.meta.dirname, '../..');
const cleanUps = [];
let team;

before(async () => {
  team = await startTeam((cleanUp) => cleanUps.push(cleanUp));
  for (const user of ['bob', 'push']) await team.good(user, `context login --bucket ${bucket}`);
});
after(async () => {
  for (const cleanUp of cleanUps.toReversed()) await cleanUp();
});

function writeChart(name: string, files: Record<string, string>): string {
  const all = {
    'Chart.yaml': `apiVersion: v2\nname: ${name}\nversion: 1.0.0\n`,
    'values.yaml': 'tag: 1\n',
    ...files,
  };
  for (const [file, text] of Object.entries(all)) {
    const path = join(team.folder, name, file);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
  }
  return join(team.folder, name);
}

const deployment = (container = '') => `apiVersion: apps/v1
kind: Deployment
metadata: { name: {{ .Release.Name }}, labels: { helm.sh/chart: any-1.0.0 } }
spec:
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      containers: [{ name: web, image: "web:{{ .Values.tag }}", envFrom: [{ secretRef: { name: key } }], ${container} }]
`;

const GENERATED = `{{- $live := lookup "v1" "Secret" .Release.Namespace "key" }}
{{- $key := dig "data" "key" (randAlphaNum 20 | b64enc) $live | b64dec }}
apiVersion: v1
kind: Secret
metadata: { name: key }
stringData: { key: {{ $key | quote }} }
---
`;

const CLAIM = `apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: data }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
---
`;

const definition = (version) => `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: toys.example.com, labels: { version: "${version}" } }
spec:
  group: example.com
  scope: Namespaced
  names: { kind: Toy, plural: toys }
  versions: [{ name: v1, served: true, storage: true, schema: { openAPIV3Schema: { type: object } } }]
`;

const helm = (line: string) => runTool(team.zone, 'helm', line.split(' '));
const kubectl = (line: string) => runTool(team.zone, 'kubectl', line.split(' '));
const dataOf = async (namespace: string, object: string) =>
  JSON.parse(await kubectl(`get ${object} -n ${namespace} -o=json`)).data;
const keyIn = async (namespace: string, name = 'key') =>
  atob((await dataOf(namespace, `secret/${name}`)).key);

async function apply(chart: string, flags: string, user = 'bob'): Promise<string> {
  const { code, stdout, stderr } = await team.run(user, `service apply ${chart} ${flags} --soak 0s --yes`);
  assert.equal(code, 0, stderr + stdout);
  return stderr + stdout;
}

async function refused(user: string, line: string, expected: RegExp): Promise<string> {
  const { code, stdout, stderr } = await team.run(user, line);
  assert.match(stderr, expected);
  assert.notEqual(code, 0);
  return stderr + stdout;
}

async function abort(operation: string): Promise<void> {
  await team.good('bob', `op abort ${operation} --yes`);
  await untilValue(
    () => team.temporal.client.workflow.getHandle(operation).describe(),
    ({ closeTime }) => Boolean(closeTime),
    60,
  );
}

/** Runs a shell command on a pseudo-terminal, and answers its question. */
async function atTerminal(command: string, answer: string) {
  const line = command.replace('zonewright', `"${process.execPath}" ${join(ROOT, 'clients/cli/main.ts')}`);
  const env = { ...process.env, ...team.envOf('bob') };
  const child = spawn('script', ['--quiet', '--return', '--command', line, '/dev/null'], {
    cwd: team.folder,
    env,
  });
  let output = '';
  child.stdout.on('data', (part) => {
    const hasAsked = output.includes('[y/N]');
    output += part;
    if (!hasAsked && output.includes('[y/N]')) child.stdin.write(`${answer}\n`);
  });
  const [code] = await once(child, 'close');
  assert.match(output, /\[y\/N\]/);
  return { code, output };
}

/** All that a user can read without the right to decrypt. */
async function publicRecords(): Promise<string> {
  const { clients } = team.cloud;
  const texts = [];
  for (const { key } of await listObjects(clients, bucket, ''))
    texts.push(await readObjectText(clients, bucket, key));
  for await (const { workflowId, runId } of team.temporal.client.workflow.list()) {
    const history = await team.temporal.client.workflow.getHandle(workflowId, runId).fetchHistory();
    const decode = (_key, value) =>
      value?.data instanceof Uint8Array ? Buffer.from(value.data).toString() : value;
    texts.push(JSON.stringify(structuredClone(history), decode));
  }
  return texts.join('\n');
}

test("the README's command asks at a terminal, and releases the chart", async () => {
  const [command] = /^zonewright service apply \.\/chart .*/m.exec(
    readFileSync(join(ROOT, 'README.md'), 'utf8'),
  );
  await helm(`create ${join(team.folder, 'chart')}`);
  writeFileSync(join(team.folder, 'values.yaml'), 'image: { repository: web, tag: readme }\n');
  const { code, output } = await atTerminal(command.replace('zone01', 'zone03'), 'y');
  assert.equal(code, 0, output);
  assert.equal(await kubectl('get pods -n default -o=jsonpath={..containers[0].image}'), 'web:readme');
  await team.good('bob', 'service rm zone03 chart --yes');
});

test('a chart is refused if its Ingress would not be served, with every obstacle', async () => {
  const chart = join(team.folder, 'unserved');
  await helm(`create ${chart}`);
  const snippet = String.raw`ingress.annotations.nginx\.ingress\.kubernetes\.io/server-snippet=x`;
  const line = `service apply ${chart} --set ingress.enabled=true,${snippet} --yes`;
  await refused(
    'bob',
    line,
    /would not be served.*The zone file needs[^]*would not be served.*server-snippet/,
  );
});

test('a template sees what it sees in Helm: at the installation, an upgrade and a takeover', async () => {
  const seen = `apiVersion: v1
kind: ConfigMap
metadata: { name: seen }
data:
  release: {{ omit .Release "Namespace" | toJson | quote }}
  values: {{ toJson .Values | quote }}
  version: {{ .Capabilities.KubeVersion.Version }}
  apis: {{ .Capabilities.APIVersions | toStrings | sortAlpha | uniq | toJson | quote }}
  nodes: "{{ len (lookup "v1" "Node" "" "").items }}"
  system: {{ (lookup "v1" "Namespace" "" "kube-system").metadata.uid }}
  toys: {{ lookup "example.com/v1" "Toy" .Release.Namespace "none" | toJson | quote }}
`;
  const chart = writeChart('seen', { 'crds/toy.yaml': definition(1), 'templates/seen.yaml': seen });
  const byHelm = (namespace, flags) =>
    helm(`upgrade --install r ${chart} -n ${namespace} --create-namespace ${flags}`.trim());
  const compare = async (namespace, reference, flags) => {
    await apply(chart, `--release r --namespace ${namespace} ${flags}`.trim());
    await byHelm(reference, flags);
    assert.deepEqual(await dataOf(namespace, 'configmap/seen'), await dataOf(reference, 'configmap/seen'));
  };
  await compare('ours', 'theirs', '--set a=1,b.c=x');
  writeChart('seen', { 'crds/toy.yaml': definition(2) });
  await compare('ours', 'theirs', '');
  assert.equal(await kubectl('get crd toys.example.com -o=jsonpath={.metadata.labels.version}'), '1');
  writeChart('seen', { 'crds/toy.yaml': definition(1) });

  for (const namespace of ['taken', 'left'])
    for (const flags of ['--set a=1', '--set a=2']) await byHelm(namespace, flags);
  for (const flags of ['', '--reuse-values --set b=3', '--reset-values'])
    await compare('taken', 'left', flags);
});

/** The second rendering would overwrite the key or the values of the first, which waits for its approval. */
async function refusesToQueue(chart: string): Promise<void> {
  const line = `service apply ${chart} --release queued --namespace queued --detach`;
  const { operation } = JSON.parse(await team.good('bob', `${line} --ask --json`));
  await refused('bob', `${line} --queue --yes`, /Cannot queue the chart: it writes Secret/);
  const plain = writeChart('plain', { 'templates/all.yaml': deployment() });
  await refused('bob', `${line.replace(chart, plain)} --queue --yes`, /Cannot queue the chart: it reuses/);
  await team.good('bob', `op abort ${operation} --yes`);
}

test('generated Secrets outlast a takeover, releases and a rollback, and come back if the cluster loses them', async () => {
  const secret = (name, annotations) => `apiVersion: v1
kind: Secret
metadata: { name: ${name}, annotations: { ${annotations} } }
stringData: { key: {{ randAlphaNum 20 }} }
`;
  const chart = writeChart('keeper', {
    'templates/all.yaml': GENERATED + deployment(),
    'templates/once.yaml': `{{- if not (lookup "v1" "Secret" .Release.Namespace "once") }}\n${secret('once', '')}{{- end }}`,
    'templates/hook.yaml': secret('hook', 'helm.sh/hook: "pre-install,pre-rollback"'),
  });
  const keys = () => Promise.all(['key', 'once', 'hook'].map((name) => keyIn('keeper', name)));
  await refusesToQueue(chart);
  await helm(`install keeper ${chart} -n keeper --create-namespace`);
  const first = await keys();
  assert.match(await apply(chart, '--namespace keeper'), /make Helm forget them/);
  assert.match(await apply(chart, '--namespace keeper'), /unchanged: keeper/);
  await apply(chart, '--namespace keeper --set tag=2');
  assert.deepEqual(await keys(), first);

  // Like a new zone, this installs the recorded bundle in a cluster that has nothing to look up.
  await team.good('bob', 'service rm zone03 keeper --yes');
  await kubectl('delete secrets --all -n keeper');
  await team.good('bob', 'service rollback zone03 keeper --yes');
  assert.deepEqual(await keys(), first);
});

test('generated Secrets stay with a volume, after a failed installation and after a removal', async () => {
  const others = `apiVersion: v1
kind: Secret
metadata: { name: hook, annotations: { helm.sh/hook: pre-install } }
stringData: { key: {{ randAlphaNum 20 }}, tag: "{{ .Values.tag }}" }
---
apiVersion: v1
kind: Secret
metadata: { name: blind }
stringData: { key: {{ randAlphaNum 20 }} }
---
${CLAIM}`;
  const chart = writeChart('stored', { 'templates/all.yaml': GENERATED + others + deployment() });
  const keys = () => Promise.all(['key', 'hook'].map((name) => keyIn('stored', name)));
  const line = `service apply ${chart} --namespace stored --soak 600s --yes --detach --json`;
  const { operation } = JSON.parse(await team.good('bob', line));
  await untilValue(() => kubectl('get deployments -n stored -o=name'), Boolean, 60);
  const first = await keys();
  const blind = await keyIn('stored', 'blind');
  await abort(operation);

  const said = await apply(chart, '--namespace stored --set tag=2');
  assert.deepEqual(await keys(), first);
  assert.equal((await dataOf('stored', 'secret/hook')).tag, btoa('2'));
  const [, search] = /"kubectl (get secrets [^"]+)"/.exec(said);
  assert.match(await kubectl(`${search} -o=jsonpath={..data.key}`), new RegExp(btoa(blind)));

  await team.good('bob', 'service rm zone03 stored --yes');
  await apply(chart, '--namespace stored');
  assert.deepEqual(await keys(), first);
});

test('an undo leaves the key that a release has added to a Secret for a new volume', async () => {
  const chart = writeChart('grown', { 'templates/all.yaml': GENERATED + deployment() });
  await apply(chart, '--namespace grown');
  const withPassword = GENERATED.replace(
    'quote }} }',
    'quote }}, db: {{ dig "data" "db" (randAlphaNum 20 | b64enc) $live | b64dec | quote }} }',
  );
  writeChart('grown', { 'templates/all.yaml': withPassword + CLAIM + deployment() });
  const line = `service apply ${chart} --namespace grown --soak 600s --yes --detach --json`;
  const { operation } = JSON.parse(await team.good('bob', line));
  const { db } = await untilValue(
    () => dataOf('grown', 'secret/key'),
    (data) => 'db' in data,
    60,
  );
  await abort(operation);
  await apply(chart, '--namespace grown');
  assert.equal((await dataOf('grown', 'secret/key')).db, db);
});

test('a rollback to a removed installation names and saves the values that it overwrites', async () => {
  const chart = writeChart('twice', { 'templates/all.yaml': GENERATED + deployment() });
  await apply(chart, '--namespace twice');
  await apply(chart, '--namespace twice --set tag=2');
  await team.good('bob', 'service rm zone03 twice --yes');
  await apply(chart, '--namespace twice --set tag=3');
  const key = await keyIn('twice');
  const { stdout, stderr } = await team.run('bob', 'service rollback zone03 twice --yes');
  assert.notEqual(await keyIn('twice'), key);
  const [, search] = /puts back earlier values for key in .*"kubectl (get secrets [^"]+)"/.exec(
    stderr + stdout,
  );
  assert.equal(await kubectl(`${search} -o=jsonpath={..data.key}`), btoa(key));
});

test('service rm --all removes a chart with several Deployments', async () => {
  const second = deployment().replace('{{ .Release.Name }}', 'cache').replaceAll('app: web', 'app: cache');
  const chart = writeChart('forge', { 'templates/all.yaml': `${GENERATED}${deployment()}---\n${second}` });
  await apply(chart, '-n forge');
  const { stdout, stderr } = await team.run('bob', 'service rm zone03 forge');
  assert.match(stderr + stdout, /application "forge" keeps cache; add --all/);
  await team.good('bob', 'service rm zone03 forge --all --yes');
  assert.equal(await kubectl('get deployments -n forge -o=name'), '');
});

test('a plan names a StatefulSet with OnDelete, and service rm leaves it its NetworkPolicy', async () => {
  const policy = (app) => `apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: ${app} }
spec: { podSelector: { matchLabels: { app: ${app} } } }
---
`;
  const set = deployment()
    .replace('Deployment', 'StatefulSet')
    .replace('spec:', 'spec:\n  updateStrategy: { type: OnDelete }')
    .replaceAll('app: web', 'app: db');
  const chart = writeChart('safe', {
    'templates/all.yaml': `${GENERATED}${policy('db')}${policy('web')}${set}---\n${deployment()}`,
  });
  await apply(chart, '-n safe');
  assert.match(
    await team.good('bob', `service plan ${chart} -n safe --set tag=2`),
    /StatefulSet safe\/safe has the strategy OnDelete/,
  );
  await team.good('bob', 'service rm zone03 safe --yes');
  assert.equal(await kubectl('get networkpolicies -n safe -o=jsonpath={.items[*].metadata.name}'), 'db');
});

test('a plan says when a changed Secret restarts no pod of a StatefulSet', async () => {
  const set = deployment()
    .replace('Deployment', 'StatefulSet')
    .replace('{{ .Values.tag }}', '1')
    .replace('labels: { app: web } }', 'labels: { app: web }, annotations: { sum: "{{ .Values.sum }}" } }');
  const secret =
    'apiVersion: v1\nkind: Secret\nmetadata: { name: key }\nstringData: { key: "{{ .Values.tag }}" }\n';
  const chart = writeChart('unread', { 'templates/all.yaml': `${secret}---\n${set}` });
  const plan = (values) => team.good('bob', `service plan ${chart} -n unread ${values}`);
  await apply(chart, '-n unread');
  const note =
    /StatefulSet unread\/unread keeps its pods, which may read the changed Secret unread\/key only/;
  assert.match(await plan('--set tag=2'), note);
  assert.doesNotMatch(await plan('--set tag=2 --set sum=2'), note);
});

test('a release is one application, whatever it renames and whichever definitions it shares', async () => {
  const map = 'apiVersion: v1\nkind: ConfigMap\nmetadata: { name: kinds }\ndata: { a: b }\n---\n';
  const kinds = writeChart('kinds', { 'templates/all.yaml': map + definition(1) });
  const renamed = deployment().replace('{{ .Release.Name }}', 'web-{{ .Values.tag }}');
  const chart = writeChart('user', {
    'crds/toy.yaml': definition(1),
    'templates/all.yaml': GENERATED + renamed,
  });
  await apply(kinds, '--namespace shared');
  await apply(chart, '--namespace shared');
  await apply(chart, '--namespace shared --set tag=2 --prune');
  assert.equal(await kubectl('get deployments -n shared -o=jsonpath={.items[*].metadata.name}'), 'web-2');
  assert.deepEqual(await dataOf('shared', 'configmap/kinds'), { a: 'b' });
  await refused(
    'bob',
    `service plan ${kinds} --namespace shared --release kinds --application other`,
    /belongs to application "kinds"/,
  );
});

test('a looked-up value is in no plan, error, history or record', async () => {
  const found = '{{- $value := (lookup "v1" "Secret" "vault" "key").data.key | b64dec }}\n';
  const copies = `apiVersion: v1
kind: ConfigMap
metadata: { name: copy, annotations: { copy: {{ $value }} } }
data: { url: "db://{{ $value | upper }}@host" }
---
`;
  const chart = writeChart('copier', {
    'templates/all.yaml':
      found +
      GENERATED +
      copies +
      deployment('env: [{ name: A, value: {{ $value }} }, { name: B, value: {{ $key }} }]'),
  });
  const setValue = (value) => kubectl(`patch secret key -n vault -p {"stringData":{"key":"${value}"}}`);
  await kubectl('create namespace vault');
  await kubectl('create secret generic key -n vault --from-literal=key=hunterone');
  const said = [await apply(chart, '--namespace copier --set unused=hunterflag')];
  await setValue('huntertwo');
  said.push(await apply(chart, '--namespace copier --set tag=2'));
  assert.match(said[1], /"web:1" → "web:2"/);
  assert.equal((await dataOf('copier', 'configmap/copy')).url, 'db://HUNTERTWO@host');
  assert.equal(await kubectl('get deployment copier -n copier -o=jsonpath={..env[0].value}'), 'huntertwo');

  for (const [template, expected] of [
    ['{{ fail (print "bad " $value) }}', /bad \(hidden\)/],
    ['{{ if hasPrefix "hunter" $value }}{{ fail $value }}{{ end }}', /is withheld/],
    [deployment('imagePullPolicy: {{ $value }}'), /imagePullPolicy/],
    [
      deployment().replace('web:', '{{ $value }}:').replace('app: {{ $value }}:', 'app: web'),
      /plans and records show it/,
    ],
  ] as const) {
    writeChart('copier', { 'templates/all.yaml': `${found}${GENERATED}${template}` });
    said.push(await refused('bob', `service plan ${chart} --namespace copier`, expected));
  }
  writeChart('copier', { 'templates/all.yaml': GENERATED + deployment() });
  said.push(await team.good('bob', `service plan ${chart} --namespace copier --json`));
  said.push(await team.good('bob', `service plan ${chart} --namespace copier`));
  said.push(await team.good('bob', 'service show zone03 copier --json'));
  const all = [...said, await publicRecords()].join('\n');
  assert.match(all, /web:2/);
  assert.equal(
    new RegExp(`.{0,200}(hunter(one|two|flag)|aHVudGVy|${await keyIn('copier')}).{0,50}`, 'i').exec(all)?.[0],
    undefined,
  );
});

test('a pipeline that may only change images keeps the Secrets, and reads none', async () => {
  const chart = writeChart('piped', { 'templates/all.yaml': GENERATED + deployment() });
  const flags = '--release chart --namespace team';
  await apply(chart, `${flags} --set tag=1`);
  const key = await keyIn('team');
  await refused('push', `service plan ${chart} ${flags}`, /Cannot reuse the values/);
  assert.doesNotMatch(await apply(chart, `${flags} --set tag=2`, 'push'), new RegExp(key));
  assert.equal(await keyIn('team'), key);
  assert.equal(await kubectl('get deployment chart -n team -o=jsonpath={..image}'), 'web:2');

  await refused(
    'push',
    `service plan ${chart} --release chart --namespace kube-public --set tag=3`,
    /does not let/,
  );
  for (const [template, expected] of [
    ['{{ lookup "v1" "Secret" "kube-system" "any" }}', /only named objects in namespace "team"/],
    ['{{ lookup "v1" "Secret" "team" "" }}', /only named objects/],
    ['{{ fail $key }}', /\(hidden\)/],
    [deployment('env: [{ name: A, value: {{ $key }} }]'), /which you may not read/],
    [
      'apiVersion: v1\nkind: Secret\nmetadata: { name: b }\nstringData: { a: {{ sha256sum $key }} }',
      /which you may not read/,
    ],
  ] as const) {
    writeChart('piped', { 'templates/all.yaml': GENERATED + template });
    const said = await refused('push', `service plan ${chart} ${flags} --set tag=3`, expected);
    assert.doesNotMatch(said, new RegExp(key));
  }
});

test('piped manifests are approved at the terminal, and leave a copy of the Secret that they overwrite', async () => {
  const chart = writeChart('old', { 'templates/all.yaml': GENERATED + deployment() });
  await helm(`install old ${chart} -n old --create-namespace`);
  const key = await keyIn('old');
  writeFileSync(join(team.folder, 'old.yaml'), await helm(`template old ${chart} -n old`));
  const command = 'cat old.yaml | zonewright service apply - --namespace old --soak 0s';
  assert.equal((await atTerminal(command, 'n')).code, 3);
  assert.equal(await keyIn('old'), key);

  const { code, output } = await atTerminal(command, 'y');
  assert.equal(code, 0, output);
  assert.doesNotMatch(output, /kubectl delete secret/);
  const [, search] = /"kubectl (get secrets [^"]+)"/.exec(output);
  assert.equal(await kubectl(`${search} -o=jsonpath={..data.key}`), btoa(key));
  assert.notEqual(await keyIn('old'), key);
});
