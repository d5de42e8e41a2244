/** The Temporal workers in the process of `node roll`. */
import { ApplicationFailure } from '@temporalio/activity';
import type { Client } from '@temporalio/client';
import { NativeConnection, Worker, type WorkerOptions } from '@temporalio/worker';
import type { KubeconfigDispatcher } from '../../activities/kubeconfig/dispatcher.ts';
import { drainMutations, type DrainInput } from '../../activities/node/drain-mutations.ts';
import { restartMutations } from '../../activities/node/restart-mutations.ts';
import { rolledNodeMutations } from '../../activities/node-roll/node-mutations.ts';
import { rollMutations } from '../../activities/node-roll/roll-mutations.ts';
import { rollQueries } from '../../activities/node-roll/roll-queries.ts';
import type { RollSession } from '../../activities/node-roll/session.ts';
import { asActivity } from '../../activities/runtime/failures.ts';
import { asReadOnlyActivities, guardMutationsWithZoneLock } from '../../activities/runtime/wrappers.ts';
import type { RollTemporal, RollWorkers } from '../../connections/node-roll.ts';
import { loadPayloadCodec } from '../../connections/payloads/keys.ts';
import { temporalConnectionOptions } from '../../connections/temporal.ts';
import { nextOpening, parseWindow } from '../../domain/maintenance-window.ts';
import { nodeRollId } from '../../domain/operations/node-roll.ts';
import { TASK_QUEUES, zoneQueue } from '../../domain/queues.ts';
import { workflowBundle } from '../bundle.ts';
import { causeWatchActivities } from '../cause-watch.ts';
import { payloadEncryptionOptions } from '../payload-encryption.ts';
import { installQuietTemporalRuntime } from '../runtime.ts';
import { workflowWorkerActivities } from '../workflow-activities.ts';
import { WORKFLOW_CODE_TIMEOUT } from '../workflow-cache.ts';

export async function startRollWorkers(
  session: RollSession,
  dispatcher: KubeconfigDispatcher,
  starting: Promise<RollTemporal>,
  report: (line: string) => void,
): Promise<RollWorkers> {
  installQuietTemporalRuntime();
  const temporal = await starting;
  const context = 'context' in temporal ? temporal.context : undefined;
  const connection = await NativeConnection.connect(
    'context' in temporal ? temporalConnectionOptions(temporal.context) : { address: temporal.address },
  );
  const common = {
    connection,
    namespace: context?.temporal.namespace ?? 'default',
    shutdownGraceTime: 0,
    maxHeartbeatThrottleInterval: '1 second',
    ...(context && payloadEncryptionOptions(await loadPayloadCodec(context))),
  } as const;
  const own = {
    taskQueue: zoneQueue(nodeRollId(session.plan.cluster.uid)),
    activities: withRenewedCredentials(rollActivities(session), dispatcher),
  };
  const others = 'client' in temporal ? await workersInPlaceOfControlPlane(temporal.client, report) : [];
  const workers = await Promise.all(
    [own, ...others].map((options) => Worker.create({ ...common, ...options })),
  );
  const running = workers.map((worker) => worker.run());
  return {
    failed: Promise.all(running).then(() => new Promise<never>(() => {})),
    async stop() {
      for (const worker of workers) if (worker.getState() === 'RUNNING') worker.shutdown();
      await Promise.allSettled(running);
      await connection.close();
    },
  };
}

function rollActivities(session: RollSession) {
  const { access, store, lease } = session;
  const { 'node.drain': drain } = drainMutations({ kubernetes: access });
  const drainInTurn = asActivity('drain the node', async (input: DrainInput) => {
    await store.readNode(input.node);
    const result = await drain(input);
    if (result.state === 'empty')
      await store.updateNode(input.node, ({ stage }) => (stage === 'cordoned' ? { stage: 'drained' } : {}));
    return result;
  });
  const mutations = {
    ...rollMutations(session),
    ...rolledNodeMutations(session),
    ...restartMutations(access),
    'node.drain': drainInTurn,
  };
  return {
    ...guardMutationsWithZoneLock(mutations, () => () => lease.assertHeld()),
    ...asReadOnlyActivities(rollQueries(session)),
  };
}

type Activities = Record<string, (input: never) => Promise<unknown>>;

/** A token can be revoked, or expire early. The next attempt obtains another. */
function withRenewedCredentials(activities: Activities, dispatcher: KubeconfigDispatcher): Activities {
  const renew = (error: unknown): never => {
    const [details] = (error instanceof ApplicationFailure && error.details) || [];
    if ((details as { status?: number } | undefined)?.status !== 401) throw error;
    dispatcher.forgetCredentials();
    throw ApplicationFailure.retryable((error as Error).message, 'CloudUnavailable');
  };
  return Object.fromEntries(
    Object.entries(activities).map(([name, run]) => [name, (input: never) => run(input).catch(renew)]),
  );
}

/** A temporary Temporal has no zone store. What the operation runtime would keep there lasts only as long as the process. */
async function workersInPlaceOfControlPlane(
  client: Client,
  report: (line: string) => void,
): Promise<WorkerOptions[]> {
  const pages = new Map<string, string>();
  type Page = { readonly of: string; readonly page: number; readonly text: string };
  const inMemory = {
    'page.write': async ({ of, page, text }: Page) => void pages.set(`${of} ${page}`, text),
    'page.read': async ({ of, page }: Page) => pages.get(`${of} ${page}`),
    'record.write': async () => undefined,
    'window.opens': async ({ window, nowMs }: { readonly window: string; readonly nowMs: number }) =>
      nextOpening(parseWindow(window), nowMs),
  };
  const bundle = await workflowBundle([], () =>
    report('bundling the workflows, which only the first run of a version does'),
  );
  return [
    {
      taskQueue: TASK_QUEUES.workflows,
      workflowBundle: bundle,
      ...WORKFLOW_CODE_TIMEOUT,
      ...workflowWorkerActivities(),
    },
    { taskQueue: TASK_QUEUES.aws, activities: inMemory },
    { taskQueue: TASK_QUEUES.keeper, activities: causeWatchActivities(client) },
  ];
}
