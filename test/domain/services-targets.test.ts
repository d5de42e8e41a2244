/** The Prometheus scrape targets that `monitoring_endpoints` produce. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hasDynamicScrapeTargets, scrapeTargets } from '../../domain/services/state/metrics-targets.ts';
import { recordedService } from './recorded-service.ts';

const zone = (...monitoring_endpoints: object[]) => ({
  zone: 'zone03',
  recorded: { web: recordedService('web', { num_instances: 3, monitoring_endpoints }) },
});
const SERVING = { web: { hosts: { 2: '10.64.0.5:80' } } };

test('by default all planned instances are scraped over TLS, whether or not they are serving', () => {
  const one = zone({ port: 9100 });
  assert.deepEqual(scrapeTargets(one, SERVING), [
    {
      targets: ['1.web.zone.local:9100', '2.web.zone.local:9100', '3.web.zone.local:9100'],
      labels: { job: 'web', __scheme__: 'https', service: 'web', zone: 'zone03' },
    },
  ]);
  assert.equal(hasDynamicScrapeTargets(one), false);
});

test('a "dynamic" endpoint is scraped only on serving instances, independently of other endpoints', () => {
  const two = zone(
    { port: 9100, type: 'static' },
    { port: 81, type: 'dynamic', scheme: 'http', job_name: 'w' },
  );
  assert.equal(hasDynamicScrapeTargets(two), true);
  const [, dynamic] = scrapeTargets(two, SERVING);
  assert.deepEqual(dynamic, {
    targets: ['2.web.zone.local:81'],
    labels: { job: 'w', __scheme__: 'http', service: 'web', zone: 'zone03' },
  });
  assert.deepEqual(scrapeTargets(two, {})[1]?.targets, []);
});
