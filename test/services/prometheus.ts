/** A real Prometheus that scrapes an error count which the test sets. */
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runPrometheus, type RunningPrometheus } from '../workers/run-prometheus.ts';
import { untilValue } from '../waiting.ts';

const SCRAPE_INTERVAL = '100ms';

export class TestPrometheus {
  /** The error count of the second of two instances; the first always has 0. If undefined, no metric is exposed. */
  errors: number | undefined;
  readonly #folder = mkdtempSync(join(tmpdir(), 'zonewright-prometheus-'));
  readonly #measured: Server;
  #running: RunningPrometheus | undefined;

  private constructor() {
    this.#measured = createServer((_, answer) => {
      answer.setHeader('content-type', 'text/plain');
      const { errors } = this;
      answer.end(errors === undefined ? '' : `errors{of="web@1"} 0\nerrors{of="web@2"} ${errors}\n`);
    });
  }

  static async start(): Promise<TestPrometheus> {
    const prometheus = new TestPrometheus();
    await once(prometheus.#measured.listen(0, '127.0.0.1'), 'listening');
    const { port } = prometheus.#measured.address() as AddressInfo;
    const settings = {
      global: { scrape_interval: SCRAPE_INTERVAL, scrape_timeout: SCRAPE_INTERVAL },
      scrape_configs: [{ job_name: 'web', static_configs: [{ targets: [`127.0.0.1:${port}`] }] }],
    };
    writeFileSync(join(prometheus.#folder, 'prometheus.yml'), JSON.stringify(settings));
    prometheus.#running = await runPrometheus(prometheus.#folder);
    return prometheus;
  }

  get url(): string {
    return this.#running?.url ?? '';
  }

  /** Waits until the query returns a value. */
  async has(query: string): Promise<void> {
    await untilValue(
      async () => JSON.stringify(await this.#running?.fetchApi(`query?query=${encodeURIComponent(query)}`)),
      (response) => response.includes('"value":'),
    );
  }

  async stop(): Promise<void> {
    this.#measured.close();
    this.#measured.closeAllConnections();
    await this.#running?.stop();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
