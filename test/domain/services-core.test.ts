import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parse as parseYaml } from 'yaml';
import { serviceName } from '../../domain/services/spec/attributes.ts';
import { coreServices } from '../../domain/services/spec/core.ts';
import { serviceSchema } from '../../domain/services/spec/service.ts';
import type { ZoneSpecInput } from '../../domain/zone/spec/spec.ts';
import { activeZone } from '../workflows/decisions/zones.ts';

function servicesOf(changes: Partial<ZoneSpecInput>) {
  const { spec, facts } = activeZone(changes).manifest ?? assert.fail();
  const read = coreServices(spec, facts ?? assert.fail()).map(
    (one) => [serviceName.parse(one.service), serviceSchema.parse(one.spec)] as const,
  );
  return new Map(read);
}

test("the zone's core services match the schema of user services, and depend on the zone file", () => {
  const plain = servicesOf({});
  const groups = ['zonewright-haproxy', 'zonewright-presence', 'etcd-discovery'].map(
    (name) => plain.get(name)?.scheduling_group,
  );
  assert.deepEqual(groups, ['border', 'worker', 'director']);
  const more = [...servicesOf({ router: 'every-node' }).keys()].filter((name) => !plain.has(name));
  assert.deepEqual(more, ['zonewright-node-router']);
});

test("the core services' monitoring endpoints are exactly the targets that Prometheus scrapes", () => {
  const file = join(import.meta.dirname, '../../examples/images/zone/files/monitoring/prometheus.yml');
  const { scrape_configs } = parseYaml(readFileSync(file, 'utf8')) as {
    scrape_configs: { job_name: string }[];
  };
  const scraped = scrape_configs.flatMap((job) =>
    [...JSON.stringify(job).matchAll(/:(\d{4})"/g)].map(([, port]) => `${job.job_name} ${port}`),
  );
  const declared = [...servicesOf({ monitoring: true }).values()]
    .flatMap(({ monitoring_endpoints }) => monitoring_endpoints)
    .map(({ job_name, port }) => `${job_name} ${port}`);
  assert.deepEqual(declared.toSorted(), scraped.toSorted());
});
