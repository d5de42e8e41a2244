/** The upgrade rule: a release takes over only when no operation of another release is open, and no machine is too old for it. */
import { setTimeout as sleep } from 'node:timers/promises';
import { WorkflowNotFoundError, type Client, type WorkflowExecutionDescription } from '@temporalio/client';
import pMap, { pMapSkip } from 'p-map';
import { withServerAws, type AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { releaseOfWorkerVersion, releaseToReplace } from '../../connections/deployments.ts';
import { listRecentPollers, pinnedVersionOf } from '../../connections/pollers.ts';
import { isBackupOnlyContext } from '../../domain/context.ts';
import type { Explanation } from '../../domain/explain.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { isStartedByZoneWatch } from '../../domain/operations/definition.ts';
import { BOUNDED_CONCURRENCY } from '../../domain/pagination.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import {
  isOlderRelease,
  isSameRelease,
  PREVIOUS_RELEASE,
  UPGRADE_REFUSAL,
  ZONEWRIGHT_VERSION,
} from '../../domain/release.ts';
import { tooOldText } from '../../domain/zone/state/supported-machines.ts';
import { findZoneReleases } from '../zones/releases.ts';
import { listZoneManifests } from '../zones/zone-manifests.ts';

export interface ReleaseChange {
  readonly from: string;
  readonly to: string;
  /** Without it, the operations are not checked. */
  readonly client?: Client | undefined;
  /** Where to check the machines. Without it, they are not checked. */
  readonly context?: ZonewrightContext;
}

/** Lists what keeps a release from taking over, and what to do about it. Undefined if nothing does. */
export async function upgradeRefusal({
  from,
  to,
  client,
  context,
}: ReleaseChange): Promise<string | undefined> {
  // Only a release itself knows which releases and machines it supports.
  const isToThis = isSameRelease(to, ZONEWRIGHT_VERSION);
  const lines = [
    ...(isToThis && isOlderRelease(from, PREVIOUS_RELEASE)
      ? [`Upgrade one release at a time: first to ${PREVIOUS_RELEASE}.`]
      : []),
    ...(client ? operationLines(await listBlockingRuns(client, to)) : []),
    ...(isToThis && context && !isBackupOnlyContext(context)
      ? await withServerAws(context, (aws) => machineLines(aws, context.store.bucket))
      : []),
  ];
  return lines.length === 0 ? undefined : [`${UPGRADE_REFUSAL} ${from} to ${to} yet.`, ...lines].join('\n');
}

/** The release that an open run must end on. Undefined for the lock managers, the watches, and a run that has not begun. */
export function releaseOfRun({ status, raw }: WorkflowExecutionDescription): string | undefined {
  const version = status.name === 'RUNNING' ? pinnedVersionOf(raw) : undefined;
  return version && releaseOfWorkerVersion(version);
}

export const scheduleOfRun = ({ searchAttributes }: WorkflowExecutionDescription): string | undefined =>
  searchAttributes['TemporalScheduledById']?.[0]?.toString();

/** True if a run holds no lock, leaves nothing to undo, and is started again without a user. Terminating it loses nothing. */
export function isDisposable(run: WorkflowExecutionDescription): boolean {
  if (run.type === 'CheckDrift') return true;
  if (run.type === 'EtcdBackupRestore') return scheduleOfRun(run) !== undefined;
  const { actor = '', question } = (run.memo?.['explain'] ?? {}) as Partial<Explanation>;
  return isStartedByZoneWatch(actor) && question?.choices.includes('approve') === true;
}

/** Describes each run, because Temporal's list can lag behind. The list leaves out the queries of clients, which time out. */
async function listBlockingRuns(client: Client, to: string): Promise<WorkflowExecutionDescription[]> {
  const query = `TaskQueue = '${TASK_QUEUES.workflows}' AND ExecutionStatus = 'Running'`;
  const ifBlocking = async ({ workflowId }: { readonly workflowId: string }) => {
    try {
      const run = await client.workflow.getHandle(workflowId).describe();
      return isSameRelease(releaseOfRun(run) ?? to, to) || isDisposable(run) ? pMapSkip : run;
    } catch (error) {
      if (error instanceof WorkflowNotFoundError) return pMapSkip;
      throw error;
    }
  };
  return pMap(client.workflow.list({ query }), ifBlocking, BOUNDED_CONCURRENCY);
}

