/** Service discovery for a zone's Prometheus, with a real etcd and API server and the image's Prometheus configuration. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { parse as parseYaml, stringify } from 'yaml';
import { connectToRespondingEtcdVoters } from '../../activities/cloud/etcd/client.ts';
import { connectKubernetes } from '../../activities/cloud/kubernetes/client.ts';
import { routingDefinitionKey } from '../../domain/discovery/keys.ts';
import { LOCAL_METRICS_ADDRESSES } from '../../domain/machines/monitoring.ts';
import { parse } from '../../domain/input/parse.ts';
import { SERVICES_NAMESPACE, statefulSet } from '../../domain/services/kubernetes/objects.ts';
import {
  serviceDefinitionOf,
  servicePodSettingsOf,
  serviceVersionOf,
} from '../../domain/services/kubernetes/shape.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { serveScrapeTargets } from '../../workers/zone-targets.ts';
import { startControlPlane } from '../activities/control-plane.ts';
import { runPrometheus } from './run-prometheus.ts';
import { until, deadlineMs } from '../waiting.ts';

const PROMETHEUS = join(import.meta.dirname, '../../examples/images/zone/files/monitoring/prometheus.yml');
const endpoints = [
  { port: 9100, scheme: 'http' },
  { port: 81, type: 'dynamic', scheme: 'https', job_name: 'inner' },
];

test(
  'Prometheus discovers the monitoring endpoints that services.yml declares',
  { timeout: deadlineMs(240) },
  async (t) => {
    const plane = await startControlPlane();
    t.after(() => plane.stop());
    const container = { name: 'web', image: 'web:1', port: 80 };
    const file = {
      web: { containers: [container], monitoring_endpoints: endpoints },
      quiet: { containers: [container] },
    };
    const specs = parse(servicesSchema, file, 'test');
    const api = connectKubernetes(plane.access.kubernetes, AbortSignal.timeout(deadlineMs(200)));
    await until(
      'the API server is ready',
      120,
      () => api.core.readNamespace({ name: SERVICES_NAMESPACE }).catch(() => undefined),
      20,
    );
    const etcd = await connectToRespondingEtcdVoters(plane.access.discovery);
    for (const [service, spec] of Object.entries(specs)) {
      const shape = servicePodSettingsOf(spec);
      await etcd.put(routingDefinitionKey(service)).value(JSON.stringify(serviceDefinitionOf(spec, shape)));
      const set = statefulSet({ service, generation: 1, version: serviceVersionOf(shape), first: 7, shape });
      const body = { ...set, spec: { ...set.spec, replicas: 2 } };
      await api.apps.createNamespacedStatefulSet({
        namespace: SERVICES_NAMESPACE,
        body: structuredClone(body) as never,
      });
    }
    await etcd.put('/services/web/scheme').value('http');
    await etcd.put('/services/web/hosts/8').value('10.0.0.8:80');
    etcd.close();

    const server = serveScrapeTargets(plane.access, 'zone03', '127.0.0.1:0');
    t.after(() => server.close());
    await once(server, 'listening');
    const folder = mkdtempSync(join(tmpdir(), 'zonewright-targets-'));
    t.after(() => rmSync(folder, { recursive: true }));
    const text = readFileSync(PROMETHEUS, 'utf8').replace(
      LOCAL_METRICS_ADDRESSES.targets,
      `127.0.0.1:${(server.address() as AddressInfo).port}`,
    );
    const { scrape_configs: jobs } = parseYaml(text) as { scrape_configs: { job_name: string }[] };
    const services = jobs.filter(({ job_name: job }) => job === 'services');
    writeFileSync(join(folder, 'prometheus.yml'), stringify({ scrape_configs: services }));
    const prometheus = await runPrometheus(folder);
    t.after(prometheus.stop);
    interface Found {
      readonly data: {
        readonly activeTargets: { scrapeUrl: string; labels: { job: string; service: string } }[];
      };
    }
    const found = async () => (await prometheus.fetchApi<Found>('targets')).data.activeTargets;
    await until('targets are found', 60, async () => (await found()).length > 0, 20);
    assert.deepEqual(
      (await found())
        .map(({ scrapeUrl, labels }) => `${labels.job} of ${labels.service}: ${scrapeUrl}`)
        .toSorted(),
      [
        'inner of web: https://8.web.zone.local:81/metrics',
        'web of web: http://7.web.zone.local:9100/metrics',
        'web of web: http://8.web.zone.local:9100/metrics',
      ],
    );
  },
);
