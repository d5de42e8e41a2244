/** The rules for Ingresses that need no cluster. `test/ingress/` sends requests through the router. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { publicHostNames } from '../../domain/discovery/https.ts';
import { ingressServerLister } from '../../domain/discovery/ingress-servers.ts';
import { renderHaproxy } from '../../domain/discovery/haproxy.ts';
import {
  ingressHostsWithoutCertificate,
  ingressTableEtcdEntries,
  NO_INGRESSES,
  parseIngressTable,
} from '../../domain/discovery/ingress-table.ts';
import { readAnnotations } from '../../domain/ingress/annotations.ts';
import { claimWaves } from '../../domain/ingress/claim-order.ts';
import { INGRESS_SOURCES } from '../../domain/ingress/objects.ts';
import { buildIngressTable } from '../../domain/ingress/routes.ts';
import { nginx } from '../ingress/objects.ts';

/** From the documentation of each controller and tool. */
const RESTRICTING = `nginx.ingress.kubernetes.io/auth-url nginx.ingress.kubernetes.io/canary nginx.ingress.kubernetes.io/use-regex
  nginx.ingress.kubernetes.io/server-snippet nginx.org/basic-auth-secret ingress.kubernetes.io/auth-type haproxy.org/allow-list
  traefik.ingress.kubernetes.io/router.middlewares alb.ingress.kubernetes.io/scheme konghq.com/plugins zalando.org/skipper-filter
  ingress.pomerium.io/policy k8s.apisix.apache.org/allowlist-source-range unknown.example.com/oauth2-client`;
const HARMLESS = `cert-manager.io/cluster-issuer kubernetes.io/tls-acme kubernetes.io/ingress.class meta.helm.sh/release-name
  external-dns.alpha.kubernetes.io/ingress-hostname-source argocd.argoproj.io/tracking-id example.com/author description
  acme.cert-manager.io/http01-ingress-class nginx.ingress.kubernetes.io/proxy-buffer-size`;

test("only a controller's unknown annotations keep an Ingress from being served", () => {
  const refused = `${RESTRICTING} ${HARMLESS}`
    .split(/\s+/)
    .filter((key) => readAnnotations({ [key]: 'x' }).problems.length > 0);
  assert.deepEqual(refused, RESTRICTING.split(/\s+/));
});

/** Values from published charts. The first asks for nothing that the routers lack, and the second does. */
const BY_VALUE = {
  'nginx.ingress.kubernetes.io/enable-cors': ['false', 'maybe'],
  'nginx.ingress.kubernetes.io/enable-modsecurity': ['false', 'true'],
  'nginx.ingress.kubernetes.io/canary': ['false', 'true'],
  'nginx.ingress.kubernetes.io/ssl-passthrough': ['False', 'true'],
  'nginx.ingress.kubernetes.io/limit-rps': ['0', '10'],
  'nginx.ingress.kubernetes.io/configuration-snippet': ['', 'deny all;'],
  'nginx.ingress.kubernetes.io/auth-tls-verify-client': ['off', ''],
  'nginx.ingress.kubernetes.io/rewrite-target': ['/', 'https://example.com/$1'],
  'nginx.org/proxy-read-timeout': ['600s', 'long'],
  'alb.ingress.kubernetes.io/scheme': ['internet-facing', 'internal'],
  'alb.ingress.kubernetes.io/auth-type': ['none', 'oidc'],
  'alb.ingress.kubernetes.io/listen-ports': ['[{"HTTP": 80}, {"HTTPS":443}]', '[{"HTTPS": 8443}]'],
  'alb.ingress.kubernetes.io/load-balancer-attributes': [
    'idle_timeout.timeout_seconds=600,routing.http2.enabled=true',
    'idle_timeout.timeout_seconds=600,waf.fail_open.enabled=false',
  ],
  'alb.ingress.kubernetes.io/target-group-attributes': [
    'stickiness.enabled=false',
    'stickiness.enabled=true',
  ],
  'traefik.ingress.kubernetes.io/router.entrypoints': ['web, websecure', 'internal'],
  'konghq.com/strip-path': ['false', 'true'],
};

test('an annotation is judged by its value, and a refusal quotes the value', () => {
  for (const [key, [harmless, refused]] of Object.entries(BY_VALUE)) {
    assert.deepEqual(readAnnotations({ [key]: harmless }).problems, [], key);
    assert.ok(readAnnotations({ [key]: refused }).problems[0].includes(JSON.stringify(refused)), key);
  }
});

