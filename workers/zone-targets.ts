/** Tells the zone's own Prometheus whom to ask of services: https://prometheus.io/docs/prometheus/latest/http_sd/ */
import { createServer, type Server } from 'node:http';
import type { ServicesAccess } from '../activities/service/access.ts';
import { targetsIn } from '../activities/service/metrics-targets.ts';
import { reasonOf } from '../domain/failures/failure.ts';

const PATIENCE_MS = 10_000;

/** @param address `127.0.0.1:9467`. Where nobody can say who there is, Prometheus keeps the answer that it had. */
export function serveTargets(access: ServicesAccess, zone: string, address: string): Server {
  const [host, port] = address.split(':');
  return createServer((_, response) => {
    targetsIn(access, zone, AbortSignal.timeout(PATIENCE_MS)).then(
      (groups) => response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(groups)),
      (error: unknown) => response.writeHead(503).end(reasonOf(error)),
    );
  }).listen(Number(port), host);
}
