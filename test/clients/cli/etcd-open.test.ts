/** `etcd open` on snapshots that a real API server and a real etcd wrote. */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { hash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, writeFileSync, statfsSync, truncateSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { after, afterEach, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import { obtainAllTools } from '../../../toolchain/index.ts';
import { startApiServer } from '../../activities/api-server-fixture.ts';
import { startEtcd } from '../../activities/etcd-fixture.ts';
import { saveSnapshot } from '../../activities/snapshot-fixture.ts';
import { zonewright } from './cli.ts';

const tools = await obtainAllTools(['kubectl']);
const etcd = await startEtcd();
const path = (name) => join(etcd.folder, name);
function file(name, content) {
  writeFileSync(path(name), content);
  return path(name);
}
const aescbc = () => ({ aescbc: { keys: [{ name: 'one', secret: randomBytes(32).toString('base64') }] } });
const configuration = (...providers) =>
  JSON.stringify({
    apiVersion: 'apiserver.config.k8s.io/v1',
    kind: 'EncryptionConfiguration',
    resources: [{ resources: ['secrets'], providers }],
  });
const key = aescbc();
const withKey = ['--encryption-config', file('key.yaml', configuration(key))];

await etcd.client.put('/other/key').value('1');
const foreign = await saveSnapshot(etcd, 'foreign.db');
const source = await startApiServer(etcd, configuration(key), {
  flags: ['--service-cluster-ip-range=100.64.0.0/13'],
});
let webhookCalls = 0;
const webhook = createServer((socket) => {
  webhookCalls++;
  socket.destroy();
}).listen(0, '127.0.0.1');
await once(webhook, 'listening');
const clientConfig = { url: `https://127.0.0.1:${(webhook.address() as AddressInfo).port}/` };
after(async () => {
  webhook.close();
  await source.stop();
  await etcd.stop();
});

function kubectl(line, input?) {
  const { server, caFile, certFile, keyFile } = source.access;
  const flags = [
    `--server=${server}`,
    `--certificate-authority=${caFile}`,
    `--client-certificate=${certFile}`,
    `--client-key=${keyFile}`,
    `--cache-dir=${path('cache')}`,
    '--kubeconfig=/dev/null',
  ];
  execFileSync(tools.kubectl, [...flags, ...line.split(' ')], { input });
}
const create = (...items) =>
  kubectl('create --validate=false -f -', JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
const object = (kind, name, rest = {}, apiVersion = 'v1') => ({
  apiVersion,
  kind,
  metadata: { name, namespace: 'shop' },
  ...rest,
});
const schema = { openAPIV3Schema: { type: 'object' } };
const storage = { storage: '1Gi' };
const AWKWARD = {
  url: 'postgres://app:hunter2@db.test/shop',
  on: 'yes',
  octal: '0o17',
  crlf: 'a\r\nb\u0085\u001b\u2028',
  lines: 'a\n  b \n\n',
  tab: '\ta\n',
};
create(
  object('Namespace', 'shop'),
  object('ConfigMap', 'settings', { data: AWKWARD }),
  object('Secret', 'db', { stringData: { password: 'hunter2' } }),
  object('Service', 'web', { spec: { ports: [{ port: 80 }] } }),
  object('Node', 'one', { status: { nodeInfo: { kubeletVersion: 'v1.31.4+k3s1' } } }),
  object('PersistentVolumeClaim', 'data', {
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: storage }, volumeName: 'deleted' },
  }),
  object(
    'CustomResourceDefinition',
    'widgets.example.test',
    {
      spec: {
        group: 'example.test',
        scope: 'Namespaced',
        names: { kind: 'Widget', plural: 'widgets' },
        versions: [
          { name: 'v1', served: true, storage: true, schema },
          { name: 'v1beta1', served: true, storage: false, schema },
        ],
        conversion: { strategy: 'Webhook', webhook: { clientConfig, conversionReviewVersions: ['v1'] } },
      },
    },
    'apiextensions.k8s.io/v1',
  ),
  object(
    'ValidatingWebhookConfiguration',
    'all',
    {
      webhooks: [
        {
          name: 'all.example.test',
          clientConfig,
          sideEffects: 'None',
          admissionReviewVersions: ['v1'],
          rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['*'], resources: ['secrets'] }],
        },
      ],
    },
    'admissionregistration.k8s.io/v1',
  ),
);
await source.stop();
const widget = (name, version) => JSON.stringify(object('Widget', name, {}, `example.test/${version}`));
await etcd.client.put('/registry/example.test/widgets/shop/new').value(widget('new', 'v1'));
const snapshot = await saveSnapshot(etcd, 'snapshot.db');
const { revision } = (await etcd.client.maintenance.status()).header;
const bytes = readFileSync(snapshot);