test("AWS's default source range does not widen another list", () => {
  const { policy } = readAnnotations({
    'alb.ingress.kubernetes.io/inbound-cidrs': '0.0.0.0/0, ::/0',
    'nginx.ingress.kubernetes.io/whitelist-source-range': '10.0.0.0/8',
  });
  assert.deepEqual(policy, { allowedSources: ['10.0.0.0/8'] });
});

test('an invalid value of any supported annotation is a problem, and sets nothing', () => {
  const names =
    'ssl-redirect force-ssl-redirect proxy-connect-timeout proxy-read-timeout proxy-body-size backend-protocol allowlist-source-range denylist-source-range';
  for (const name of names.split(' '))
    for (const value of [
      '-1',
      '1\n  bind :22',
      '10.0.0.0/33',
      '010.0.0.1',
      '10.0.0.0/8 }',
      'constructor',
      '1e3',
    ]) {
      const { policy, problems } = readAnnotations({ [`nginx.ingress.kubernetes.io/${name}`]: value });
      assert.deepEqual([policy, problems.length], [{}, 1], `${name}: ${value}`);
    }
});

test('a list with only IPv6 ranges admits no client', () => {
  assert.deepEqual(
    readAnnotations({ 'ingress.kubernetes.io/allowlist-source-range': '2001:db8::/32' }).policy,
    { allowedSources: [] },
  );
});

const ingress = (namespace, hosts, { year = 2026, service = 'web', tls, status, path, annotations } = {}) =>
  INGRESS_SOURCES.ingresses.schema.parse({
    metadata: { namespace, name: 'web', annotations, creationTimestamp: `${year}-01-01T00:00:00Z` },
    spec: {
      tls,
      rules: hosts.map((host) => ({
        host,
        http: {
          paths: [
            { path, pathType: 'Prefix', backend: { service: { name: service, port: { number: 443 } } } },
          ],
        },
      })),
    },
    status,
  });

const tableOf = (ingresses, more = {}) =>
  buildIngressTable({
    settings: { classes: [], sharedHosts: [], domains: ['zone03.example.com'] },
    objects: { ingresses, ingressclasses: [], services: [], endpointslices: [], pods: [] },
    definitions: new Map(),
    current: NO_INGRESSES,
    ...more,
  });

const tableWith = (settings, path) => tableOf([ingress('blue', ['a.test'], { ...nginx(settings), path })]);

test("a user's own regular expression is refused", () => {
  for (const [path, target] of [
    ['/user/[0-9]+', undefined],
    ['/(a|b)/(.*)', '/$2'],
    ['/app/(.+)', '/$1'],
    ['/a.*/b', undefined],
    ['/app/(.*)', '/$1/index.html'],
    ['/app/(.*)', '/$1$1'],
    ['/app/(.*)', '/x-$1'],
    ['/app/(.*)', '/?page=$1'],
    ['/app/(.*)', '/$host'],
  ]) {
    const table = tableWith({ 'use-regex': 'true', ...(target && { 'rewrite-target': target }) }, path);
    assert.deepEqual(
      [table.backends.size, table.ingresses.get('blue/web').problems.length],
      [0, 1],
      `${path} ${target}`,
    );
  }
});

test('a refused Ingress with a rewrite keeps its prefix from wider routes', () => {
  const { ingresses } = tableWith({ 'rewrite-target': '/$2', 'auth-type': 'basic' }, '/admin(/|$)(.*)');
  assert.deepEqual(ingresses.get('blue/web').routes, [{ host: 'a.test', match: 'prefix', path: '/admin/' }]);
});

const FEATURES = { 'rewrite-target': '/$2', 'enable-cors': 'true', affinity: 'cookie' };

