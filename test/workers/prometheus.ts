/** Runs a real Prometheus with the example configuration. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { runPrometheus, type RunningPrometheus } from './run-prometheus.ts';

const EXAMPLES = join(import.meta.dirname, '../../examples/monitoring');

export interface PrometheusOptions {
  /** The address of `metrics serve`. */
  readonly exporter: string;
  /** The metrics address of a worker. */
  readonly worker?: string;
  readonly alerts?: (text: string) => string;
}

/** Starts a Prometheus that scrapes every second until the test ends. @returns a function that calls its HTTP API */
export async function startPrometheus(
  t: TestContext,
  { exporter, worker = '127.0.0.1:9464', alerts = (text) => text }: PrometheusOptions,
): Promise<RunningPrometheus['fetchApi']> {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-prometheus-'));
  const example = (file: string) => readFileSync(join(EXAMPLES, file), 'utf8');
  const settings = example('prometheus.yml')
    .replace('127.0.0.1:9465', exporter)
    .replace('127.0.0.1:9464', worker);
  const intervals = 'global: { scrape_interval: 1s, evaluation_interval: 1s }';
  writeFileSync(join(folder, 'prometheus.yml'), `${intervals}\n${settings}`);
  writeFileSync(join(folder, 'alerts.yml'), alerts(example('alerts.yml')));
  const { fetchApi: ask, stop } = await runPrometheus(folder);
  t.after(async () => {
    await stop();
    rmSync(folder, { recursive: true });
  });
  return ask;
}
