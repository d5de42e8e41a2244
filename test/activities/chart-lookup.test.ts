/** Installs and upgrades the same chart with the real Helm and as one of `resources`, and compares what stays. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { hash, X509Certificate } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { after, before, test } from 'node:test';
import { promisify } from 'node:util';
import { storedResourceMutations } from '../../activities/zone/initial-resource-mutations.ts';
import { renderInitialResources } from '../../planning/zones/initial-resources.ts';
import { obtainToolByName, TOOLS } from '../../toolchain/index.ts';
import { untilValue } from '../waiting.ts';
import { startControlPlane } from './control-plane.ts';
import { inActivity, retryActivity } from './run-handler.ts';

const folder = mkdtempSync(join(tmpdir(), 'zonewright-chart-lookup-'));
const KUBECONFIG = join(folder, 'kubeconfig');
let plane;

const run = async (tool, ...args) =>
  (
    await promisify(execFile)(await obtainToolByName(tool), args, {
      cwd: folder,
      env: { HOME: folder, KUBECONFIG },
    })
  ).stdout;

before(async () => {
  plane = await startControlPlane();
  const { server, caFile, certFile, keyFile } = plane.access.kubernetes;
  const config = {
    clusters: [{ name: 'test', cluster: { server, 'certificate-authority': caFile } }],
    users: [{ name: 'test', user: { 'client-certificate': certFile, 'client-key': keyFile } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
    'current-context': 'test',
  };
  writeFileSync(KUBECONFIG, JSON.stringify(config));
  await untilValue(() => run('kubectl', 'get', '--raw=/readyz').catch(() => ''), Boolean, 120);
});

after(async () => {
  await plane.stop();
  rmSync(folder, { recursive: true, force: true });
});

function writeChart(name, template) {
  mkdirSync(join(folder, name, 'templates'), { recursive: true });
  writeFileSync(join(folder, name, 'Chart.yaml'), `apiVersion: v2\nname: ${name}\nversion: 1.0.0`);
  writeFileSync(join(folder, name, 'templates/all.yaml'), template);
}

async function render(chart, values, settings = {}) {
  const helm = {
    program: () => obtainToolByName('helm'),
    kubernetesVersion: TOOLS['kube-apiserver'].version,
  };
  const source = { name: chart, chart, namespace: chart, values };
  return (await renderInitialResources([source], folder, { ...helm, ...settings }))[0];
}

/** Applies the chart to the namespace of its name. Every stage runs twice, as Temporal may have it. */
async function apply(chart, values, isUpgrade) {
  const entry = await render(chart, values, { upgrades: isUpgrade ? [chart] : [] });
  const Body = () =>
    Object.assign(Readable.from([entry.text]), { transformToString: async () => entry.text });
  const s3 = { send: async () => ({ Body: Body() }) };
  const mutations = storedResourceMutations(plane.access.kubernetes, s3, async () => entry.secrets);
  for (let stage = 0; stage < 2 * entry.stages; stage++)
    await retryActivity(() =>
      inActivity(() =>
        mutations['resources.apply']({ bucket: 'store', digest: entry.digest, stage: stage >> 1 }),
      ),
    );
  return entry;
}

const withHelm = (chart, values) =>
  run(
    'helm',
    'upgrade',
    '--install',
    chart,
    chart,
    `--namespace=${chart}-helm`,
    '--create-namespace',
    '--force-conflicts',
    `--set-json=${JSON.stringify(values)}`,
  );

/** The values of a namespace's Secrets and ConfigMaps, by `name/key`. */
async function valuesIn(namespace) {
  const { items } = JSON.parse(await run('kubectl', 'get', 'secrets,configmaps', '-n', namespace, '-o=json'));
  return Object.fromEntries(
    items
      .filter(({ type }) => !type?.startsWith('helm.sh/'))
      .flatMap(({ kind, metadata, data = {} }) =>
        Object.entries(data).map(([key, value]) => [
          `${metadata.name}/${key}`,
          kind === 'Secret' ? atob(value) : value,
        ]),
      ),
  );
}

