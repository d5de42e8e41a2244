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
import { BackupMonitor, type OverdueBackup, type ZoneBackupProblem } from '../schedules/backup-monitor.ts';

const TIMEOUT_MS = 3_000;

export interface BackupHealth {
  readonly overdueBackups: readonly OverdueBackup[];
  readonly backupProblems: readonly ZoneBackupProblem[];
}

export interface HealthReport extends BackupHealth {
  /** True if Temporal answers, every process is ready, the AWS credentials are not rejected, and the backups are neither overdue nor have a problem. */
  readonly healthy: boolean;
  readonly temporal: 'reachable' | 'unreachable';
  /** `unknown` if AWS does not answer. */
  readonly credentials: 'valid' | 'rejected' | 'unknown';
  readonly processes: readonly ProcessStatus[];
  /** Why this release has not taken over from another one yet. Its worker is down meanwhile. */
  readonly upgrade?: string;
}

/** @param client undefined until `serve` has connected to Temporal */
export async function checkHealth(
  client: Client | undefined,
  statuses: () => readonly ProcessStatus[],
  credentials: HealthReport['credentials'] = 'unknown',
  { overdueBackups = [], backupProblems = [] }: Partial<BackupHealth> = {},
): Promise<HealthReport> {
  const reachable = client !== undefined && (await answers(client));
  const processes = statuses();
  return {
    healthy:
      reachable &&
      credentials !== 'rejected' &&
      processes.every(({ state }) => state === 'ready') &&
      overdueBackups.length === 0 &&
      backupProblems.length === 0,
    temporal: reachable ? 'reachable' : 'unreachable',
    credentials,
    processes,
    overdueBackups,
    backupProblems,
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

/** Returns a check that reads the zone store at most once in `everyMs`, and does not wait long for it. */
export function createBackupsCheck(
  context: ZonewrightContext,
  everyMs = 30_000,
): () => Promise<BackupHealth> {
  const monitor = new BackupMonitor(context);
  let last: { readonly at: number; readonly read: Promise<void> } | undefined;
  return async () => {
    if (last === undefined || performance.now() - last.at >= everyMs)
      last = {
        at: performance.now(),
        read: withServerAws(context, (aws) => monitor.refresh(aws)).catch(() => undefined),
      };
    await Promise.race([last.read, sleep(TIMEOUT_MS, undefined, { ref: false })]);
    return { overdueBackups: monitor.overdue(), backupProblems: monitor.problems() };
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
