/** The side of `node roll` that talks to the cluster. It runs in the process of the command. */
import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import { connectKubernetes, type KubernetesAccess } from '../../activities/cloud/kubernetes/client.ts';
import {
  fromKubernetesError,
  httpStatusOfKubernetesError,
} from '../../activities/cloud/kubernetes/errors.ts';
import { withMutationGuard } from '../../activities/cloud/mutation-guard.ts';
import { connectWithKubeconfig, type ApiServerConnection } from '../../activities/kubeconfig/connect.ts';
import { UserCommands } from '../../activities/node-roll/commands.ts';
import { RollLease } from '../../activities/node-roll/lease.ts';
import { recordOutcome } from '../../activities/node-roll/node-mutations.ts';
import { missingPermissions } from '../../activities/node-roll/permissions.ts';
import { RecordStore } from '../../activities/node-roll/record-store.ts';
import type { RollSession } from '../../activities/node-roll/session.ts';
import { surveyCluster } from '../../activities/node-roll/survey.ts';
import { ClientError } from '../../connections/errors.ts';
import type { HeldRoll, OpenRolledCluster } from '../../connections/node-roll.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { isEqualJson } from '../../domain/hash.ts';
import {
  planNodeRoll,
  progressOf,
  type ClusterIdentity,
  type RollPlan,
  type RollSettings,
} from '../../domain/node-roll/plan.ts';
import { hasProgress, shortName, type RollRecord } from '../../domain/node-roll/record.ts';
import { retry } from '../../connections/retry.ts';
import { abortRoll } from './abort.ts';

/** The drain selects Services by their type, which older API servers cannot do. */
const MIN_MINOR_VERSION = 31;

const { signal } = new AbortController();

export const openRolledCluster: OpenRolledCluster = async (kubeconfig, report) => {
  const connection = await connectWithKubeconfig(kubeconfig, { usesProxyVariables: true });
  const { access, context, uid, version } = connection;
  if (Number(version.split('.')[1]) < MIN_MINOR_VERSION)
    throw new ClientError(
      'refused',
      `Cannot roll the nodes of context "${context}": it runs Kubernetes ${version}`,
      {
        expectation: `1.${MIN_MINOR_VERSION} or later`,
      },
    );
  const identity = { uid, context, server: access.server };
  return {
    identity,
    plan: (settings) => explained('read the cluster', plan(access, identity, settings)),
    hold: (settings, approved, actor) =>
      explained('begin the roll', hold(connection, settings, approved, actor, report)),
    async findUnfinished() {
      const record = await explained('read the roll', new RecordStore(access, '').find());
      return record && progressOf(record);
    },
    async abort(actor) {
      const lease = new RollLease(access, holderOf(actor));
      await explained('take the Lease', lease.acquire(report));
      const store = new RecordStore(access, lease.holder);
      const aborting = withMutationGuard(
        () => lease.assertHeld(),
        () => abortRoll({ access, store }, report),
      );
      return explained('end the roll', aborting).finally(() => lease.release());
    },
    close: () => access.dispatcher.closeConnections(),
  };
};

const explained = <T>(action: string, work: Promise<T>): Promise<T> =>
  work.catch((error: unknown) => Promise.reject(fromKubernetesError(action, error) ?? error));

const holderOf = (actor: string): string =>
  `${actor} on ${hostname()}, process ${process.pid}, ${randomBytes(4).toString('hex')}`;

