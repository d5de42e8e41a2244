/** The health endpoint of `zonewright serve`. */
import { createServer, type Server } from 'node:http';
import type { Client } from '@temporalio/client';
import type { ProcessStatus } from './supervised-process.ts';

const TEMPORAL_TIMEOUT_MS = 3_000;

export interface HealthReport {
  /** True if Temporal answers and every process is ready. */
  readonly healthy: boolean;
  readonly temporal: 'reachable' | 'unreachable';
  readonly processes: readonly ProcessStatus[];
}

/** @param client undefined until `serve` has connected to Temporal */
export async function checkHealth(
  client: Client | undefined,
  statuses: () => readonly ProcessStatus[],
): Promise<HealthReport> {
  const reachable = client !== undefined && (await answers(client));
  const processes = statuses();
  return {
    healthy: reachable && processes.every(({ state }) => state === 'ready'),
    temporal: reachable ? 'reachable' : 'unreachable',
    processes,
  };
}

const answers = ({ connection, workflowService, options }: Client): Promise<boolean> =>
  connection
    .withDeadline(Date.now() + TEMPORAL_TIMEOUT_MS, () =>
      workflowService.describeNamespace({ namespace: options.namespace }),
    )
    .then(
      () => true,
      () => false,
    );

/** Creates a server that answers `/healthz` with the report, and with status 200 or 503. */
export const createHealthServer = (check: () => Promise<HealthReport>): Server =>
  createServer(async (request, response) => {
    if (request.url?.split('?')[0] !== '/healthz') {
      response.writeHead(404).end('expected /healthz\n');
      return;
    }
    const report = await check();
    response.writeHead(report.healthy ? 200 : 503, { 'content-type': 'application/json' });
    response.end(`${JSON.stringify(report)}\n`);
  });
