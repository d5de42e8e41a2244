/** The border agent's Prometheus metrics: whether the router is up to date, and whether renewals are overdue. */
import { createServer } from 'node:http';
import { Gauge, Registry } from 'prom-client';
import { readPublicCertificates } from '../../domain/discovery/https.ts';
import type { EtcdEntry } from '../../domain/discovery/values.ts';
import { RENEWAL_OVERDUE_METRIC, certificateRenewalOverdueTime } from '../../domain/machines/monitoring.ts';
import { splitHostPort } from '../../domain/network/host-port.ts';

export class RouterMetrics {
  readonly #registry = new Registry();
  readonly #current = new Gauge({
    name: 'zonewright_router_current_timestamp_seconds',
    help: "Unix time at which the HAProxy router's configuration last matched all service registrations",
    registers: [this.#registry],
  });
  readonly #late = new Gauge({
    name: RENEWAL_OVERDUE_METRIC,
    help: 'Unix time at which the TLS certificate renewal for a public host name becomes overdue',
    labelNames: ['certificate'],
    registers: [this.#registry],
  });

  constructor() {
    // Start at the current time, because any lag before this process started is unknown.
    this.#current.setToCurrentTime();
  }

  /** Updates the gauges. @param https the certificate entries in the discovery etcd */
  update(https: readonly EtcdEntry[], isCurrent: boolean): void {
    if (isCurrent) this.#current.setToCurrentTime();
    this.#late.reset();
    for (const [certificate, { renewAt, notAfter }] of Object.entries(readPublicCertificates(https)))
      if (notAfter !== undefined && renewAt !== undefined)
        this.#late.set(
          { certificate },
          certificateRenewalOverdueTime(Date.parse(renewAt), Date.parse(notAfter)) / 1_000,
        );
  }

  /** Serves the metrics over HTTP until aborted. @param address host and port, e.g. `127.0.0.1:9466` */
  serve(address: string, signal: AbortSignal): void {
    const { host, port } = splitHostPort(address);
    const server = createServer((_, response) => {
      void this.#registry.metrics().then((text) => response.end(text));
    });
    server.listen(port, host);
    signal.addEventListener('abort', () => server.close(), { once: true });
  }
}