async function plan(
  access: KubernetesAccess,
  cluster: ClusterIdentity,
  settings: RollSettings,
): Promise<RollPlan> {
  const missing = await missingPermissions(connectKubernetes(access, signal), settings.probe.namespace);
  // A user who may only view the cluster still gets the plan.
  const record = await new RecordStore(access, '').find().catch((error: unknown) => {
    if (httpStatusOfKubernetesError(error) !== 403) throw error;
    return undefined;
  });
  const survey = await surveyCluster(access, settings.selector, signal).catch((error: unknown) => {
    const status = httpStatusOfKubernetesError(error);
    if (status === 400)
      throw new ClientError('usage', `Cannot use --selector "${settings.selector}": ${reasonOf(error)}`);
    if (status !== 403) throw error;
    throw new ClientError('refused', `Cannot read the cluster of context "${cluster.context}"`, {
      expectation: `these permissions: ${missing.join(', ')}`,
    });
  });
  return planNodeRoll(settings, { ...survey, cluster, record, missingPermissions: missing });
}

async function hold(
  connection: ApiServerConnection,
  settings: RollSettings,
  approved: RollPlan,
  actor: string,
  report: (line: string) => void,
): Promise<HeldRoll> {
  const { access } = connection;
  const lease = new RollLease(access, holderOf(actor));
  // Loaded while the Lease is awaited. A plan alone does not need these modules, which take seconds.
  const loading = import('./workers.ts');
  await lease.acquire(report);
  const store = new RecordStore(access, lease.holder);
  try {
    await store.claim((found) => ({ ...recordFor(approved, found, actor), probe: settings.probe }));
  } catch (error) {
    await lease.release();
    throw error;
  }
  const commands = new UserCommands(connection, report);
  const session: RollSession = { access, settings, plan: approved, lease, store, commands, runs: new Map() };
  return {
    lost: lease.lost,
    startWorkers: async (temporal) =>
      (await loading).startRollWorkers(session, access.dispatcher, temporal, report),
    waitForCommands: () => waitForCommands(session, report),
    async close(isDone) {
      commands.close();
      await (isDone ? deleteFinishedRecord(store) : deleteUnusedRecord(store)).finally(() => lease.release());
    },
  };
}

function recordFor(
  approved: RollPlan,
  found: RollRecord | undefined,
  actor: string,
): Omit<RollRecord, 'holder'> {
  if (!isEqualJson(found ? progressOf(found) : null, approved.continues ?? null))
    throw new ZonewrightError(
      'Conflict',
      'Cannot roll the nodes: another roll has run since the plan was made; run the command again',
    );
  const lists = { active: [], gone: [], skipped: [], unchecked: [], machines: [] };
  const start = { startedAt: new Date().toISOString(), startedBy: actor };
  return (
    found ?? {
      format: 1,
      intent: approved.intent,
      ...start,
      pending: [...approved.nodes],
      rolled: 0,
      mayStop: approved.findings.down.map(shortName),
      ...lists,
    }
  );
}

/** After any exit code but 0, the same command must not begin with the first node again. */
async function deleteUnusedRecord(store: RecordStore): Promise<void> {
  const record = await store.read().catch(() => undefined);
  if (record && !hasProgress(record)) await store.delete().catch(() => undefined);
}

/** If the record stayed, the next roll would find nothing left to do. */
async function deleteFinishedRecord(store: RecordStore): Promise<void> {
  try {
    await retry(async () => (await store.find()) && store.delete(), { attempts: 21, pauseMs: 3_000 });
  } catch (cause) {
    throw new ClientError(
      'failed',
      'All nodes are rolled, but the ConfigMap with the progress cannot be deleted',
      {
        cause,
        expectation: 'the same command again, which only ends the roll',
      },
    );
  }
}

async function waitForCommands(session: RollSession, report: (line: string) => void): Promise<void> {
  const notice = setTimeout(
    () => report('waiting for your commands to end; Ctrl-C leaves them running'),
    500,
  );
  await Promise.all(session.runs.values());
  clearTimeout(notice);
  const { active = [] } = (await session.store.find().catch(() => undefined)) ?? {};
  for (const { name } of active.filter(({ stage }) => stage === 'started')) {
    const run = session.runs.get(`run ${name}`);
    // Otherwise the outcome stays unknown, which the next process handles.
    if (run) await recordOutcome(session, name, await run).catch(() => undefined);
  }
}
