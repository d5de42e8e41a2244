/** The health endpoint of `zonewright serve`. */
import { createServer, type Server } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '@temporalio/client';
import { areCredentialsBad, withServerAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { getCallerIdentity } from '../../planning/account/account.ts';
import type { ProcessStatus } from './supervised-process.ts';
import { isBackupOnlyContext } from '../../domain/context.ts';
import { listObjects } from '../../connections/zone-store.ts';
import { ATTACHED_CLUSTERS_PREFIX } from '../../domain/attached-cluster.ts';

const TIMEOUT_MS = 3_000;

export interface HealthReport {
  /** True if Temporal answers, every process is ready and the AWS credentials are not rejected. */
  readonly healthy: boolean;
  readonly temporal: 'reachable' | 'unreachable';
  /** `unknown` if AWS does not answer. */
  readonly credentials: 'valid' | 'rejected' | 'unknown';
  readonly processes: readonly ProcessStatus[];
}

/** @param client undefined until `serve` has connected to Temporal */
export async function checkHealth(
  client: Client | undefined,
  statuses: () => readonly ProcessStatus[],
  credentials: HealthReport['credentials'] = 'unknown',
): Promise<HealthReport> {
  const reachable = client !== undefined && (await answers(client));
  const processes = statuses();
  return {
    healthy: reachable && credentials !== 'rejected' && processes.every(({ state }) => state === 'ready'),
    temporal: reachable ? 'reachable' : 'unreachable',
    credentials,
    processes,
  };
}

/** Returns a check that asks STS, or a store that may have no STS, at most once in `everyMs`. */
export function createCredentialsCheck(
  context: ZonewrightContext,
  everyMs = 30_000,
): () => Promise<HealthReport['credentials']> {
  let last: { readonly at: number; readonly found: Promise<HealthReport['credentials']> } | undefined;
  const check = (): Promise<HealthReport['credentials']> =>
    withServerAws<unknown>(context, (aws) =>
      isBackupOnlyContext(context)
        ? listObjects(aws, context.store.bucket, ATTACHED_CLUSTERS_PREFIX)
        : getCallerIdentity(aws),
    ).then(
      () => 'valid',
      (error: unknown) => (areCredentialsBad(error) ? 'rejected' : 'unknown'),
    );
  return () => {
    if (last === undefined || performance.now() - last.at >= everyMs)
      last = { at: performance.now(), found: check() };
    return Promise.race([last.found, sleep(TIMEOUT_MS, 'unknown' as const, { ref: false })]);
  };
}

const answers = ({ connection, workflowService, options }: Client): Promise<boolean> =>
  connection
    .withDeadline(Date.now() + TIMEOUT_MS, () =>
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
