/** A service is refused if it uses an attribute that the zone's border does not report as supported. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parse } from '../../domain/input/parse.ts';
import { planServiceChange } from '../../domain/plans/service/change.ts';
import { borderVersionDependentAttributes } from '../../domain/plans/service/border-support.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { someWorkers } from './workers.ts';

const COORDINATION = { name: 'etcd', coordination: true };
const SERVICES = {
  surge: { strategy: { surge: 1 } },
  missing: { strategy: { max_unavailable: '10%' } },
  gate: { strategy: { gate: { query: 'errors', below: 1, prometheus: 'http://10.0.0.9:9090' } } },
  port: { containers: [{ name: 'app', image: 'app:1', port: 80, host_port: 8125 }] },
  leader: { service_credentials: [COORDINATION] },
  plain: { strategy: { batch: 1, canary: {} }, service_credentials: [{ name: 'plain' }] },
};

const plan = (service: keyof typeof SERVICES, known?: readonly string[]) => {
  const described = { containers: [{ name: 'app', image: 'app:1', port: 80 }], ...SERVICES[service] };
  const spec = parse(servicesSchema, { [service]: described }, 'services.yml')[service]!;
  return planServiceChange({
    zone: 'zone03',
    service,
    spec,
    domain: 'zone03.example.com',
    running: [],
    known,
    workers: someWorkers(3),
    options: rollOptionsSchema.parse({}),
    hasServicesAuthority: true,
  });
};

test('newer attributes are refused if the border reports none', () => {
  const refused = {
    surge: /surge\.strategy\.surge: 1 — expected no value: the border of zone03 has an older image/,
    missing: /missing\.strategy\.max_unavailable: "10%"/,
    gate: /gate\.strategy\.gate\.query: "errors"/,
    port: /port\.containers\[0\]\.host_port: 8125/,
    leader: /leader\.service_credentials\[0\]\.coordination: true.*"zonewright migrate zone03"/,
  };
  for (const [service, message] of Object.entries(refused))
    assert.throws(() => plan(service as keyof typeof SERVICES, []), message);
  assert.ok(plan('plain', []));
});

test('a current border supports all attributes, and an older one only those it reports', () => {
  for (const service of Object.keys(SERVICES) as (keyof typeof SERVICES)[])
    assert.ok(plan(service, borderVersionDependentAttributes()));
  assert.ok(plan('surge', ['strategy.surge']));
  assert.throws(() => plan('port', ['strategy.surge']), /host_port/);
});

test('a plan can be made before the border has been queried', () => {
  assert.ok(plan('surge'));
});
