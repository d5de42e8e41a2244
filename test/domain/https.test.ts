/** HTTPS for public names: what `https` in a zone file changes, and which certificates are ordered and when. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { publicHostNames, certificateOrderRetryTime } from '../../domain/discovery/https.ts';
import type { ServiceRoute } from '../../domain/discovery/values.ts';
import { HOUR, MINUTE } from '../../domain/durations.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { resolveEndpoints } from '../../domain/services/spec/endpoints.ts';
import { zoneStateOf } from '../../domain/services/state/zone-state.ts';
import { routingDefinitionWithFqdns } from '../../domain/plans/service/roll.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { serviceUrls } from '../../domain/services/state/urls.ts';
import { activeZone, planOf, zoneSpec } from './zone-fixtures.ts';

const DOMAIN = 'zone03.prod.example.com';
const https = { contact: 'ops@example.com' };
const stepOf = (spec: Parameters<typeof planOf>[0], step: string) =>
  JSON.stringify(planOf(spec).steps.find((one) => one.step === step)?.plan);

test('with https, a wildcard DNS record points at the borders, unless services use another domain', () => {
  const records = (spec: Parameters<typeof planOf>[0]) =>
    (JSON.parse(stepOf(spec, 'dns/public-names')) as PlanOf<'dns-records'>).records.map(({ name }) => name);
  const always = [`border.${DOMAIN}`, `border-0.${DOMAIN}`];
  assert.deepEqual(records({}), always);
  assert.deepEqual(records({ https }).toSorted(), [`*.${DOMAIN}`, ...always].toSorted());
  assert.deepEqual(records({ https: { ...https, domain: 'example.com' } }), always);
});

test('only borders can access the certificates in the zone store, and only with https', () => {
  const reaches = (spec: Parameters<typeof planOf>[0], role: string) =>
    stepOf(spec, `access/role-${role}`).includes('zones/zone03/https/*');
  assert.deepEqual(
    [reaches({ https }, 'border'), reaches({}, 'border'), reaches({ https }, 'worker')],
    [true, false, false],
  );
});

test('borders can write DNS records only for the DNS challenge, and only _acme-challenge records', () => {
  const role = (more: object) => stepOf({ https: { ...https, ...more } }, 'access/role-border');
  assert.doesNotMatch(role({}), /route53/);
  assert.match(
    role({ challenge: 'dns', domain: 'example.com' }),
    new RegExp(`\\["_acme-challenge.${DOMAIN}","_acme-challenge.example.com"\\]`),
  );
});

test('https is refused if port 80 of the borders is closed', () => {
  const border = { instanceType: 't3.small', publicPorts: [443] };
  assert.throws(
    () => zoneSpec({ https, border }),
    /border\.publicPorts: .*expected a list that includes 80 and 443/,
  );
});

const read = (more: object) =>
  parse(
    servicesSchema,
    {
      web: {
        containers: [{ name: 'web', image: 'web:1', port: 8443 }],
        public_endpoints: [{ name: 'www', port: 8443 }],
        ...more,
      },
    },
    'services.yml',
  );
const known = { service_credentials: [{ name: 'web' }] };

test('an endpoint without a scheme is https in a zone with https, and is otherwise not published', () => {
  const definedIn = (spec: Parameters<typeof activeZone>[0]) => {
    const zoneState = zoneStateOf({ ...activeZone(spec), made: [] }, undefined);
    const { web } = resolveEndpoints(zoneState, read(known));
    const definition = routingDefinitionWithFqdns('web', web!, zoneState.publicDomain ?? zoneState.domain);
    return [definition.scheme, definition.publicNames, serviceUrls('web', definition, zoneState)];
  };
  assert.deepEqual(definedIn({}), ['tcp', [], []]);
  assert.deepEqual(definedIn({ https: { ...https, domain: 'example.com' } }), [
    'https',
    ['www.example.com'],
    [`https://border.${DOMAIN}/web/`, 'https://web.example.com/', 'https://www.example.com/'],
  ]);
});

test('an https endpoint is refused if the service has no certificate that routers can verify', () => {
  const zoneState = zoneStateOf({ ...activeZone({ https }), made: [] }, undefined);
  assert.throws(
    () => resolveEndpoints(zoneState, read({})),
    (error) => error instanceof InvalidInput && /web\.public_endpoints\[0\]\.scheme/.test(error.message),
  );
});

const signIn = { issuer: 'https://id.example.com', clientId: 'zone03', emailDomains: ['example.com'] };

test('signIn requires https, a valid issuer URL and an email domain', () => {
  assert.throws(() => zoneSpec({ signIn }), /signIn: .*expected "https" to be set too/);
  for (const issuer of ['http://id.example.com', 'https://id.example.com/ "x"', 'id.example.com'])
    assert.throws(() => zoneSpec({ https, signIn: { ...signIn, issuer } }), /signIn\.issuer/, issuer);
  assert.throws(() => zoneSpec({ https, signIn: { ...signIn, emailDomains: [] } }), /signIn\.emailDomains/);
});

test('borders can reach an ACME server and an identity provider on non-standard ports', () => {
  const spec = {
    https: { ...https, directory: 'https://acme.example.com:9000/dir' },
    signIn: { ...signIn, issuer: 'https://id.example.com:8443/staff' },
  };
  const { egress } = JSON.parse(
    stepOf(spec, 'network/security-group-rules-border'),
  ) as PlanOf<'security-group-rules'>;
  for (const port of [8443, 9000])
    assert.ok(
      egress.some(({ fromPort }) => fromPort === port),
      `${port}`,
    );
});

test('a service that requires sign-in is reachable only by its own host names, and needs a zone with signIn', () => {
  const endpoint = (more: object) => ({ name: 'www', port: 8443, scheme: 'http', ...more });
  const staff = read({ public_endpoints: [endpoint({ enable_sso_proxy: true })] });
  const zoneState = zoneStateOf({ ...activeZone({ https, signIn }), made: [] }, undefined);
  const definition = routingDefinitionWithFqdns('web', resolveEndpoints(zoneState, staff)['web']!, DOMAIN);
  assert.equal(definition.signIn, true);
  assert.deepEqual(serviceUrls('web', definition, zoneState), [
    `https://web.${DOMAIN}/`,
    `https://www.${DOMAIN}/`,
  ]);
  assert.throws(
    () => resolveEndpoints(zoneStateOf({ ...activeZone({ https }), made: [] }, undefined), staff),
    /web\.public_endpoints\[0\]\.enable_sso_proxy: true .*no "signIn"/,
  );
  const open = endpoint({ name: 'open' });
  assert.throws(
    () => read({ public_endpoints: [endpoint({ enable_sso_proxy: true }), open] }),
    /\[1\]\.enable_sso_proxy: .*the same for all endpoints/,
  );
  assert.throws(
    () => read({ public_endpoints: [endpoint({ enable_sso_proxy: true, scheme: 'tcp' })] }),
    /enable_sso_proxy: true .*sign-in does not work with scheme tcp/,
  );
});

test("certificates cover each of the services' host names and the border's", () => {
  const view = (scheme: ServiceRoute['scheme'], names: readonly string[] = []): ServiceRoute => ({
    scheme,
    names,
    hosts: {},
  });
  const domains = { domain: DOMAIN, publicDomain: 'example.com' };
  const services = new Map([
    ['web', view('http', ['www.example.com'])],
    ['safe', view('https')],
    ['db', view('tcp')],
  ]);
  assert.deepEqual(publicHostNames(services, domains), [
    `border.${DOMAIN}`,
    'web.example.com',
    'www.example.com',
    'safe.example.com',
  ]);
  assert.deepEqual(publicHostNames(new Map([['db', view('tcp')]]), domains), []);
  const byDns = { ...domains, challenge: 'dns' } as const;
  assert.deepEqual(publicHostNames(services, byDns), [`*.${DOMAIN}`, '*.example.com']);
  assert.deepEqual(publicHostNames(services, { ...byDns, publicDomain: DOMAIN }), [`*.${DOMAIN}`]);
});

test("a failed certificate order is retried with exponential backoff, and not before the CA's retry time", () => {
  const now = Date.parse('2030-01-31T12:00:00Z');
  const wait = (error: string, failures: number) =>
    (certificateOrderRetryTime(error, failures, now) - now) / MINUTE;
  assert.deepEqual(
    [1, 2, 3, 4, 20].map((failures) => wait('dns', failures)),
    [5, 10, 20, 40, 24 * 60],
  );
  const limited = 'acme: error: 429 :: urn:ietf:params:acme:error:rateLimited :: too many certificates';
  assert.equal(wait(limited, 1), (6 * HOUR) / MINUTE);
  assert.equal(wait(`${limited}, retry after 2030-02-01 12:00:00 UTC: see https://…`, 1), 24 * 60);
});
