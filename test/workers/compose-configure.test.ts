/** Tests the `configure` service of docker-compose.yml, with temporary folders in place of its mounts. */
import assert from 'node:assert/strict';
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { parse, parseDocument } from 'yaml';
import { projectSettings } from '../../clients/project/settings.ts';
import { renderContextFile } from '../../clients/project/templates.ts';
import { withWarningsSentTo } from '../../connections/warnings.ts';
import { contextSchema } from '../../domain/context.ts';
import { configureServices } from '../../workers/compose/configure.ts';
import { SERVICES, type Service, type Variables } from '../../workers/compose/credentials.ts';

const HOME = '/home/alice/.config/zonewright';
process.env['ZONEWRIGHT_HOME'] = HOME;
const CONTEXT = renderContextFile(projectSettings({ region: 'eu-central-1', domain: 'prod.example.com' }));

const key = (prefix: string, name: string): Variables => ({
  [`${prefix}AWS_ACCESS_KEY_ID`]: `id-of-${name}`,
  [`${prefix}AWS_SECRET_ACCESS_KEY`]: `secret-of-${name}`,
});
const PORTS = { TEMPORAL_PORT: '7233', ZONE_PROXY_PORT: '7234' };
const ENV: Variables = {
  ...PORTS,
  CONTEXT_HOME: HOME,
  CONTEXT_NAME: 'prod',
  ...key('', 'administrator'),
  ...key('CLOUD_', 'aws'),
  ...key('PKI_', 'pki'),
  ...key('KEEPER_', 'keeper'),
  ...key('ZONE_PROXY_', 'zone-proxy'),
};
/** The `.env.example` of release 0.2.0, filled in. */

