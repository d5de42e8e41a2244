/** A zone with monitoring enabled: Prometheus scrapes every target, an alert fires and resolves, and logs are kept. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { RENEWAL_OVERDUE_METRIC } from '../../domain/machines/monitoring.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import type { LogLine } from '../../domain/logs/logs.ts';
import { inside, machinesOf, type Machine } from '../system/machines.ts';
import { good, json, until } from '../system/cli.ts';
import { sharedSandbox, ZONE_FILE } from './shared-zone.ts';

const ZONE = 'zone09';
const folder = mkdtempSync(join(tmpdir(), 'zonewright-monitoring-'));

interface Target {
  readonly labels: { readonly job: string; readonly instance: string };
  readonly health: string;
  readonly lastError: string;
}
interface Alert {
  readonly labels: Readonly<Record<string, string>>;
  readonly status: { readonly state: string };
}

const TALKER = `
talker:
  containers:
    - name: talker
      image: zonewright.dev/busybox:1
      port: 8080
      args: [sh, -c, 'echo hello; echo words 1 > /dev/shm/metrics; exec httpd -f -p 8080 -h /dev/shm']
  monitoring_endpoints: [{ port: 8080, scheme: http }]
`;

/** Writes a copy of the shared zone's file with its own number and CIDR blocks, and monitoring enabled. */
function writeZoneFile(): string {
  const text = readFileSync(ZONE_FILE, 'utf8')
    .replace('zone: 5', 'zone: 9\nmonitoring: true')
    .replace('10.65.0.0/16', '10.69.0.0/16')
    .replace('10.97.0.0/16', '10.101.0.0/16')
    .replace('count: 2', 'count: 1')
    .replace(/recipe: (.*)/, (_, path: string) => `recipe: ${resolve(ZONE_FILE, '..', path)}`);
  const file = join(folder, 'zone.yaml');
  writeFileSync(file, text);
  return file;
}

suite('monitoring', { timeout: 1_200_000 }, () => {
  let machines: Map<string, Machine>;
  before(async () => {
    await sharedSandbox();
    await good('zone', 'create', writeZoneFile(), '--yes');
    machines = await machinesOf(ZONE);
  });
  after(async () => {
    rmSync(folder, { recursive: true });
    await good('zone', 'destroy', ZONE, '--yes');
  });

  const getJson = async <T>(port: number, path: string): Promise<T> => {
    const border = machines.get('border-0')!;
    return JSON.parse(await inside(border, 'curl', '-fsS', `http://127.0.0.1:${port}${path}`)) as T;
  };
  const targets = async (): Promise<readonly Target[]> =>
    (await getJson<{ data: { activeTargets: Target[] } }>(9090, '/api/v1/targets')).data.activeTargets;
  const alerts = (): Promise<readonly Alert[]> => getJson(9093, '/api/v2/alerts');

  test('discovers and scrapes every machine and component', async () => {
    const names = (role: string) => `${machines.get(`${role}-0`)?.id}.${role}.zone.local`;
    const [border, director, worker] = ['border', 'director', 'worker'].map(names);
    const wanted = [
      ...[border, director, worker].map((name) => `machine ${name}`),
      ...['api-server', 'discovery', 'etcd'].map((job) => `${job} ${director}`),
      'prometheus 127.0.0.1:9090',
      'prometheus 127.0.0.1:9093',
      'logs 127.0.0.1:9428',
      'router 127.0.0.1:8405',
      'zone-worker 127.0.0.1:9464',
      'border-agent 127.0.0.1:9466',
    ].toSorted();
    const healthyTargets = async () => {
      const found = (await targets()).filter(({ health }) => health === 'up');
      return found.map(({ labels: { job, instance } }) => `${job} ${instance}`).toSorted();
    };
    await until('all to answer', 60, async () => String(await healthyTargets()) === String(wanted)).catch(
      async () => {
        const silent = (await targets()).filter(({ health }) => health !== 'up');
        assert.deepEqual(await healthyTargets(), wanted, JSON.stringify(silent, undefined, 1));
      },
    );
  });

  test('is reachable through "zone tunnel"', async () => {
    const port = String(await findFreeLocalPort());
    const tunnel = ['zone', 'tunnel', ZONE, '--to', 'border-0:9090', '--port', port];
    const query = `http://127.0.0.1:${port}/api/v1/query?query=etcd_server_has_leader`;
    const { stdout } = await good(...tunnel, '--', 'curl', '-fsS', query);
    assert.match(stdout, /"job":"etcd".*"value":\[[\d.]+,"1"\]/);
  });

  test("fires an alert when a machine's exporter stops, and resolves it when it is back", async () => {
    assert.deepEqual(await alerts(), []);
    const worker = machines.get('worker-0')!;
    await inside(worker, 'systemctl', 'stop', 'zonewright-node-exporter');
    const [alert] = await until('an alert', 150, async () => {
      const found = await alerts();
      return found.length > 0 && found;
    });
    assert.equal(alert?.labels['alertname'], 'MachineSilent');
    assert.equal(alert?.labels['instance'], `${worker.id}.worker.zone.local`);
    assert.equal(alert?.labels['zone'], ZONE);
    await inside(worker, 'systemctl', 'start', 'zonewright-node-exporter');
    await until('it to resolve', 60, async () => (await alerts()).length === 0);
  });

  test('keeps the logs of a removed machine', async () => {
    await good('node', 'join', ZONE, '--yes');
    const worker = (await machinesOf(ZONE)).get('worker-1')!;
    await inside(worker, 'logger', '--tag', 'testament', 'the last words of worker-1');
    await good('node', 'remove', ZONE, 'worker-1', '--yes');
    for (const name of ['worker-1', worker.id]) {
      const { lines } = await json<{ lines: LogLine[] }>('node', 'logs', ZONE, name, '--grep', 'last words');
      assert.deepEqual(
        lines.map(({ from, text }) => `${from}: ${text}`),
        ['testament: the last words of worker-1'],
      );
    }
    const { lines } = await json<{ lines: LogLine[] }>(
      'zone',
      'logs',
      ZONE,
      '--grep',
      'last words of worker',
    );
    assert.ok(lines.some(({ from }) => from === `${worker.id}/testament`));
  });

  test('scrapes running instances, and keeps the logs of removed ones', async () => {
    const services = join(folder, 'services.yml');
    const apply = (text: string, ...more: string[]) => {
      writeFileSync(services, text);
      return good('service', 'apply', services, '--zone', ZONE, '--yes', '--soak', '1s', ...more);
    };
    await apply(TALKER);
    await until('its metrics to be read', 90, async () =>
      (await targets()).some(({ labels, health }) => labels.job === 'talker' && health === 'up'),
    );
    await apply('{}\n', '--prune');
    const { lines } = await json<{ lines: LogLine[] }>('service', 'logs', ZONE, 'talker', '--gone');
    assert.deepEqual(
      lines.map(({ from, text }) => `${from}: ${text}`),
      ['talker@1: hello'],
    );
  });

  test('has metrics for certificate expiry and for how current the router is', async () => {
    const count = async (query: string) => {
      const path = `/api/v1/query?query=${encodeURIComponent(`count by (job) (${query})`)}`;
      const { data } = await getJson<{ data: { result: { metric: { job: string } }[] } }>(9090, path);
      return data.result.map(({ metric }) => metric.job);
    };
    assert.deepEqual(await count(`${RENEWAL_OVERDUE_METRIC} > time() + 200 * 86400`), ['machine']);
    assert.deepEqual(await count('time() - zonewright_router_current_timestamp_seconds < 60'), [
      'border-agent',
    ]);
  });
});