const MAX_LISTED = 20;

function operationLines(runs: readonly WorkflowExecutionDescription[]): string[] {
  if (runs.length === 0) return [];
  const releases = [...new Set(runs.map(releaseOfRun))].join(' and ');
  const listed = runs.map(({ workflowId, type }) => `  - ${workflowId} (${type})`).toSorted();
  return [
    `These operations must end on ${releases}, which began them:`,
    ...listed.slice(0, MAX_LISTED),
    ...(runs.length > MAX_LISTED ? [`  - and ${runs.length - MAX_LISTED} more`] : []),
    `Answer them, let them finish, or run "zonewright op abort ID". If ${releases} has been stopped, first install and start it again.`,
    'Or run "zonewright op abort ID --terminate", which needs no Temporal worker, but undoes nothing.',
  ];
}

async function machineLines(aws: AwsClients, bucket: string): Promise<string[]> {
  // One damaged zone manifest must not keep the control plane from the other zones.
  const manifests = await listZoneManifests(aws, bucket, () => undefined);
  const texts = await pMap(
    manifests.filter(({ state }) => state === 'active'),
    async (manifest) => tooOldText(await findZoneReleases(aws, manifest)),
    BOUNDED_CONCURRENCY,
  );
  return texts.flatMap((text) => (text === undefined ? [] : `${text}.`));
}

const CHECK_MS = 10_000;
/** An unchanged reason is reported again after this many checks, so that it stays near the end of the log. */
const CHECKS_PER_REPORT = 30;

export interface StartingServer {
  readonly context: ZonewrightContext;
  readonly client: Client;
  /** See `releaseToReplace`. */
  readonly takesOver: boolean;
  /** False for a process without the `aws` worker. It might have no AWS credentials, so it waits for that worker instead. */
  readonly checksMachines: boolean;
  readonly report: (reason: string) => void;
  readonly signal?: AbortSignal;
  readonly checkMs?: number;
}

/** Returns once this release may serve: at once, unless it would replace another release. */
export async function waitForUpgradeRule(server: StartingServer): Promise<void> {
  const { report, signal, checkMs = CHECK_MS } = server;
  let reported = '';
  for (let checks = 0; ; checks++) {
    const reason = await whyServerMustWait(server).catch(
      (error: unknown) =>
        `Cannot check whether zonewright ${ZONEWRIGHT_VERSION} may take over: ${reasonOf(error)}\nCorrect that, or start the previous release again.`,
    );
    signal?.throwIfAborted();
    if (reason === undefined) return;
    if (reason !== reported || checks % CHECKS_PER_REPORT === 0) report(reason);
    reported = reason;
    await sleep(checkMs, undefined, { signal });
  }
}

async function whyServerMustWait({
  context,
  client,
  takesOver,
  checksMachines,
}: StartingServer): Promise<string | undefined> {
  const from = await releaseToReplace(client, takesOver);
  if (from === undefined) return undefined;
  const change = { from, to: ZONEWRIGHT_VERSION, client };
  if (checksMachines) return upgradeRefusal({ ...change, context });
  return (await upgradeRefusal(change)) ?? whyAwsWorkerIsAwaited(client);
}

async function whyAwsWorkerIsAwaited(client: Client): Promise<string | undefined> {
  const pollers = await listRecentPollers(client, TASK_QUEUES.aws, 'activities');
  const releases = pollers.map(({ deploymentOptions }) =>
    releaseOfWorkerVersion(deploymentOptions?.buildId ?? ''),
  );
  if (releases.some((release) => isSameRelease(release, ZONEWRIGHT_VERSION))) return undefined;
  return `Waiting for an "aws" worker of zonewright ${ZONEWRIGHT_VERSION}, which first checks that no machine is too old. If one is running, see its log.`;
}
