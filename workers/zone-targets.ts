/**
 * Serves the services' scrape targets to the zone's Prometheus: https://prometheus.io/docs/prometheus/latest/http_sd/
 */
import { createServer, type Server } from 'node:http';
import type { ServicesAccess } from '../activities/service/access.ts';
import { listScrapeTargets } from '../activities/service/metrics-targets.ts';
import { reasonOf } from '../domain/failures/failure.ts';
import { splitHostPort } from '../domain/network/host-port.ts';

const TIMEOUT_MS = 10_000;

/**
 * Serves the scrape targets over HTTP. If they cannot be listed, it responds with 503, and Prometheus keeps its old list.
 *
 * @param address e.g. `127.0.0.1:9467`
 */
export function serveScrapeTargets(access: ServicesAccess, zone: string, address: string): Server {
  const { host, port } = splitHostPort(address);
  return createServer((_, response) => {
    listScrapeTargets(access, zone, AbortSignal.timeout(TIMEOUT_MS)).then(
      (groups) => response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(groups)),
      (error: unknown) => response.writeHead(503).end(reasonOf(error)),
    );
  }).listen(port, host);
}
