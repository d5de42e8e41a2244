/** Whom Prometheus is told to ask, by `monitoring_endpoints`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hasDynamicTargets, scrapeTargets } from '../../domain/services/state/metrics-targets.ts';
import { recordedService } from './recorded-service.ts';

const zone = (...monitoring_endpoints: object[]) => ({
  zone: 'zone03',
  recorded: { web: recordedService('web', { num_instances: 3, monitoring_endpoints }) },
});
const SERVING = { web: { hosts: { 2: '10.64.0.5:80' } } };

test('without a type all that there are to be are asked, over TLS, whoever serves', () => {
  const one = zone({ port: 9100 });
  assert.deepEqual(scrapeTargets(one, SERVING), [
    {
      targets: ['1.web.zone.local:9100', '2.web.zone.local:9100', '3.web.zone.local:9100'],
      labels: { job: 'web', __scheme__: 'https', service: 'web', zone: 'zone03' },
    },
  ]);
  assert.equal(hasDynamicTargets(one), false);
});

test('"dynamic" means those that serve, each endpoint for itself', () => {
  const two = zone(
    { port: 9100, type: 'static' },
    { port: 81, type: 'dynamic', scheme: 'http', job_name: 'w' },
  );
  assert.equal(hasDynamicTargets(two), true);
  const [, dynamic] = scrapeTargets(two, SERVING);
  assert.deepEqual(dynamic, {
    targets: ['2.web.zone.local:81'],
    labels: { job: 'w', __scheme__: 'http', service: 'web', zone: 'zone03' },
  });
  assert.deepEqual(scrapeTargets(two, {})[1]?.targets, []);
});