test("no text of an annotation or path appears in HAProxy's configuration, and routers can read what is accepted", () => {
  const starts = {
    'rewrite-target': '/',
    'x-forwarded-prefix': '/',
    'cors-allow-origin': 'https://',
    'cors-allow-methods': '',
    'cors-allow-headers': '',
    'cors-expose-headers': '',
    'cors-max-age': '',
    'session-cookie-name': '',
    'session-cookie-path': '/',
    'session-cookie-domain': '',
    'session-cookie-samesite': '',
    path: '/',
  };
  const characters = [...Array.from({ length: 128 }, (_, code) => String.fromCodePoint(code)), 'é', '\u00A0'];
  for (const [name, start] of Object.entries(starts))
    for (const character of characters) {
      const { path = '/app', ...settings } = { ...FEATURES, [name]: `${start}zz${character}zz` };
      const table = tableWith(settings, `${path}(/|$)(.*)`);
      const { backends } = parseIngressTable(
        ingressTableEtcdEntries(table).map(([key, value]) => ({ key, value })),
      );
      assert.deepEqual(backends, table.backends);
      const config = renderHaproxy(new Map(), {
        statsSocket: 's',
        ingress: { files: {}, hosts: new Set(), backends },
      });
      assert.doesNotMatch(config, /zz/);
    }
});

test('a backend with a rewrite, CORS or affinity is stored without "policy", as borders of the previous release store it', () => {
  const hasPolicy = (settings) =>
    'policy' in JSON.parse(ingressTableEtcdEntries(tableWith(settings, '/app(/|$)(.*)'))[0][1]);
  assert.deepEqual(
    [...Object.entries(FEATURES), ['proxy-body-size', '1m']].map(([name, value]) =>
      hasPolicy({ [name]: value }),
    ),
    [false, false, false, true],
  );
});

test('a backend that redirects to HTTPS has the id that a border of the previous release gives it', () => {
  const usual = ingress('blue', ['a.test'], { tls: [{}], ...nginx({ 'ssl-redirect': 'true' }) });
  const forced = ingress('blue', ['b.test'], { year: 2027, ...nginx({ 'force-ssl-redirect': 'true' }) });
  forced.metadata.name = 'forced';
  for (const one of [usual, forced])
    assert.deepEqual([...tableOf([one]).backends.keys()], ['blue_web_443_58b13b67ab']);
  const both = [...tableOf([usual, forced]).backends.values()];
  assert.deepEqual(
    both.map(({ policy }) => policy.fallsBackToHttp),
    [true, undefined],
  );
});

test("an Ingress for one of AWS's internal load balancers, which are the default, is not served", () => {
  const backendsWith = (className, ...annotations) => {
    const one = ingress('blue', ['a.test'], { annotations: Object.fromEntries(annotations) });
    one.spec.ingressClassName = className;
    return tableOf([one], { settings: { classes: ['alb'], sharedHosts: [], domains: [] } }).backends.size;
  };
  const target = ['alb.ingress.kubernetes.io/target-type', 'ip'];
  const scheme = ['alb.ingress.kubernetes.io/scheme', 'internet-facing'];
  assert.equal(backendsWith('alb', target), 0);
  assert.deepEqual(
    [backendsWith('alb', target, scheme), backendsWith('zonewright', target), backendsWith('alb')],
    [1, 1, 1],
  );
});

test("a node's router passes on the client's address and host as the calling pod gives them", () => {
  const services = new Map([['web', { scheme: 'http', names: [], hosts: {}, hostPort: 8125 }]]);
  const removedBy = (isOneOfMany) => {
    const config = renderHaproxy(services, { statsSocket: 's', isOneOfMany });
    const patterns = new Set(config.match(/(?<=del-header )\S+(?= -m reg)/g));
    return ['x-real-ip', 'x-forwarded-host', 'x_forwarded_for', 'forwarded', 'x-forwarded-user'].filter(
      (name) => [...patterns].some((one) => new RegExp(one).test(name)),
    );
  };
  assert.equal(removedBy(false).length, 5);
  assert.deepEqual(removedBy(true), ['x_forwarded_for', 'forwarded', 'x-forwarded-user']);
});

test("the alert and the manual's selector match the backend that gets an Ingress's requests", () => {
  const { backends } = tableOf([ingress('shop', ['a.test'], nginx({ affinity: 'cookie' }))]);
  for (const one of backends.values()) one.versions.push({ service: 'web', block: 0, port: 80 });
  const config = renderHaproxy(new Map(), {
    statsSocket: 's',
    ingress: { files: {}, hosts: new Set(), backends },
  });
  const names = config.match(/(?<=^backend )ingress_.*/gm);
  const selectedIn = (file) => {
    const [, selector] = /proxy=~"([^"]+)"/.exec(
      readFileSync(new URL(`../../${file}`, import.meta.url), 'utf8'),
    );
    return names.filter((name) => new RegExp(`^(${selector})$`).test(name));
  };
  const [serving, standby] = names;
  assert.deepEqual(selectedIn('examples/images/zone/files/monitoring/alerts.yml'), [serving]);
  for (const page of ['ingress', 'rollouts'])
    assert.deepEqual(selectedIn(`docs/services/${page}.md`), [serving, standby]);
});

