/** `pki issue`: its files are checked with openssl and TLS handshakes, and its refusals must leave them untouched. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { after, before, beforeEach, test } from 'node:test';
import { connect, createServer } from 'node:tls';
import { issueCatalogs, type IssuedEntry } from '../../../clients/pki-catalog/issue.ts';
import { DAY } from '../../../domain/durations.ts';
import { runInProcess } from './in-process.ts';

const EXAMPLE = join(import.meta.dirname, '../../../examples/pki-catalog.yaml');
const folder = mkdtempSync(join(tmpdir(), 'zonewright-pki-issue-'));
const [FIRST, OUT, NEW] = ['first', 'out', 'new'].map((name) => join(folder, name)) as [
  string,
  string,
  string,
];

before(() => issueCatalogs([EXAMPLE], { out: FIRST, format: 'pem' }));
beforeEach(() => {
  for (const path of [OUT, NEW]) rmSync(path, { recursive: true, force: true });
  cpSync(FIRST, OUT, { recursive: true });
});
after(() => rmSync(folder, { recursive: true }));

const read = (path: string): string => readFileSync(join(OUT, path), 'utf8');
const contents = (out = OUT) =>
  Object.fromEntries(
    globSync('**/*.*', { cwd: out }).map((path) => [path, readFileSync(join(out, path), 'utf8')]),
  );
const openssl = (args: string): string =>
  execFileSync('openssl', args.split(' '), { cwd: OUT, encoding: 'utf8', stdio: 'pipe' });

function file(name: string, ...documents: readonly (object | string)[]): string {
  const texts = documents.map((one) => (typeof one === 'string' ? one : JSON.stringify(one)));
  writeFileSync(join(folder, name), texts.join('\n---\n'));
  return join(folder, name);
}
const catalog = (certificates: readonly object[], authority = 'shop') => ({
  schema: 'promenade/PKICatalog/v1',
  data: { certificate_authorities: { [authority]: { certificates } } },
});
const web = (fields: object = {}) => ({ document_name: 'web', common_name: 'web', ...fields });
const deckhand = (kind: string, name: string, data: string) => ({
  schema: `deckhand/${kind}/v1`,
  metadata: { name },
  data,
});
const changedExample = (from: string, to: string): string =>
  file(`with ${to}.yaml`, readFileSync(EXAMPLE, 'utf8').replace(from, to));

const notReused = (entries: readonly IssuedEntry[]): string[] =>
  entries.filter(({ action }) => action !== 'reuse').map(({ action, name }) => `${action} ${name}`);

/** Returns the entries that were not reused. */
async function issue(...args: string[]): Promise<string[]> {
  const { code, stderr, document } = await runInProcess('pki', 'issue', '--out', OUT, ...args);
  assert.equal(code, 0, stderr);
  assert.ok(document?.format === 'issued-catalog/1');
  return notReused(document.entries);
}

async function assertRefused(args: readonly string[], reason: RegExp): Promise<void> {
  const untouched = contents();
  const { code, stderr } = await runInProcess('pki', 'issue', '--out', OUT, ...args);
  assert.match(stderr, reason);
  assert.equal(code, 2);
  assert.deepEqual(contents(), untouched);
  assert.ok(!existsSync(NEW));
}

const pairOf = (name: string) => ({
  cert: read(`certificates/${name}.crt`),
  key: read(`certificates/${name}.key`),
});

/** Connects to a server that requires a client certificate, and returns the client's subject as the server saw it. */
async function handshake(server: string, servername: string, client: string): Promise<unknown> {
  const ca = read('authorities/shop.crt');
  const listener = createServer({ ...pairOf(server), ca, requestCert: true }, (socket) =>
    socket.end(JSON.stringify(socket.getPeerCertificate().subject)),
  );
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  const { port } = listener.address() as AddressInfo;
  return text(connect({ host: '127.0.0.1', port, servername, ca, ...pairOf(client) }))
    .then((answer) => JSON.parse(answer) as unknown)
    .finally(() => listener.close());
}