await etcd.client.put('/registry/example.test/widgets/shop/old').value(widget('old', 'v1beta1'));
await etcd.client.put('/registry/configmaps/shop/broken').value('not an object');
await etcd.client.put('/registry/secrets/shop/sealed').value('k8s:enc:kms:v2:vault:ciphertext');
await etcd.client
  .put('/registry/podsecuritypolicy/old')
  .value('{"apiVersion":"policy/v1beta1","kind":"PodSecurityPolicy"}');
const flawed = await saveSnapshot(etcd, 'flawed.db');

const env = {
  // Too long for a socket, and unfit for a URL.
  TMPDIR: path(`a, b%${'c'.repeat(110)}`),
  ZONEWRIGHT_HOME: path('no-contexts'),
  ZONEWRIGHT_CONTEXT: '',
  KUBECACHEDIR: path('users-cache'),
  ETCD_NAME: 'the-real-member',
  PATH: `${dirname(tools.kubectl)}:${process.env['PATH']}`,
};
mkdirSync(env.TMPDIR);
mkdirSync(env.KUBECACHEDIR);
const open = (...args) => zonewright(['etcd', 'open', ...args], { env });
const start = (...args) =>
  spawn(
    process.execPath,
    [join(import.meta.dirname, '../../../clients/cli/main.ts'), 'etcd', 'open', ...args],
    {
      env: { ...process.env, ...env },
      detached: true,
    },
  );

afterEach(() => {
  assert.deepEqual([...readdirSync(env.TMPDIR), ...readdirSync(env.KUBECACHEDIR)], []);
  assert.equal(hash('sha256', readFileSync(snapshot)), hash('sha256', bytes));
  assert.equal(webhookCalls, 0);
});

test('the summary counts objects by namespace and kind, and names the encrypted ones', async () => {
  const { code, stdout, stderr } = await open(file('compressed', gzipSync(bytes)));
  assert.equal(code, 0, stderr);
  assert.match(stdout, new RegExp(`^Revision: +${revision}$`, 'm'));
  assert.match(stdout, /^Kubernetes: 1\.31\.4$/m);
  for (const kind of ['ConfigMap', 'Secret', 'Service', 'Widget.example.test'])
    assert.match(stdout, new RegExp(`^shop +${kind} +1$`, 'm'));
  assert.deepEqual(stdout.match(/^Cannot.*/gm), [
    'Cannot read Secret shop/db: encrypted with the aescbc key "one"; specify --encryption-config',
  ]);
});

test("a running member's db file opens, and each unreadable object is named with its cause", async () => {
  const kms = { kms: { apiVersion: 'v2', name: 'vault', endpoint: `unix://${path('no-plugin.sock')}` } };
  const wrong = file('wrong.yaml', configuration(kms, aescbc()));
  const { code, stdout, stderr } = await open(
    path('data/member/snap/db'),
    '--encryption-config',
    wrong,
    '--json',
  );
  assert.equal(code, 1, stderr);
  assert.match(stderr, /ignoring the KMS provider "vault"/);
  const { hasChecksum, unreadable } = JSON.parse(stdout);
  assert.equal(hasChecksum, false);
  assert.deepEqual(
    unreadable.map(({ kind, first, cause }) => `${kind} ${first} ${cause}`),
    [
      'ConfigMap shop/broken damaged',
      'Widget.example.test shop/old webhook',
      'PodSecurityPolicy old not-served',
      'Secret shop/db wrong-key',
      'Secret shop/sealed kms',
    ],
  );
});

test('a command reads Secrets, changes only the copy, and keeps its flags and exit code', async () => {
  const script =
    'kubectl -n shop get secret db -o jsonpath={.data.password} && kubectl -n shop delete secret db >&2 && exit 7';
  const { code, stdout, stderr } = await open(snapshot, ...withKey, '--', 'sh', '-c', script, '--json');
  assert.deepEqual([code, stdout], [7, btoa('hunter2')], stderr);
});