test('after a restore, a host goes back to the Ingress that was served', () => {
  const status = { loadBalancer: { ingress: [{ hostname: 'border.zone03.example.com' }] } };
  const { ingresses } = tableOf([
    ingress('red', ['a.test'], { year: 2020 }),
    ingress('blue', ['a.test'], { status }),
  ]);
  assert.deepEqual([ingresses.get('blue/web').hosts, ingresses.get('red/web').hosts], [['a.test'], []]);
});

test('a service that is published later takes its name in the zone, but not in another domain', () => {
  const all = [ingress('blue', ['api.example.org', 'api.zone03.example.com'])];
  const definitions = new Map([['api', { scheme: 'http', publicNames: [] }]]);
  assert.deepEqual(tableOf(all, { definitions, current: tableOf(all) }).ingresses.get('blue/web').hosts, [
    'api.example.org',
  ]);
});

test('a rule without a host says that the default service gets its requests', () => {
  const definitions = new Map([['hello', { scheme: 'http', publicNames: [], proxy: { isDefault: true } }]]);
  assert.match(
    tableOf([ingress('blue', [undefined])], { definitions }).ingresses.get('blue/web').problems[0],
    /"hello" has "router.default"/,
  );
});

test('the API server is no backend', () => {
  assert.match(
    tableOf([ingress('default', ['a.test'], { service: 'kubernetes' })]).ingresses.get('default/web')
      .problems[0],
    /API server/,
  );
});

test('a hand-written endpoint does not reach a pod that requires sign-in', () => {
  const serversOf = ingressServerLister(
    new Map([['wiki', { signIn: true, hosts: { 1: '10.64.0.5:8080' } }]]),
  );
  assert.deepEqual(
    serversOf({ versions: [], endpoints: ['10.64.0.5:9090', '10.64.0.6:80'] }).map(({ address }) => address),
    ['10.64.0.6:80'],
  );
});

test('the zone orders certificates only for the hosts that have none', () => {
  const tls = [
    { hosts: ['own.test'], secretName: 'own' },
    { hosts: ['missing.test'], secretName: 'missing' },
  ];
  const table = tableOf(
    [
      ingress(
        'blue',
        ['own.test', 'missing.test', '*.wild.test', 'single', undefined, 'a.zone03.example.com'],
        { tls },
      ),
    ],
    {
      certificateIn: (name) => (name === 'blue/own' ? { digest: 'ab' } : undefined),
    },
  );
  const ordered = (challenge) =>
    publicHostNames(
      new Map(),
      { domain: 'zone03.example.com', publicDomain: 'zone03.example.com', challenge },
      ingressHostsWithoutCertificate(table),
    );
  assert.deepEqual(ordered(), ['border.zone03.example.com', 'missing.test', 'a.zone03.example.com']);
  assert.deepEqual(ordered('dns'), ['*.zone03.example.com', 'missing.test']);
});

test('Ingresses that are created in the order of their claims get the hosts that they had', () => {
  const status = { loadBalancer: { ingress: [{ ip: '203.0.113.1' }] } };
  const backup = [
    ingress('a-refused', ['shop.test'], { year: 2020 }),
    ingress('b-late', ['own.test', 'docs.test'], { year: 2023, status }),
    ingress('c-wildcard', ['*.apps.test'], { year: 2020, status }),
    ingress('shop', ['shop.test'], { status }),
    ingress('docs', ['docs.test', 'help.test'], { year: 2022, status }),
    ingress('one', ['one.apps.test'], { status }),
  ];
  const created = [...claimWaves(backup)].map(([{ metadata, spec }, wave]) =>
    ingress(
      metadata.namespace,
      spec.rules.map(({ host }) => host),
      { year: 2030 + wave },
    ),
  );
  assert.deepEqual(
    Object.fromEntries(
      [...tableOf(created).ingresses.values()].map(({ namespace, hosts }) => [namespace, hosts]),
    ),
    {
      'a-refused': [],
      'b-late': ['own.test'],
      'c-wildcard': ['*.apps.test'],
      shop: ['shop.test'],
      docs: ['docs.test', 'help.test'],
      one: ['one.apps.test'],
    },
  );
});
