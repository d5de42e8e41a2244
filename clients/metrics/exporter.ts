/** The Prometheus exporter and its task queue metrics. It reads Temporal and the zone store when scraped. */
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { Client } from '@temporalio/client';
import { Gauge, Registry } from 'prom-client';
import { ClientError } from '../../connections/errors.ts';
import type { TemporalSession } from '../../connections/session.ts';
import { checkTaskQueues } from '../runs/queues.ts';
import { AutoscalingMetrics } from './autoscaling.ts';
import { BackupMetrics } from './backups.ts';
import { CertificateMetrics } from './certificates.ts';
import { OperationMetrics } from './operations.ts';
import { readScrapeTargets } from './targets.ts';
import { parseHostPort } from '../../domain/network/host-port.ts';

interface Collector {
  readonly registry: Registry;
}

export class MetricsExporter {
  readonly #registry = new Registry();
  readonly #success = new Gauge({
    name: 'zonewright_collector_success',
    help: "1 if the collector read its source, else 0; a failed collector's other metrics are absent",
    labelNames: ['collector'],
    registers: [this.#registry],
  });
  readonly #operations: OperationMetrics;
  readonly #autoscaling: AutoscalingMetrics;
  readonly #backups: BackupMetrics;
  readonly #certificates: CertificateMetrics;
  readonly #queues: QueueMetrics;
  readonly #session: TemporalSession;
  readonly #log: (line: string) => void;

  constructor(session: TemporalSession, log: (line: string) => void) {
    const { client, context } = session;
    this.#session = session;
    this.#operations = new OperationMetrics(client);
    this.#autoscaling = new AutoscalingMetrics(client);
    this.#backups = new BackupMetrics(context);
    this.#certificates = new CertificateMetrics(context);
    this.#queues = new QueueMetrics(client);
    this.#log = log;
  }

  /** Returns all metrics in the Prometheus text format. */
  async metrics(): Promise<string> {
    const texts = [
      await this.#collect('backups', this.#backups, () => this.#backups.update()),
      ...(await Promise.all([
        this.#collect('autoscaling', this.#autoscaling, () => this.#autoscaling.update()),
        this.#collect('certificates', this.#certificates, () => this.#certificates.update()),
        this.#collect('operations', this.#operations, () => this.#operations.update()),
        this.#collect('queues', this.#queues, () => this.#queues.update(this.#backups.zones)),
      ])),
    ];
    return [await this.#registry.metrics(), ...texts].join('\n');
  }

  /** Returns the content type and body for a URL path, or `undefined` for an unknown path. */
  async respond(path: string): Promise<readonly [type: string, text: string] | undefined> {
    if (path === '/metrics') return [Registry.PROMETHEUS_CONTENT_TYPE, await this.metrics()];
    const [, zone] = /^\/targets\/([\w.-]+)$/.exec(path) ?? [];
    if (zone === undefined) return undefined;
    return ['application/json', JSON.stringify(await readScrapeTargets(this.#session, zone))];
  }

  /** Updates a collector and returns its metrics. If the update fails, returns nothing rather than stale values. */
  async #collect(collector: string, { registry }: Collector, update: () => Promise<void>): Promise<string> {
    try {
      await update();
      this.#success.set({ collector }, 1);
      return await registry.metrics();
    } catch (error) {
      this.#success.set({ collector }, 0);
      this.#log(`cannot read ${collector}: ${(error as Error).message}`);
      return '';
    }
  }
}

/**
 * Serves `GET /metrics` and `/targets/<zone>` until the server is closed.
 *
 * @param address host and port, e.g. `127.0.0.1:9465`
 * @throws {ClientError} if the server cannot listen on the address
 */
export async function serveMetrics(exporter: MetricsExporter, address: string): Promise<Server> {
  const { host, port } = parseHostPort(address) ?? {};
  const server = createServer((request, response) => {
    exporter.respond(request.url ?? '').then(
      (result) => {
        if (result === undefined) response.writeHead(404).end('expected /metrics or /targets/<zone>\n');
        else response.writeHead(200, { 'content-type': result[0] }).end(result[1]);
      },
      (error: unknown) => response.writeHead(500).end(`${String(error)}\n`),
    );
  });
  try {
    if (port === undefined) throw new Error('it is not host:port');
    await once(server.listen(port, host), 'listening');
    return server;
  } catch (error) {
    throw new ClientError('usage', `Cannot serve metrics at "${address}"`, {
      cause: error,
      expectation: 'a local address with a free port, e.g. 127.0.0.1:9465',
    });
  }
}

/** Reports whether each task queue has a Temporal worker. */
export class QueueMetrics {
  readonly registry = new Registry();
  readonly #polled = new Gauge({
    name: 'zonewright_task_queue_polled',
    help: '1 if a Temporal worker has polled the task queue within the last minute, else 0',
    labelNames: ['queue', 'version'],
    registers: [this.registry],
  });
  readonly #client: Client;

  constructor(client: Client) {
    this.#client = client;
  }

  /** Checks the shared task queues and those of the given active zones for pollers. */
  async update(zones: readonly string[]): Promise<void> {
    const queues = await checkTaskQueues(this.#client, zones);
    this.#polled.reset();
    for (const { queue, version = '', polled } of queues)
      this.#polled.set({ queue, version }, polled ? 1 : 0);
  }
}