test('kubectl applies an export to another cluster, with every value unchanged', async () => {
  const exported = await open(snapshot, ...withKey, '--export', 'shop');
  assert.equal(exported.code, 0, exported.stderr);
  assert.doesNotMatch(exported.stdout, /clusterIP|uid|resourceVersion|volumeName/);
  assert.match(exported.stderr, /empty volumes.*shop\/data/);
  for (const name of await etcd.client.getAll().keys())
    if (name.includes('/shop')) await etcd.client.delete().key(name);
  const script = `kubectl apply -f ${file('shop.yaml', exported.stdout)} >&2 && kubectl -n shop get configmap/settings secret/db -o json`;
  const { code, stdout, stderr } = await open(
    await saveSnapshot(etcd, 'without-shop.db'),
    '--',
    'sh',
    '-c',
    script,
  );
  assert.equal(code, 0, stderr);
  assert.equal(stderr.match(/ created$/gm)?.length, 6, stderr);
  assert.deepEqual(
    JSON.parse(stdout).items.map(({ data }) => data),
    [AWKWARD, { password: btoa('hunter2') }],
  );
});

test('an incomplete export has the readable objects, names the others and fails', async () => {
  const { code, stdout, stderr } = await open(flawed, ...withKey, '--export', 'shop', '--json');
  assert.equal(code, 1, stderr);
  const { yaml, unreadable } = JSON.parse(stdout);
  for (const part of [AWKWARD.url, 'name: db', 'name: new']) assert.ok(yaml.includes(part), part);
  assert.deepEqual(
    unreadable.flatMap(({ first }) => first),
    ['shop/broken', 'shop/old', 'shop/sealed'],
  );
});

test('bad input is refused with its reason', async () => {
  const flipped = Buffer.from(bytes);
  flipped[bytes.indexOf('postgres://')] ^= 1;
  const short = configuration({ aescbc: { keys: [{ name: 'one', secret: 'hunter2' }] } });
  for (const [expected, ...args] of [
    [/missing": there is no such file/, path('missing')],
    [/open member\/snap\/db/, path('data')],
    [/cut": it is truncated/, file('cut', bytes.subarray(0, 16_384))],
    [/does not match its SHA-256/, file('flipped', flipped)],
    [/zeroed": it is damaged: \w/, file('zeroed', Buffer.from(bytes.subarray(0, -32)).fill(0, 8_192))],
    [/not of a Kubernetes cluster/, foreign],
    [
      /keys\.0\.secret: expected 16 or 24 or 32 bytes/,
      snapshot,
      '--encryption-config',
      file('short.yaml', short),
    ],
    [/line 1 is not valid YAML/, snapshot, '--encryption-config', file('bad.yaml', 'secret: hunter2: x')],
    [/"shpo": the snapshot has only .*shop/, snapshot, '--export', 'shpo'],
    [/either --export or a command/, snapshot, '--export', 'shop', '--', 'true'],
    [/no such program/, snapshot, '--', 'no-such-program'],
    [/from 1\.30\.0 on/, snapshot, '--kubernetes-version', '1.20.0'],
  ]) {
    const { code, stdout, stderr } = await open(...args);
    assert.match(stderr, expected);
    assert.doesNotMatch(stderr, /hunter2/);
    assert.deepEqual([code, stdout], [2, '']);
  }
});

test('a snapshot that does not fit on the disk is refused before it is copied', async () => {
  const { blocks, bsize } = statfsSync(env.TMPDIR);
  const pages = Math.ceil((blocks * bsize) / 2 ** 16);
  for (const checksum of [32, 0]) {
    // A sparse file.
    truncateSync(file('huge', bytes), pages * 2 ** 16 + checksum);
    const { code, stderr } = await open(path('huge'));
    assert.match(stderr, /is too full\n.*TMPDIR/);
    assert.equal(code, 3);
  }
});

test('Ctrl-C during the start cleans up, also after a run that was killed', async () => {
  for (const signal of ['SIGKILL', 'SIGINT']) {
    const child = start(snapshot);
    await once(child.stdout, 'data');
    await sleep(300);
    process.kill(-Number(child.pid), signal);
    assert.equal((await once(child, 'exit'))[0], signal === 'SIGINT' ? 130 : null);
  }
});

test('Ctrl-C goes to the command, and the API server lives until the command ends', async () => {
  const child = start(
    snapshot,
    '--',
    'sh',
    '-c',
    'trap "" INT; echo ready; sleep 1; kubectl get namespace shop',
  );
  await once(child.stdout, 'data');
  process.kill(-Number(child.pid), 'SIGINT');
  const [[code], stderr] = await Promise.all([once(child, 'exit'), text(child.stderr)]);
  assert.equal(code, 0, stderr);
  assert.match(stderr, /warning: cannot read objects such as Secret shop\/db/);
});
