/**
 * A hardened director that accepts an OpenID provider. Real etcd, Kubernetes and a real provider run in their own network
 * namespace, with the certificates and flags that machines get.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { after, before, test } from 'node:test';
import { connect } from 'node:tls';
import { gunzipSync } from 'node:zlib';
import { Agent, fetch } from 'undici';
import { createZoneLockCheckCache } from '../../activities/cloud/fences.ts';
import type { KubernetesAccess } from '../../activities/cloud/kubernetes/client.ts';
import { writeCanary } from '../../activities/etcd/backup-canary.ts';
import { controlPlaneQueries } from '../../activities/node/control-plane-queries.ts';
import { createSelfSignedCa, newSerial } from '../../activities/pki/authority.ts';
import { signCsr } from '../../activities/pki/sign-request.ts';
import type { ZoneConnectionSettings } from '../../activities/zone-access.ts';
import { createZoneActivities } from '../../activities/zone.ts';
import { uploadNewAuditEvents } from '../../agents/audit-log/upload.ts';
import { borderRolesFile } from '../../agents/configs/border-roles.ts';
import { createSigningRequest, ensureKey } from '../../agents/host/key-pairs.ts';
import { DAY, HOUR, MINUTE } from '../../domain/durations.ts';
import { CANARY_SECRET } from '../../domain/etcd/backup.ts';
import { formatAuditEvent, parseAuditEvents } from '../../domain/logs/audit-events.ts';
import { machineConfigSchema } from '../../domain/machine-config.ts';
import { OPERATORS_GROUP } from '../../domain/machines/zone-worker.ts';
import { authorityProfile } from '../../domain/pki/authorities.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { TestProvider } from '../activities/openid-provider.ts';
import { inActivity, SETTINGS } from '../activities/run-handler.ts';
import { until, deadlineMs } from '../waiting.ts';
import { createServerKeyPair } from './acme-fixture.ts';
import { Browser } from './browser.ts';
import { openDirector, type Director } from './director-fixture.ts';
import { DOMAIN, machineConfig, makeRoot } from './machine-fixture.ts';

const PRIVATE_IP = '172.16.0.70';
const SERVER = 'https://127.0.0.1:6443';
const PROVIDER_PORT = 14_443;
const CALLBACK = 'https://localhost/callback';
const ADMIN = '/etc/kubernetes/bootstrap.kubeconfig';

if (process.env['ZONEWRIGHT_TEST_INSIDE'] === undefined) {
  test('a hardened director runs with real etcd, Kubernetes and OpenID', { timeout: deadlineMs(280) }, () => {
    const inside = `ip link set lo up && ip addr add ${PRIVATE_IP}/32 dev lo && exec "$0" --test --test-force-exit "$1"`;
    const { status, stdout } = spawnSync(
      'unshare',
      ['--net', 'sh', '-c', inside, process.execPath, import.meta.filename],
      {
        env: { ...process.env, ZONEWRIGHT_TEST_INSIDE: '1', NODE_TEST_CONTEXT: undefined },
        encoding: 'utf8',
      },
    );
    assert.equal(status, 0, stdout);
    assert.match(stdout, /pass 10/);
  });
} else {
  insideNamespace();
}

interface Caller {
  readonly access?: KubernetesAccess;
  readonly token?: string;
}

function insideNamespace(): void {
  let director: Director;
  let provider: TestProvider | undefined;
  let startProvider: () => Promise<TestProvider>;
  let providerCa: string;
  let border: KubernetesAccess;
  const admin = (): Caller => ({ access: accessWith('/etc/kubernetes/pki/bootstrap-admin') });

  before(async () => {
    const authority = await createSelfSignedCa(authorityProfile('services', DOMAIN), 10);
    const own = makeRoot(machineConfig('border'));
    const tls = await createServerKeyPair(own.files, authority, ['outside'], ['127.0.0.1']).finally(
      own.remove,
    );
    const clients = ['kubectl', 'another'].map((client_id) => ({
      client_id,
      redirect_uris: [CALLBACK],
      client_secret: 'known to two',
    }));
    startProvider = () => TestProvider.start({ tls, port: PROVIDER_PORT, clients, claimsInIdToken: true });
    providerCa = authority.certificatePem;
    // ZONEWRIGHT_KUBE_APISERVER can name the API server of another version.
    const printed = spawnSync(await obtainToolByName('kube-apiserver'), ['--version'], { encoding: 'utf8' });
    const version = /\d+\.\d+\.\d+/.exec(printed.stdout)?.[0] ?? assert.fail(printed.stderr);
    director = await openDirector(PRIVATE_IP, {
      versions: { kubernetes: version },
      hardened: true,
      signIn: {
        issuer: `https://127.0.0.1:${PROVIDER_PORT}`,
        clientId: 'kubectl',
        emailDomains: ['example.test'],
        authority: providerCa,
        groupsClaim: 'groups',
        groups: { platform: 'cluster-admin', 'web "team"': 'edit' },
      },
    });
    director.machine.files.write({ path: '/border.crt', text: await certify(OPERATORS_GROUP, DAY) });
    border = accessWith('/border');
  });
  after(async () => {
    await provider?.stop();
    await director.stop();
  });

  const accessWith = (pair: string): KubernetesAccess => ({
    server: SERVER,
    caFile: director.at('/etc/kubernetes/pki/ca.crt'),
    certFile: director.at(`${pair}.crt`),
    keyFile: director.at(`${pair}.key`),
  });

  async function certify(organization: string, lifetimeMs: number, pair = '/border'): Promise<string> {
    const key = await ensureKey(director.machine.files, pair, 'root');
    const names = { id: 'operator', commonName: 'border', organization, dnsNames: [], ipAddresses: [] };
    return signCsr({
      csrPem: createSigningRequest(key, 'operator'),
      profile: { ...names, usages: ['client'], lifetimeDays: lifetimeMs / DAY },
      authority: director.authorities.kubernetes,
      notBefore: new Date(),
      serial: newSerial(),
    });
  }

  /** Sends a GET, or a POST if there is a body. */
  async function send(
    { access, token }: Caller,
    path: string,
    body?: object,
    method = body ? 'POST' : 'GET',
  ) {
    const pair = access && { cert: readFileSync(access.certFile), key: readFileSync(access.keyFile) };
    const dispatcher = new Agent({ connect: { ca: [readFileSync(border.caFile), providerCa], ...pair } });
    const response = await fetch(new URL(path, SERVER), {
      dispatcher,
      method,
      headers: {
        'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
        ...(token !== undefined && { authorization: `Bearer ${token}` }),
      },
      ...(body && { body: JSON.stringify(body) }),
    });
    const text = await response.text();
    await dispatcher.close();
    return { status: response.status, text };
  }

  test('becomes ready while the OpenID provider is down', { timeout: deadlineMs(120) }, async () => {
    await director.join();
    provider = await startProvider();
  });

  test('answers anonymous requests only for its health checks', async () => {
    const paths = ['/readyz', '/livez', '/healthz', '/version', '/api', '/api/v1/secrets', '/metrics'];
    const statuses = await Promise.all(paths.map(async (path) => (await send({}, path)).status));
    assert.deepEqual(statuses, [200, 200, 200, 401, 401, 401, 401]);
  });

  test('refuses a cipher suite without authenticated encryption', async () => {
    const handshake = (ciphers: string) =>
      new Promise<void>((resolve, reject) => {
        const options = { ca: readFileSync(border.caFile), ciphers, maxVersion: 'TLSv1.2' } as const;
        const socket = connect(6443, '127.0.0.1', options, () => socket.end(resolve)).on('error', reject);
      });
    await handshake('ECDHE-RSA-AES128-GCM-SHA256');
    await assert.rejects(handshake('ECDHE-RSA-AES128-SHA'), /handshake failure/);
  });

  test('issues service account tokens for at most a day', async () => {
    const request = { spec: { expirationSeconds: 365 * 86_400 } };
    const { expirationTimestamp } = await until('the default service account', 60, async () => {
      const { status, text } = await send(
        admin(),
        '/api/v1/namespaces/default/serviceaccounts/default/token',
        request,
      );
      return status === 201 && (JSON.parse(text) as { status: { expirationTimestamp: string } }).status;
    });
    assert.ok(Math.abs(Date.parse(expirationTimestamp) - Date.now() - DAY) < MINUTE, expirationTimestamp);
  });

  test("runs EventRateLimit in addition to the unit's admission plugins", () => {
    const log = readFileSync(director.at('/kube-apiserver.service.log'), 'utf8');
    const loaded = log.match(/Loaded \d+ \w+ admission controller.*/g)?.join() ?? '';
    for (const plugin of ['EventRateLimit', 'NodeRestriction', 'DenyServiceExternalIPs'])
      assert.ok(loaded.includes(plugin), loaded);
  });

  test('lets the border check the zone and write its canary, and nothing else with Secrets or RBAC', async () => {
    await until('the leaders', 60, () =>
      inActivity(() => controlPlaneQueries(border)['components.ready']({})),
    );
    for (const _ of ['created', 'replaced'])
      assert.deepEqual(Object.keys(await writeCanary(border, new AbortController().signal)), ['canary']);
    assert.equal((await send({ access: border }, '/metrics')).status, 200);
    const secrets = '/api/v1/namespaces/kube-system/secrets';
    const refused = [secrets, `${secrets}/${CANARY_SECRET.name}`, '/api/v1/configmaps'];
    for (const path of refused) assert.equal((await send({ access: border }, path)).status, 403, path);
    const bindings = '/apis/rbac.authorization.k8s.io/v1/clusterrolebindings';
    assert.equal((await send({ access: border }, bindings, {})).status, 403);
    const isRefused = async (secret: object) =>
      (await send({ access: border }, `${secrets}?dryRun=All`, secret)).text.includes(
        'only the Opaque Secret',
      );
    await until('the admission policy', 30, () => isRefused({ metadata: { name: 'other' } }));
    assert.ok(await isRefused({ metadata: { name: CANARY_SECRET.name }, type: 'example.com/other' }));
  });

  test('runs an activity that needs cluster-admin only with a certificate, unless the border is cluster-admin', async () => {
    const settings = { kubernetes: border, backups: { scratch: { folder: director.at('/scratch') } } };
    const activities = createZoneActivities(settings as ZoneConnectionSettings, {
      ...SETTINGS,
      permits: createZoneLockCheckCache(undefined),
    });
    const list = (...adminCertificates: string[]) =>
      inActivity(() => activities['objects.ofUsers']({ adminCertificates } as never));
    const needed = { type: 'AdminCertificateNeeded', nonRetryable: true };
    const group = 'zonewright:cluster-admin';
    await send(admin(), '/api/v1/namespaces/default/configmaps', {
      metadata: { name: 'mine' },
      data: { a: 'b' },
    });
    const restarts = { deployments: ['default/absent'], at: new Date().toISOString() };
    const restart = (more: object) =>
      inActivity(() => activities['deployments.restart']({ lease: { none: 'test' }, ...restarts, ...more }));
    await assert.rejects(restart({}), needed);
    const restarted = await restart({ adminCertificates: [await certify(group, HOUR)] });
    assert.deepEqual(restarted, { ...restarts, deployments: [] });
    const ofOtherBorder = await certify(group, HOUR, '/other');
    await assert.rejects(list(), needed);
    await assert.rejects(list(ofOtherBorder, await certify(group, 5 * MINUTE)), needed);
    assert.equal((await list(ofOtherBorder, await certify(group, HOUR))).kinds['ConfigMap'], 1);

    // What a director of a zone that is not hardened applies, and then one of a hardened zone.
    const { files } = director.machine;
    files.write({
      ...borderRolesFile(machineConfigSchema.parse(machineConfig('director'))),
      path: '/open.yaml',
    });
    assert.equal(director.kubectlAs(ADMIN, 'apply', '-f', director.at('/open.yaml')).status, 0);
    assert.equal((await until('the binding', 10, list)).kinds['ConfigMap'], 1);
    assert.equal(
      director.kubectlAs(ADMIN, 'apply', '-f', director.at('/etc/kubernetes/bootstrap')).status,
      0,
    );
    await until('the empty binding', 10, () => assert.rejects(list(), needed).then(() => true));
  });

  /** Signs in at the provider with the authorization code flow, and returns the ID token. */
  async function signIn(
    person: string,
    groups: string | string[] | undefined,
    clientId = 'kubectl',
  ): Promise<Caller> {
    assert.ok(provider);
    Object.assign(provider, { person, groups });
    const browser = new Browser({
      find: () => ({ host: '127.0.0.1', port: PROVIDER_PORT }),
      ca: [providerCa],
    });
    const client = { client_id: clientId, redirect_uri: CALLBACK };
    const query = new URLSearchParams({ ...client, response_type: 'code', scope: 'openid email profile' });
    let url = new URL(`${provider.issuer}/auth?${query.toString()}`);
    while (!url.href.startsWith(CALLBACK)) {
      const { headers, text } = await browser.request(url.href);
      url = new URL(headers.location ?? assert.fail(text), url);
    }
    const response = await fetch(`${provider.issuer}/token`, {
      method: 'POST',
      dispatcher: new Agent({ connect: { ca: providerCa } }),
      headers: { authorization: `Basic ${btoa(`${clientId}:known+to+two`)}` },
      body: new URLSearchParams({
        ...client,
        grant_type: 'authorization_code',
        code: url.searchParams.get('code') ?? '',
      }),
    });
    const answer = (await response.json()) as { id_token?: string };
    return { token: answer.id_token ?? assert.fail(JSON.stringify(answer)) };
  }

  async function whoIs(caller: Caller): Promise<unknown> {
    const { status, text } = await send(caller, '/apis/authentication.k8s.io/v1/selfsubjectreviews', {});
    if (status !== 201) return status;
    const { username, groups } = (
      JSON.parse(text) as { status: { userInfo: { username: string; groups: string[] } } }
    ).status.userInfo;
    return [username, ...groups.filter((group) => group !== 'system:authenticated')];
  }

  test("accepts the provider's ID tokens, with prefixed names and the roles of the zone file", async () => {
    const alice = await signIn('alice@example.test', ['platform', 'others']);
    await until("the API server to fetch the provider's keys", 60, async () => (await whoIs(alice)) !== 401);
    assert.deepEqual(await whoIs(alice), [
      'oidc:alice@example.test',
      'oidc:platform',
      'oidc:others',
      'zonewright:cluster-admin',
    ]);
    assert.equal((await send(alice, '/api/v1/secrets')).status, 200);
    const bob = await signIn('bob@EXAMPLE.test', 'web "team"');
    assert.deepEqual(await whoIs(bob), ['oidc:bob@EXAMPLE.test', 'oidc:web "team"', 'zonewright:edit']);
    assert.deepEqual(await whoIs(await signIn('carol@example.test', undefined)), ['oidc:carol@example.test']);
    const dave = await signIn('dave@example.test', ['system:masters', 'zonewright:cluster-admin']);
    assert.equal((await send(dave, '/api/v1/pods')).status, 403);
  });

  test('refuses the token of another e-mail domain or for another client', async () => {
    assert.equal(await whoIs(await signIn('erin@not-example.test', ['platform'])), 401);
    assert.equal(await whoIs(await signIn('alice@example.test', ['platform'], 'another')), 401);
  });

  test("uploads who did what, but no health check and no Secret's content", async () => {
    const value = 'a-value-that-no-log-may-contain';
    const secrets = '/api/v1/namespaces/default/secrets';
    await send(admin(), secrets, { metadata: { name: 'kept' }, stringData: { value } });
    await send(admin(), `${secrets}/kept`);
    await send(admin(), '/api/v1/namespaces/default/configmaps', {
      metadata: { name: 'map' },
      data: { value },
    });
    const refusal = await send(admin(), `${secrets}/kept`, { stringData: { value }, type: 1 }, 'PATCH');
    assert.ok(refusal.text.includes(value), refusal.text);
    await send({}, '/last');
    let uploaded = '';
    await until('the last request', 10, async () => {
      await uploadNewAuditEvents(
        director.machine.files,
        async (chunk) => void (uploaded += gunzipSync(chunk).toString()),
      );
      return uploaded.includes('/last');
    });
    const lines = parseAuditEvents(uploaded).map(formatAuditEvent).join('\n');
    for (const expected of [
      /zonewright:bootstrap {2}get \S+\/secrets\/kept 200/,
      /zonewright:bootstrap {2}patch \S+\/secrets\/kept 4\d\d/,
      /oidc:alice@example.test {2}list \/api\/v1\/secrets 200/,
      /border {2}create \S+\/clusterrolebindings 403/,
      /\(unauthenticated\) {2}get \/last 401/,
    ])
      assert.match(lines, expected);
    assert.doesNotMatch(lines, /\/readyz|update \S+\/leases\//);
    for (const text of [value, btoa(value)]) assert.ok(!uploaded.includes(text));
    assert.match(uploaded, /"requestObject":\{"kind":"ClusterRoleBinding"/);
  });
}