/** Applies the values both ways, and returns the states before and after, Helm's first. */
async function bothWays(chart, values, isUpgrade = true) {
  const read = () => Promise.all([`${chart}-helm`, chart].map(valuesIn));
  const former = await read();
  await withHelm(chart, values);
  const entry = await apply(chart, values, isUpgrade);
  const now = await read();
  const changed = now.map((state, at) => Object.keys(state).filter((key) => state[key] !== former[at][key]));
  return { entry, now, changed };
}

const LOOKUP = (name) => `(lookup "v1" "Secret" .Release.Namespace "${name}")`;

test('an upgrade keeps what Helm keeps, wherever the chart has put it', async () => {
  writeChart(
    'db',
    `{{- $old := ${LOOKUP('db')}.data | default dict }}
{{- if and .Release.IsUpgrade .Values.strict (not $old) }}{{ fail "you must provide your current password" }}{{ end }}
{{- $password := $old.password | default (randAlphaNum 16 | b64enc) | b64dec }}
{{- $hook := ${LOOKUP('hook')}.data | default dict }}
apiVersion: v1
kind: Secret
metadata: { name: db }
data:
  password: {{ b64enc $password }}
  pin: {{ $old.pin | default (randAlpha 6 | b64enc) }}
  binary: {{ $old.binary | default (randBytes 32) }}
  given: {{ b64enc .Values.host }}
  session: {{ randAlphaNum 16 | b64enc }}
  {{- if .Values.more }}
  more: {{ $old.more | default (randAlphaNum 16 | b64enc) }}
  {{- end }}
---
apiVersion: v1
kind: Secret
metadata: { name: client }
stringData:
  url: "postgres://app:{{ $password }}@{{ .Values.host }}/app"
  copy: {{ quote $password }}
  sha: {{ sha256sum $password | quote }}
---
apiVersion: v1
kind: ConfigMap
metadata: { name: plain }
data: { line: "password={{ $password }}", encoded: {{ b64enc $password }}, version: {{ .Capabilities.KubeVersion.Minor | quote }} }
---
apiVersion: v1
kind: Secret
metadata: { name: hook, annotations: { helm.sh/hook: "pre-install,pre-upgrade" } }
data: { token: {{ $hook.token | default (randAlphaNum 16 | b64enc) }} }
{{- if not ${LOOKUP('once')} }}
---
apiVersion: v1
kind: Secret
metadata: { name: once, annotations: { helm.sh/resource-policy: keep } }
stringData: { key: a{{ randAlphaNum 16 }} }
{{- end }}
`,
  );
  await bothWays('db', { host: 'one' }, false);
  const { entry, now, changed } = await bothWays('db', { host: 'two', more: true, strict: true });
  assert.deepEqual(changed[0], ['client/url', 'db/given', 'db/more', 'db/session']);
  assert.deepEqual(changed[1], changed[0]);
  for (const state of now) {
    assert.equal(state['client/url'], `postgres://app:${state['db/password']}@two/app`);
    assert.equal(state['client/sha'], hash('sha256', state['db/password']));
  }
  assert.deepEqual(entry.generated.renewed, ['db/session']);
  assert.ok(entry.generated.kept.includes('db/password'));
  const again = await render('db', { host: 'two', more: true, strict: true }, { upgrades: ['db'] });
  assert.equal(again.text, entry.text, 'the stored document, and so the plan, has no generated value');

  // A password that a user has changed spreads, and a deleted Secret is generated again.
  for (const namespace of ['db-helm', 'db']) {
    await run(
      'kubectl',
      'patch',
      'secret/db',
      '-n',
      namespace,
      '-p',
      '{"stringData":{"password":"by-hand-$&-123"}}',
    );
    await run('kubectl', 'delete', 'secret/once', '-n', namespace);
  }
  for (const state of (await bothWays('db', { host: 'two' })).now) {
    assert.deepEqual(
      [state['client/copy'], state['plain/line']],
      ['by-hand-$&-123', 'password=by-hand-$&-123'],
    );
    assert.match(state['once/key'], /^\w{17}$/);
  }

  const password = (await valuesIn('db'))['db/password'];
  await apply('db', { host: 'two' }, false);
  assert.equal((await valuesIn('db'))['db/password'], password, 'a repeated installation keeps it too');
});

