/** Tests the plans and addresses of a zone with `dns.public: false`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { apiServerOf } from '../../clients/access/kubeconfig.ts';
import { findLiveRecords } from '../../connections/state/dns.ts';
import { contextSchema, isBackupOnlyContext } from '../../domain/context.ts';
import { parse } from '../../domain/input/parse.ts';
import { planFirstServices } from '../../domain/plans/service/new-zone.ts';
import { assertNamesAndPortsFree } from '../../domain/plans/service/name-conflicts.ts';
import { routingDefinitionWithFqdns } from '../../domain/plans/service/roll.ts';
import { unchangeableIssues } from '../../domain/plans/zone/changeable.ts';
import { planPromotion } from '../../domain/plans/zone/promote.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { serviceUrls } from '../../domain/services/state/urls.ts';
import { zoneStateOf } from '../../domain/services/state/zone-state.ts';
import { uncheckedDnsRecordsWarning } from '../../domain/zone/dns/live-records.ts';
import { assertSpecMatchesContext } from '../../planning/zones/prepare.ts';
import { activeZone, planOf, zoneSpec } from './zone-fixtures.ts';

const dns = { public: false };
const api = { by: 'load-balancer', from: ['192.0.2.0/24'] };
const border = { ...zoneSpec().border, loadBalancer: true };
const BALANCER = 'balancer.elb.us-east-1.amazonaws.com';

const service = (more = {}, endpoint = {}) => ({
  containers: [{ name: 'web', image: 'web:1', port: 8080 }],
  public_endpoints: [{ name: 'shop', port: 8080, scheme: 'http', ...endpoint }],
  ...more,
});
const servicesOf = (services) => parse(servicesSchema, services, 'services.yml');
const definitionOf = (web) => routingDefinitionWithFqdns('web', servicesOf({ web }).web, 'zone03.test');
const DEFAULT = { router: { default: true } };

function withWorkerLabels(changes) {
  const zone = activeZone(changes);
  return { ...zone, made: zone.made.map((one) => ({ ...one, plan: { labels: {} } })) };
}

test('the plan has nothing in public DNS, even with load balancers, and waits for no delegation', () => {
  const { steps, gates } = planOf({ dns, api, border });
  assert.deepEqual(
    steps.filter(({ kind }) => /dns|hosted|delegation/.test(kind)),
    [],
  );
  assert.deepEqual(
    gates.map(({ gate, publicNames }) => [gate, publicNames]),
    [['health', {}]],
  );
});

test('a private hosted zone is still possible', () => {
  const { steps } = planOf({ dns: { ...dns, privateZone: true } });
  assert.deepEqual(
    steps.filter(({ kind }) => kind === 'hosted-zone').map(({ plan }) => plan.domain),
    ['zone.local'],
  );
});

test('certificates, a public name for the API server and promotion are refused with the reason', () => {
  assert.throws(() => zoneSpec({ dns, https: { contact: 'ops@example.com' } }), /https: .*no public domain/);
  assert.throws(() => zoneSpec({ dns, api: { ...api, by: 'dns' } }), /api\.by: "dns".*no public domain/);
  assert.throws(
    () => planPromotion(activeZone({ dns }), { names: [], withdraw: false }, []),
    /Cannot promote zone "zone03": it has no public domain/,
  );
});

test('the setting changes only with an upgrade', () => {
  assert.match(unchangeableIssues('zone03', zoneSpec({ dns }), zoneSpec())[0].expected, /zone upgrade/);
});

test('a context without a public domain has zones, but only such zones', () => {
  const contextOf = (environment) => ({
    name: 'prod',
    ...parse(
      contextSchema,
      {
        aws: { region: 'us-east-1' },
        store: { bucket: 'store' },
        environment: { name: 'prod', ...environment },
      },
      'the context',
    ),
  });
  const context = contextOf({ domain: 'prod.example.com', publicDomain: false });
  assert.deepEqual([context, contextOf({})].map(isBackupOnlyContext), [false, true]);
  assertSpecMatchesContext(zoneSpec({ dns }), context, 'zone.yaml');
  assert.throws(
    () => assertSpecMatchesContext(zoneSpec(), context, 'zone.yaml'),
    /dns\.public.*expected false/,
  );
  assert.throws(() => contextOf({ publicDomain: false }), /"environment.domain" to be set too/);
});

test("a service's URL has the address of the border, or the name of the load balancer", () => {
  const urls = (web, zone = {}) =>
    serviceUrls('web', definitionOf(web), zoneStateOf(withWorkerLabels({ dns, ...zone }), undefined));
  assert.deepEqual(urls(service()), ['http://203.0.113.1/web/']);
  assert.deepEqual(urls(service(DEFAULT)), ['http://203.0.113.1/']);
  assert.deepEqual(urls(service({}, { scheme: 'tcp' })), ['tcp://203.0.113.1:8080']);
  assert.deepEqual(urls(service(), { border }), [`http://${BALANCER}/web/`]);
});

test('a zone has one default service, which speaks HTTP without sign-in', () => {
  const two = servicesOf({ a: service(DEFAULT), b: service(DEFAULT, { name: 'b' }) });
  assert.throws(
    () => planFirstServices(withWorkerLabels({ dns }), two),
    /b\.router\.default: .*"a" is the zone's default/,
  );
  const claim = { ...definitionOf(service(DEFAULT)), publicNames: [] };
  assertNamesAndPortsFree('zone03', { b: claim }, { b: claim });
  assert.throws(
    () => assertNamesAndPortsFree('zone03', { a: claim }, { b: claim }),
    /"b" is the zone's default/,
  );
  for (const web of [
    service(DEFAULT, { scheme: 'tcp' }),
    service(DEFAULT, { enable_sso_proxy: true }),
    service({ ...DEFAULT, public_endpoints: [] }),
  ])
    assert.throws(() => servicesOf({ web }), /router\.default: .*public HTTP endpoint without sign-in/);
});

test("kubectl connects to the load balancer, and expects a name of the API server's certificate", () => {
  assert.deepEqual(apiServerOf(activeZone({ dns, api })), {
    server: `https://${BALANCER}:6443`,
    'tls-server-name': 'director.zone03.prod.example.com',
  });
  assert.deepEqual(apiServerOf(activeZone({ api })), {
    server: 'https://director.zone03.prod.example.com:6443',
  });
  assert.match(apiServerOf(activeZone({ dns })).server, /^https:\/\/127\.0\.0\.1:\d+$/);
});

test("a destruction finds the user's records with the zone's address, and warns of other clients", async () => {
  const recordSets = async () => [
    { Name: 'shop.prod.example.com.', ResourceRecords: [{ Value: '203.0.113.1' }] },
  ];
  const found = await findLiveRecords(activeZone({ dns }), { recordSets });
  assert.deepEqual(found.names, ['shop.prod.example.com']);
  assert.match(uncheckedDnsRecordsWarning('zone03', found), /may still use 203\.0\.113\.1,/);
});
