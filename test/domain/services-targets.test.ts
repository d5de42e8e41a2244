/** Whom Prometheus is told to ask, by `monitoring_endpoints`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { followsInstances, targetsOf } from '../../domain/services/state/metrics-targets.ts';
import { recordedService } from './recorded-service.ts';

const zone = (...monitoring_endpoints: object[]) => ({
  zone: 'zone03',
  recorded: { web: recordedService('web', { num_instances: 3, monitoring_endpoints }) },
});
const SERVING = { web: { hosts: { 2: '10.64.0.5:80' } } };

test('without a type all that there are to be are asked, over TLS, whoever serves', () => {
  const one = zone({ port: 9100 });
  assert.deepEqual(targetsOf(one, SERVING), [
    {
      targets: ['1.web.zone.local:9100', '2.web.zone.local:9100', '3.web.zone.local:9100'],
      labels: { job: 'web', __scheme__: 'https', service: 'web', zone: 'zone03' },
    },
  ]);
  assert.equal(followsInstances(one), false);
});

test('"dynamic" means those that serve, each endpoint for itself', () => {
  const two = zone(
    { port: 9100, type: 'static' },
    { port: 81, type: 'dynamic', scheme: 'http', job_name: 'w' },
  );
  assert.equal(followsInstances(two), true);
  const [, dynamic] = targetsOf(two, SERVING);
  assert.deepEqual(dynamic, {
    targets: ['2.web.zone.local:81'],
    labels: { job: 'w', __scheme__: 'http', service: 'web', zone: 'zone03' },
  });
  assert.deepEqual(targetsOf(two, {})[1]?.targets, []);
});