/** A host with the files that `init` writes. Each file's text names it. @param changes values by dotted context key */
function createHost(t: TestContext, changes: Readonly<Record<string, unknown>> = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-configure-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const volumes = join(folder, 'volumes');
  const mount = (path: string, text = `text-of-${basename(path)}`): void => {
    mkdirSync(dirname(join(folder, 'host', path)), { recursive: true });
    writeFileSync(join(folder, 'host', path), text);
  };
  const context = parseDocument(CONTEXT);
  for (const [path, value] of Object.entries(changes)) {
    if (value === undefined) context.deleteIn(path.split('.'));
    else context.setIn(path.split('.'), value);
  }
  mount('CONTEXT_HOME/contexts/prod.yaml', context.toString());
  mount('CONTEXT_HOME/data/prod/zone-proxy-ca.crt');
  mount('CONTEXT_HOME/data/prod/zone-proxy-ca.key');
  /** Reads a path of a service's container. */
  const read = (service: Service, path = ''): string =>
    readFileSync(join(volumes, service, path.replace(/^\/config\//, '')), 'utf8');
  const filesOf = (service: Service): string[] => globSync('*/*', { cwd: join(volumes, service) });
  return {
    volumes,
    mount,
    read,
    configure: (env: Variables): string[] => {
      const warnings: string[] = [];
      withWarningsSentTo(
        (line) => warnings.push(line),
        () => configureServices(env, join(folder, 'host'), volumes),
      );
      return warnings;
    },
    contextOf: (service: Service) => contextSchema.parse(parse(read(service, 'contexts/compose.yaml'))),
    servicesWith: (text: string): Service[] =>
      SERVICES.filter((service) => filesOf(service).some((file) => read(service, file).includes(text))),
  };
}

test('each service gets the context of "init" with its own key and role, and none of the user\'s credentials', (t) => {
  const roles = { aws: 'arn:role-of-aws', pki: 'arn:role-of-pki' };
  const people = { alice: { aws: 'arn:aws:iam::123456789012:user/alice', may: 'view' } };
  const host = createHost(t, {
    'aws.profile': 'administrator',
    'aws.credentials': { accessKeyId: 'administrator', secretAccessKey: 'administrator' },
    'aws.permissionsBoundary': 'arn:boundary',
    'aws.roles': roles,
    people,
  });
  assert.deepEqual(host.configure({ ...ENV, PKI_AWS_SESSION_TOKEN: 'token-of-pki' }), []);
  for (const service of ['aws', 'pki', 'keeper', 'zone-proxy'] as const)
    assert.deepEqual(host.servicesWith(`secret-of-${service}`), [service]);
  assert.deepEqual(host.servicesWith('token-of-pki'), ['pki']);
  assert.deepEqual(host.servicesWith('administrator'), []);
  assert.deepEqual(host.servicesWith('zone-proxy-ca.key'), ['zone-proxy']);
  const { temporal, aws, zoneProxy } = host.contextOf('aws');
  assert.deepEqual(temporal, { address: 'temporal:7233', namespace: 'default', plaintext: true });
  assert.deepEqual(aws, {
    region: 'eu-central-1',
    permissionsBoundary: 'arn:boundary',
    roles: { aws: roles.aws },
  });
  assert.equal(host.read('aws', zoneProxy?.caFile), 'text-of-zone-proxy-ca.crt');
  assert.deepEqual(host.contextOf('pki').people, people);
});

test('the UI gets only the namespace of the context', (t) => {
  const host = createHost(t, { 'temporal.namespace': 'acme' });
  const namespace = (): string => readFileSync(join(host.volumes, 'ui/namespace'), 'utf8');
  host.configure(ENV);
  assert.deepEqual([readdirSync(join(host.volumes, 'ui')), namespace()], [['namespace'], 'acme']);
});

test('payload keys and the price list are copied, and Slack secrets go only to the bot', (t) => {
  const host = createHost(t, {
    payloadEncryption: { keys: [{ id: 'key-3f9a61c07b2e', file: `${HOME}/payload.key` }] },
    prices: `${HOME}/prices.yaml`,
  });
  for (const path of [
    'CONTEXT_HOME/payload.key',
    'CONTEXT_HOME/prices.yaml',
    'project/secrets/slack-bot-token',
  ])
    host.mount(path);
  host.mount('SLACK_SIGNING_SECRET_FILE');
  host.configure({ ...ENV, SLACK_SIGNING_SECRET_FILE: '/srv/signing' });
  const { payloadEncryption } = host.contextOf('workflows');
  assert.equal(host.read('workflows', payloadEncryption?.keys[0]?.file), 'text-of-payload.key');
  assert.equal(host.read('aws', host.contextOf('aws').prices), 'text-of-prices.yaml');
  assert.equal(host.read('slack', '/config/files/slack-signing-secret'), 'text-of-SLACK_SIGNING_SECRET_FILE');
  assert.deepEqual(host.servicesWith('text-of-slack-bot-token'), ['slack']);
});

test("the zone proxy's settings reach the services", (t) => {
  const host = createHost(t, { 'zoneProxy.formerNamespaces': ['earlier'] });
  host.configure(ENV);
  assert.ok(host.contextOf('workflows').zoneProxy?.address);
  assert.equal(host.contextOf('aws').zoneProxy?.checkReachability, true);
  assert.deepEqual(host.contextOf('zone-proxy').zoneProxy?.formerNamespaces, ['earlier']);
});

test('a private CA for AWS is copied, unless it may be a file of the image', (t) => {
  const host = createHost(t, { 'aws.caFile': `${HOME}/aws-ca.crt` });
  host.mount('CONTEXT_HOME/aws-ca.crt');
  host.configure(ENV);
  assert.equal(host.read('aws', host.contextOf('aws').aws.caFile), 'text-of-aws-ca.crt');
  const other = createHost(t, { 'aws.caFile': '/etc/ssl/certs/ca-certificates.crt' });
  other.configure(ENV);
  assert.equal(other.contextOf('aws').aws.caFile, '/etc/ssl/certs/ca-certificates.crt');
});

test("a second run removes a key that is no longer set, and keeps the proxy's issued key", (t) => {
  const host = createHost(t);
  host.configure({ ...ENV, ...key('METRICS_', 'metrics') });
  assert.deepEqual(host.servicesWith('secret-of-metrics'), ['metrics']);
  const issued = join(
    host.volumes,
    'zone-proxy',
    host.contextOf('zone-proxy').zoneProxy?.keyFile.slice(8) ?? '',
  );
  mkdirSync(dirname(issued));
  writeFileSync(issued, '');
  host.configure(ENV);
  assert.deepEqual(host.servicesWith('secret-of-metrics'), []);
  assert.ok(existsSync(issued));
});

test('a certificate from another CA can be anywhere on the host, and only the proxy gets its key', (t) => {
  const host = createHost(t, { 'zoneProxy.caKeyFile': undefined, 'zoneProxy.caFile': undefined });
  host.mount('ZONE_PROXY_CERTIFICATE_FILE');
  host.mount('ZONE_PROXY_KEY_FILE');
  host.configure({
    ...ENV,
    ZONE_PROXY_CERTIFICATE_FILE: '/srv/proxy.crt',
    ZONE_PROXY_KEY_FILE: '/srv/proxy.key',
  });
  const { zoneProxy } = host.contextOf('zone-proxy');
  assert.equal(host.read('zone-proxy', zoneProxy?.certFile), 'text-of-ZONE_PROXY_CERTIFICATE_FILE');
  assert.deepEqual(host.servicesWith('text-of-ZONE_PROXY_KEY_FILE'), ['zone-proxy']);
});

const KMS_KEY = {
  id: 'key-3f9a61c07b2e',
  kmsKey: 'arn:aws:kms:eu-central-1:123456789012:key/1',
  encryptedKey: 'AAAA',
};
const NO_KEEPER_KEY = { KEEPER_AWS_ACCESS_KEY_ID: '', KEEPER_AWS_SECRET_ACCESS_KEY: '' };

const REFUSED: readonly [what: string, env: Variables, changes: Record<string, unknown>, message: RegExp][] =
  [
    ['a worker without a key', { ...ENV, ...NO_KEEPER_KEY }, {}, /no value for KEEPER_AWS_ACCESS_KEY_ID$/],
    ['half of a key', { ...ENV, PKI_AWS_SECRET_ACCESS_KEY: '' }, {}, /PKI_AWS_SECRET_ACCESS_KEY is not set/],
    ['a shared key', { ...ENV, ...key('SLACK_', 'pki') }, {}, /PKI_\w+ and SLACK_\w+ are the same key/],
    [
      'a KMS payload key without a key for workflows',
      ENV,
      { payloadEncryption: { keys: [KMS_KEY] } },
      /WORKFLOWS_AWS/,
    ],
    ['an empty .env', PORTS, {}, /CONTEXT_NAME is not set/],
    ['an unknown context', { ...ENV, CONTEXT_NAME: 'dev' }, {}, /Cannot find context "dev"/],
    ['a relative CONTEXT_HOME', { ...ENV, CONTEXT_HOME: './config' }, {}, /in CONTEXT_HOME "\.\/config"/],
    [
      'another Temporal',
      ENV,
      { 'temporal.embedded': false, 'temporal.tls': {} },
      /temporal\.tls.*its own Temporal/s,
    ],
    [
      'another port of Temporal',
      ENV,
      { 'temporal.address': 'localhost:7000' },
      /localhost:7000.*TEMPORAL_PORT/s,
    ],
    [
      'another port of the proxy',
      ENV,
      { 'zoneProxy.listen': '0.0.0.0:443' },
      /0\.0\.0\.0:443.*ZONE_PROXY_PORT/s,
    ],
    ['a context without a proxy', ENV, { zoneProxy: undefined }, /zoneProxy.*only through the proxy/s],
    [
      'a file that is not mounted',
      ENV,
      { prices: '/srv/prices.yaml' },
      /\/srv\/prices\.yaml.*below CONTEXT_HOME/s,
    ],
    [
      'a missing CA key',
      ENV,
      { 'zoneProxy.caKeyFile': `${HOME}/lost.key` },
      /Cannot read ".*lost\.key" \(ENOENT\)/,
    ],
  ];

for (const [what, env, changes, message] of REFUSED) {
  test(`${what} is refused before anything is written`, (t) => {
    const host = createHost(t, changes);
    assert.throws(() => host.configure(env), { message });
    assert.equal(existsSync(host.volumes), false);
  });
}