test('the certificates have the subject, hosts and service names of the catalog', async () => {
  openssl(
    'verify -x509_strict -purpose sslserver -verify_ip 192.0.2.7 -CAfile authorities/shop.crt certificates/orders.crt',
  );
  openssl(
    'verify -x509_strict -purpose sslclient -CAfile authorities/kubernetes.crt certificates/kubelet-a.crt',
  );
  assert.equal(
    openssl('x509 -in certificates/kubelet-a.crt -noout -subject -nameopt RFC2253'),
    'subject=CN=system:node:a,O=system:nodes\n',
  );
  for (const name of [
    'checkout',
    'orders',
    'orders.shop',
    'orders.shop.svc',
    'orders.shop.svc.cluster.local',
  ])
    assert.deepEqual(await handshake('orders', name, 'auditor'), { O: 'readers', CN: 'auditor' });
  await assert.rejects(handshake('orders', 'orders.other', 'auditor'), {
    code: 'ERR_TLS_CERT_ALTNAME_INVALID',
  });
  await assert.rejects(handshake('orders', 'orders', 'kubelet-a'));
  assert.equal(openssl('pkey -in keypairs/receipts.key -pubout'), read('keypairs/receipts.pub'));
  const modes = globSync('*/*.key', { cwd: FIRST }).map((path) => statSync(join(FIRST, path)).mode & 0o777);
  assert.deepEqual(modes, Array(7).fill(0o600));
});

test('a second run reuses everything, and a second catalog adds to an existing CA', async () => {
  assert.deepEqual(await issue(EXAMPLE), []);
  const hosts = ['*.Example.com', '2001:DB8:0::1'];
  const more = file('more.yaml', catalog([web({ common_name: 'Zoë, "ops"', groups: ['a+b', 'c'], hosts })]));
  assert.deepEqual(await issue(EXAMPLE, more, '--plan'), ['create web']);
  assert.deepEqual(contents(), contents(FIRST));
  assert.deepEqual(await issue(EXAMPLE, more), ['create web']);
  assert.partialDeepStrictEqual(contents(), contents(FIRST));
  assert.deepEqual(await handshake('web', 'www.example.com', 'web'), { O: ['a+b', 'c'], CN: 'Zoë, "ops"' });
  openssl('verify -verify_ip 2001:db8::1 -CAfile authorities/shop.crt certificates/web.crt');
  assert.deepEqual(await issue(EXAMPLE, more), []);
});

test('Deckhand documents are written, and are reused as input', async () => {
  assert.deepEqual(await issue(EXAMPLE, '--format', 'deckhand'), []);
  const documents = join(OUT, 'certificates.yaml');
  assert.equal(statSync(documents).mode & 0o777, 0o600);
  // Documents that a smaller catalog does not name stay in the file.
  assert.deepEqual(await issue(file('more.yaml', catalog([web()])), '--format', 'deckhand'), ['create web']);
  assert.deepEqual(await issue(EXAMPLE, documents, '--out', NEW), []);
  assert.deepEqual(contents(NEW), contents(FIRST));
});

test('an ECDSA CA that openssl created signs new certificates, which do not outlive it', async () => {
  openssl(
    'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-384 -nodes -days 9 -utf8 -subj /C=DE/O=Müller+OU=IT/CN=own -keyout own.key -out own.crt',
  );
  const own = file(
    'own.yaml',
    catalog([web()], 'own'),
    deckhand('CertificateAuthority', 'own', read('own.crt')),
    deckhand('CertificateAuthorityKey', 'own', read('own.key')),
  );
  assert.deepEqual(await issue(own), ['create web']);
  openssl('verify -CAfile own.crt certificates/web.crt');
  assert.equal(
    openssl('x509 -in certificates/web.crt -noout -enddate'),
    openssl('x509 -in own.crt -noout -enddate'),
  );
});