test('a salted hash stays with a kept password, and follows a given one', async () => {
  writeChart(
    'login',
    `{{- $password := (${LOOKUP('login')}.data | default dict).password | default (randAlphaNum 16 | b64enc) | b64dec }}
apiVersion: v1
kind: Secret
metadata: { name: login }
stringData: { password: {{ quote $password }}, kept: {{ htpasswd "a" $password | quote }}, given: {{ htpasswd "b" .Values.password | quote }} }
`,
  );
  await apply('login', { password: 'one' }, false);
  const former = await valuesIn('login');
  await apply('login', { password: 'two' }, true);
  const now = await valuesIn('login');
  assert.deepEqual(
    Object.keys(now).filter((key) => now[key] !== former[key]),
    ['login/given'],
  );
});

test('certificates always match their CA', async () => {
  const certificate = (name) => `{{- $old := ${LOOKUP(name)}.data | default dict }}
{{- $new := genSignedCert "${name}" nil nil 30 $ca }}
---
apiVersion: v1
kind: Secret
metadata: { name: ${name} }
data: { crt: {{ and (not .Values.reissue) $old.crt | default (b64enc $new.Cert) }} }`;
  writeChart(
    'tls',
    `{{- $found := ${LOOKUP('ca')}.data }}
{{- $ca := "" }}
{{- if $found }}{{ $ca = buildCustomCert $found.crt $found.key }}{{ else }}{{ $ca = genCA "ca" 30 }}{{ end }}
apiVersion: v1
kind: Secret
metadata: { name: ca }
data: { crt: {{ b64enc $ca.Cert }}, key: {{ b64enc $ca.Key }} }
---
apiVersion: v1
kind: ConfigMap
metadata: { name: webhook }
data: { caBundle: {{ b64enc $ca.Cert }} }
${certificate('server')}
{{- if .Values.relay }}
${certificate('relay')}
{{- end }}
`,
  );
  await bothWays('tls', { relay: false }, false);
  assert.deepEqual((await bothWays('tls', { relay: false })).changed, [[], []]);
  for (const values of [{ relay: true }, { relay: true, reissue: true }]) {
    await apply('tls', values, true);
    const state = await valuesIn('tls');
    assert.equal(atob(state['webhook/caBundle']), state['ca/crt']);
    for (const name of ['server', 'relay'])
      assert.ok(
        new X509Certificate(state[`${name}/crt`]).verify(new X509Certificate(state['ca/crt']).publicKey),
        name,
      );
  }
});

test("a lookup of anything else finds nothing, and never reaches the user's own cluster", async (t) => {
  await run('kubectl', 'create', 'secret', 'generic', 'foreign', '--from-literal=a=b');
  writeChart(
    'other',
    `apiVersion: v1
kind: Secret
metadata: { name: other }
data: { password: {{ (${LOOKUP('other')}.data | default dict).password | default (randAlphaNum 16 | b64enc) }} }
stringData: { found: {{ list (lookup "v1" "Secret" "default" "foreign") (lookup "example.com/v1" "Thing" "a" "b") (lookup "v1" "Node" "" "") | toJson | quote }} }
`,
  );
  const settings = {
    KUBECONFIG,
    HELM_KUBECONTEXT: 'test',
    HELM_KUBEAPISERVER: plane.access.kubernetes.server,
  };
  Object.assign(process.env, settings);
  t.after(() => Object.keys(settings).forEach((name) => delete process.env[name]));
  const { generated, secrets } = await render('other', {}, { upgrades: ['other'] });
  assert.deepEqual(generated.kept, ['other/password']);
  assert.equal(JSON.parse(secrets)[0].stringData.found, '[{},{},{}]');
});