for (const path of [
  'authorities/shop.key',
  'authorities/shop.crt',
  'certificates/orders.key',
  'keypairs/receipts.pub',
])
  test(`half a pair is refused: ${path} is missing`, async () => {
    rmSync(join(OUT, path));
    rmSync(join(OUT, 'keypairs/service-account.key'));
    rmSync(join(OUT, 'keypairs/service-account.pub'));
    await assertRefused(
      [EXAMPLE, '--renew'],
      new RegExp(`both halves or neither: .* exists, but ".*${path}" does not`),
    );
  });

test('existing pairs that are incomplete, damaged or contradictory are refused', async () => {
  const key = deckhand('CertificateKey', 'orders', read('certificates/auditor.key'));
  await assertRefused(
    [EXAMPLE, file('half.yaml', key)],
    /"orders" — expected both halves.*deckhand\/Certificate\/v1/,
  );
  const certificate = deckhand('Certificate', 'orders', read('certificates/auditor.crt'));
  await assertRefused([EXAMPLE, file('other.yaml', key, certificate)], /"orders" — expected one key, but/);
  const encrypted = { schema: 'pegleg/PeglegManagedDocument/v1', data: { managedDocument: key } };
  await assertRefused([EXAMPLE, file('encrypted.yaml', encrypted)], /decrypt it with Pegleg first/);
  cpSync(join(OUT, 'certificates/auditor.key'), join(OUT, 'certificates/orders.key'));
  await assertRefused([EXAMPLE], /orders\.key" is not the key of/);
  writeFileSync(join(OUT, 'certificates/orders.key'), '');
  await assertRefused([EXAMPLE], /an unencrypted private key in PEM format in ".*orders\.key"/);
});

test('a certificate that no longer fits is refused, and --renew signs it again with its key', async () => {
  const changed = changedExample('checkout', 'basket');
  await assertRefused(
    [changed],
    /"orders" — expected .* but it lacks host basket, also has host checkout\. Add "--renew"/,
  );
  await assertRefused([changedExample('readers', 'writers')], /"auditor" — expected .* lacks group writers/);
  await assertRefused(
    [changedExample('common_name: auditor', 'common_name: x')],
    /has the common name "auditor"/,
  );
  assert.deepEqual(await issue(changed, '--renew'), ['renew orders']);
  await handshake('orders', 'basket', 'auditor');
  assert.equal(read('certificates/orders.key'), contents(FIRST)['certificates/orders.key']);

  for (const half of ['crt', 'key']) rmSync(join(OUT, `authorities/shop.${half}`));
  await assertRefused([changed], /"orders" — expected a certificate of CA "shop", but that CA was not found/);
  for (const half of ['crt', 'key'])
    cpSync(join(OUT, `authorities/kubernetes.${half}`), join(OUT, `authorities/shop.${half}`));
  await assertRefused([changed], /another CA signed it/);
});

test('certificates are renewed in their last 30 days, and expired ones are not reused', async () => {
  const later = async (days: number, renew: boolean) =>
    notReused(await issueCatalogs([EXAMPLE], { out: OUT, format: 'pem', renew }, Date.now() + days * DAY));
  assert.deepEqual(await later(330, true), []);
  assert.deepEqual(await later(340, false), []);
  await assert.rejects(later(366, false), /"orders" — expected a valid certificate, but it expired on/);
  assert.deepEqual(await later(340, true), ['renew kubelet-a', 'renew orders', 'renew auditor']);
  await assert.rejects(later(3651, true), /CA: "shop" — expected a valid CA/);
});

test('a folder that cannot be written gets no half pair', async () => {
  mkdirSync(NEW);
  execFileSync('ln', ['-s', '/no/such/folder', join(NEW, 'keypairs')]);
  await issue(EXAMPLE, '--format', 'deckhand');
  const { code, stderr } = await runInProcess(
    'pki',
    'issue',
    EXAMPLE,
    join(OUT, 'certificates.yaml'),
    '--out',
    NEW,
  );
  assert.match(stderr, /Cannot write ".*service-account\.key"/);
  assert.equal(code, 2);
  assert.deepEqual(contents(NEW), {});
});

const node = (hostname: string, ip: string, kind = 'KubernetesNode') => ({
  schema: `promenade/${kind}/v1`,
  data: { hostname, ip },
});
const NODES = [node('n0', '10.0.0.10', 'Genesis'), node('n1', '10.0.0.11')];

for (const [what, documents, reason] of [
  ...(
    [
      ['https://example.com', /not a URL/],
      ['example.com:443', /without a port/],
      ['10.0.0.0/8', /not a CIDR block/],
      ['10.0.0.256', /four numbers from 0 to 255/],
      ['010.0.0.1', /no leading zeros/],
      ['a.example, b.example', /one in each list entry/],
      ['*.com', /"\*" only as the first/],
      ['bücher.example', /in ASCII/],
      ['a_b.example', /only letters, digits/],
      ['', /only letters, digits/],
    ] as const
  ).map(([host, why]) => [`the host "${host}"`, [catalog([web({ hosts: [host] })])], why] as const),
  [
    'a wrong service name',
    [catalog([web({ kubernetes_service_names: ['a.b.cluster.local'] })])],
    /service_names\[0\]: .* Kubernetes Service/,
  ],
  [
    'an empty common name',
    [catalog([web({ common_name: '' })])],
    /common_name: "" — expected text that is not empty/,
  ],
  [
    'a document name in capitals',
    [catalog([web({ document_name: 'Web' })])],
    /"Web" — expected .* a-z and 0-9/,
  ],
  ['a CA name that is a path', [catalog([], '../up')], /"\.\.\/up" — expected a name of/],
  [
    'two certificates of one name',
    [catalog([web()]), catalog([web()], 'other')],
    /"web" — expected a name that no other entry has/,
  ],
  [
    'a misspelt schema',
    [catalog([]), { ...catalog([]), schema: 'promenade/PkiCatalog/v1' }],
    /expected "promenade\/PKICatalog\/v1"/,
  ],
  [
    'substitutions',
    [{ ...catalog([]), metadata: { name: 'a', substitutions: [{}] } }],
    /render it with Deckhand/,
  ],
  ['nothing to issue', [{ ...catalog([]), data: {} }], /a CA or a key pair to issue/],
  [
    'an unknown host',
    [catalog([web({ hosts: ['n0', 'n2'] })]), ...NODES],
    /hosts\[1\]: "n2" — expected a known node \(n0, n1\)/,
  ],
  [
    'the kubelet of an unknown node',
    [catalog([web({ common_name: 'system:node:n2' })]), ...NODES],
    /"system:node:n2" — expected/,
  ],
  [
    "another node's address for a kubelet",
    [catalog([web({ common_name: 'system:node:n1', hosts: ['10.0.0.10'] })]), ...NODES],
    /expected an address of node n1 \(10\.0\.0\.11\)/,
  ],
] as const)
  test(`a catalog with ${what} is refused before anything is written`, () =>
    assertRefused([file('bad.yaml', ...documents), '--out', NEW], reason));

test('known nodes, full names and loopback pass, and a genesis node alone is no list of nodes', async () => {
  const hosts = ['N1', '10.0.0.11', '127.0.0.1', 'localhost', 'api.example.com'];
  const kubelet = catalog([
    web({ common_name: 'system:node:n1', hosts, kubernetes_service_names: ['kubernetes'] }),
  ]);
  for (const nodes of [NODES, NODES.slice(0, 1)])
    assert.deepEqual(await issue(file('nodes.yaml', kubelet, ...nodes), '--plan'), ['create web']);
});
