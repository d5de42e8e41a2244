/** The steps of a roll that concern one node. Each records its result in the cluster, so any process can take the next. */
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import type { V1Node, V1Pod } from '@kubernetes/client-node';
import { Context } from '@temporalio/activity';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { deletesMachines, findEvidence } from '../../domain/node-roll/evidence.ts';
import { isLostByEviction, toleratesCordon } from '../../domain/node-roll/findings.ts';
import { hasReached, shortName, withoutNode, type ActiveNode } from '../../domain/node-roll/record.ts';
import { truncate } from '../../domain/text/truncate.ts';
import { needsEviction } from '../../domain/zone/kubernetes/pods.ts';
import { DO_NOT_DISRUPT } from '../autoscaling/removal-checks.ts';
import { connectKubernetes } from '../cloud/kubernetes/client.ts';
import { readNode } from '../cloud/kubernetes/nodes.ts';
import { dataHeldByNode, SAFE_TO_EVICT, volumesByClaim } from '../cloud/kubernetes/persistent-volumes.ts';
import { listDisruptionBudgets, listPodsOnNode, summarizePod } from '../cloud/kubernetes/pods.ts';
import { findDeploymentsToRestart } from '../cloud/kubernetes/sole-pods.ts';
import { workloadNameOfPod } from '../cloud/kubernetes/workloads.ts';
import { asActivity } from '../runtime/failures.ts';
import { lastHeartbeatDetails, sendHeartbeat } from '../runtime/heartbeat.ts';
import { isStillRunning } from './commands.ts';
import { noteDaemons, requireDaemons } from './daemons.ts';
import { cordon, factsOf, handOverCordon, isCordonedByRoll, listNodeFacts, uncordon } from './nodes.ts';
import { probeNetwork } from './probe.ts';
import { requireQuorumWithout } from './roll-queries.ts';
import { activitySignal, pollQuickly, type RollSession } from './session.ts';
import { listVolumes } from './survey.ts';

interface NodeInput {
  readonly node: string;
}

interface ActionInput extends NodeInput {
  /** Set if the user has chosen to go on although the drain has not ended. */
  readonly despitePods: boolean;
}

export interface CordonedNode {
  readonly uid: string;
  readonly ready: boolean;
  readonly restarts?: readonly string[];
  /** When its newest pod was created, by the API server's clock. */
  readonly newestPodMs: number;
  /** The node's workloads that the first plan has announced as down. */
  readonly mayStop: readonly string[];
  /** What would be lost for good, unless the user has passed `--force`. */
  readonly losses: readonly string[];
}

/** `unknown`: an earlier process started the action. `gone`, `undrained` and `occupied`: the node changed, and the action did not run. */
export type ActionOutcome =
  | { readonly state: 'succeeded' | 'gone' | 'undrained' }
  | { readonly state: 'occupied'; readonly pods: string }
  | { readonly state: 'unknown'; readonly hasEvidence: boolean }
  | { readonly state: 'failed'; readonly failure: string };

/** How long one attempt waits for a command. */
const COMMAND_ATTEMPT_MS = 20_000;

export const rolledNodeMutations = (session: RollSession) => {
  const { access, store, settings, runs } = session;
  return {
    /** Runs `--before`, and returns its failure. */
    'roll.before': asActivity(
      'prepare the node',
      async ({ node: name }: NodeInput): Promise<string | undefined> => {
        const node = await readOwnNode(session, (await store.readNode(name)).node);
        if (settings.before === undefined || node === undefined) return undefined;
        const key = `before ${name} ${Context.current().info.activityId}`;
        await session.lease.assertHeld();
        if (!runs.has(key)) runs.set(key, session.commands.run(settings.before, node));
        return waitForCommand(runs.get(key)!, settings.before);
      },
    ),

    /** Returns `undefined` if the node has left the cluster. */
    'roll.cordon': asActivity('cordon the node', ({ node }: NodeInput) => cordonAndDescribe(session, node)),

    'roll.act': asActivity('run the action', (input: ActionInput) => runActionOnce(session, input)),

    /** Forgets a node's action, after a user has asked for another run. Returns false if there is no node to run it for. */
    'roll.again': asActivity('prepare another run of the action', async ({ node }: NodeInput) => {
      const own = (await store.readNode(node)).node;
      if (hasReached(own.stage, 'started') && (await readOwnNode(session, own)) === undefined) return false;
      // The answer has been used.
      await store.update((now) => ({ ...now, question: undefined }));
      await store.updateNode(node, () => ({ stage: 'chosen', failure: undefined, returned: undefined }));
      runs.delete(`run ${node}`);
      return true;
    }),

    /** Waits for the evidence. The node that has come back is cordoned until it has passed its probe. */
    'roll.returned': asActivity('check the node', ({ node }: NodeInput) =>
      pollQuickly(() => noteReturn(session, node)),
    ),

    /** For a node that is not active yet, it shows only that the probe works in this cluster. */
    'roll.probe': asActivity('probe the node', ({ node }: NodeInput) => probe(session, node)),

    'roll.uncordon': asActivity('uncordon the node', async ({ node: name }: NodeInput) => {
      const { returned } = (await store.readNode(name)).node;
      if (returned) await uncordon(access, returned.name, activitySignal());
      await store.updateNode(name, () => ({ stage: 'uncordoned' }));
    }),

    'roll.leaveOut': asActivity(
      'leave the node out',
      ({ node, as }: NodeInput & { readonly as: 'gone' | 'skipped' }) => leaveOut(session, node, as),
    ),
  };
};

/** A skipped node stays cordoned if its action has started, or if it is not ready. */
async function leaveOut(session: RollSession, name: string, reason: 'gone' | 'skipped'): Promise<void> {
  const { access, store } = session;
  const signal = activitySignal();
  const own = (await store.read()).active.find((one) => one.name === name);
  const untouched = own && own.bootId === undefined && (await readOwnNode(session, own));
  if (untouched && factsOf(untouched).notReady === undefined) await uncordon(access, name, signal);
  const node = own && (await readNode(access, own.returned?.name ?? name, signal));
  const kept = node && isCordonedByRoll(node) ? [factsOf(node).name] : [];
  // A node that has disappeared after its action is not rolled.
  const as = own?.bootId === undefined ? reason : 'skipped';
  const record = await store.update((now) => ({
    ...withoutNode(now, name),
    question: undefined,
    leftCordoned: [...new Set([...(now.leftCordoned ?? []), ...kept])],
    ...(![...now.gone, ...now.skipped].includes(name) && { [as]: [...now[as], name] }),
  }));
  // Last, because a roll that still had the node would take its cordon for the user's.
  for (const one of new Set([...(record.leftCordoned ?? []), ...(node ? [factsOf(node).name] : [])]))
    await handOverCordon(access, one, signal);
}

/** Returns `undefined` if the Node is gone, or if another machine has its name. */
async function readOwnNode(
  { access }: RollSession,
  { name, machine }: ActiveNode,
): Promise<V1Node | undefined> {
  const node = await readNode(access, name, activitySignal());
  return node && factsOf(node).machine === machine ? node : undefined;
}

async function cordonAndDescribe(session: RollSession, name: string): Promise<CordonedNode | undefined> {
  const { access, store, settings } = session;
  const signal = activitySignal();
  const node = await readOwnNode(session, (await store.readNode(name)).node);
  if (node === undefined) return undefined;
  await cordon(access, name, signal);
  const { mayStop = [] } = await store.updateNode(name, ({ stage }) =>
    hasReached(stage, 'started') ? {} : { stage: 'cordoned' },
  );
  const cluster = connectKubernetes(access, signal);
  const [pods, budgets, volumes] = await Promise.all([
    listPodsOnNode(cluster, name),
    listDisruptionBudgets(cluster),
    listVolumes(access, signal),
  ]);
  const restarts = await findDeploymentsToRestart(cluster, pods, volumesByClaim(volumes), budgets);
  const losses = [
    ...pods
      .map(summarizePod)
      .filter((pod) => needsEviction(pod) && isLostByEviction(pod))
      .map(({ pod }) => `pod ${pod}, which has no controller`),
    ...pods
      .filter(isProtectedJob)
      .map((pod) => `pod ${summarizePod(pod).pod}, whose work is annotated as not to be disturbed`),
    ...(deletesMachines(settings.expect) ? dataHeldByNode(name, pods, volumes).map(({ what }) => what) : []),
  ];
  const { uid, notReady } = factsOf(node);
  return {
    uid,
    ready: notReady === undefined,
    newestPodMs: Math.max(0, ...pods.map(({ metadata }) => Number(metadata?.creationTimestamp))),
    ...(restarts.length > 0 && { restarts }),
    mayStop: [...new Set(pods.flatMap((pod) => workloadNameOfPod(pod) ?? []))].filter((one) =>
      mayStop.includes(shortName(one)),
    ),
    losses: settings.force ? [] : losses.slice(0, 20),
  };
}

/** The annotations are those of Karpenter and of Kubernetes' Cluster Autoscaler. */
function isProtectedJob(pod: V1Pod): boolean {
  const annotations = pod.metadata?.annotations ?? {};
  const view = summarizePod(pod);
  const isAnnotated = annotations[DO_NOT_DISRUPT] === 'true' || annotations[SAFE_TO_EVICT] === 'false';
  return (
    isAnnotated &&
    needsEviction(view) &&
    view.controller !== undefined &&
    workloadNameOfPod(pod) === undefined
  );
}

async function waitForCommand(
  run: Promise<string | undefined>,
  program: string,
): Promise<string | undefined> {
  const done = new AbortController();
  const signal = AbortSignal.any([done.signal, activitySignal()]);
  const late = sleep(COMMAND_ATTEMPT_MS, undefined, { signal }).then(() =>
    Promise.reject(new NotYet(`${program.split('/').at(-1)} is still running`, 0)),
  );
  return Promise.race([run, late]).finally(() => done.abort());
}

async function runActionOnce(
  session: RollSession,
  { node: name, despitePods }: ActionInput,
): Promise<ActionOutcome> {
  const { store, settings, runs } = session;
  const { node } = await store.readNode(name);
  if (!runs.has(`run ${name}`)) {
    if (node.stage === 'failed') return { state: 'failed', failure: node.failure ?? '' };
    if (hasReached(node.stage, 'ended')) return { state: 'succeeded' };
    // The answer to this process's own write may have been lost.
    if (node.stage === 'started' && node.startedBy !== session.lease.holder) {
      if (node.process && isStillRunning(node.process))
        throw new NotYet(
          `an earlier command started it, and its process ${node.process.pid} is still running`,
          1_000,
        );
      return { state: 'unknown', hasEvidence: settings.expect !== 'nothing' };
    }
    const obstacle = await startAction(session, node, despitePods);
    if (obstacle !== undefined) return obstacle;
  }
  const failure = await waitForCommand(runs.get(`run ${name}`)!, settings.run);
  await recordOutcome(session, name, failure);
  return failure === undefined ? { state: 'succeeded' } : { state: 'failed', failure };
}

export const recordOutcome = (
  { store }: RollSession,
  name: string,
  failure: string | undefined,
): Promise<unknown> =>
  store.updateNode(name, ({ stage }) =>
    stage === 'started' ? { stage: failure ? 'failed' : 'ended', failure } : {},
  );

async function startAction(
  session: RollSession,
  own: ActiveNode,
  despitePods: boolean,
): Promise<ActionOutcome | undefined> {
  const { access, store, lease, settings, runs } = session;
  const { name } = own;
  const signal = activitySignal();
  if (own.isControlPlane) await requireQuorumWithout(access, name, 'it has not started, because ');
  const node = await readOwnNode(session, own);
  if (node === undefined) return { state: 'gone' };
  const isDrained = ({ stage }: ActiveNode): boolean =>
    hasReached(stage, despitePods ? 'cordoned' : 'drained');
  if (!node.spec?.unschedulable || !isDrained(own)) return { state: 'undrained' };
  const pods = despitePods ? '' : await listArrivedPods(session, name);
  if (pods !== '') return { state: 'occupied', pods };
  const daemons = await noteDaemons(connectKubernetes(access, signal), name);
  const present = settings.expect === 'replace' ? await listNodeFacts(access, signal) : [];
  await store.updateNode(name, (now, { machines }) => {
    if (!isDrained(now)) throw new NotYet('the roll is giving the node back', 1_000);
    return {
      ...daemons,
      stage: 'started',
      // After a first run, a DaemonSet that is not ready is no longer excused.
      unready: now.unready ?? daemons.unready,
      laterMachines:
        now.laterMachines ??
        present.map(({ machine }) => machine).filter((machine) => !machines.includes(machine)),
      bootId: factsOf(node).bootId,
      startedBy: lease.holder,
      process: undefined,
    };
  });
  await lease.assertHeld();
  const noteProcess = (pid: number): void =>
    void store.updateNode(name, () => ({ process: { host: hostname(), pid } })).catch(() => undefined);
  // An attempt that has timed out can still be running beside this one.
  if (!runs.has(`run ${name}`))
    runs.set(`run ${name}`, session.commands.run(settings.run, node, noteProcess));
  return undefined;
}

/** A drain ignores the pods that are created after its cordon. They are a danger if the node was uncordoned for a while. */
async function listArrivedPods({ access }: RollSession, node: string): Promise<string> {
  const pods = await listPodsOnNode(connectKubernetes(access, activitySignal()), node);
  const arrived = pods
    .filter(({ spec }) => !toleratesCordon({ tolerations: spec?.tolerations ?? [] }))
    .map(summarizePod)
    .filter(needsEviction);
  return truncate(arrived.map(({ pod }) => `pod ${pod}`).join(', '), 500);
}

async function noteReturn({ access, store, settings }: RollSession, name: string): Promise<void> {
  const signal = activitySignal();
  const { node: own } = await store.readNode(name);
  if (!hasReached(own.stage, 'started'))
    throw new ZonewrightError('Conflict', `Cannot wait for "${name}": its action has not run`);
  let { returned } = own;
  if (!hasReached(own.stage, 'returned')) {
    const node = await readNode(access, name, signal);
    const selected =
      !node && settings.expect === 'replace' ? await listNodeFacts(access, signal, settings.selector) : [];
    // Decided within the write, so that two nodes of a batch do not claim the same replacement.
    const { active } = await store.updateNode(name, (now, record) => {
      const found = findEvidence(record, now, node && factsOf(node), selected);
      if (found === 'removed') return { stage: 'returned' };
      if ('lacking' in found) throw new NotYet(found.lacking, 500);
      return { stage: 'returned', returned: { name: found.name } };
    });
    returned = active.find((one) => one.name === name)?.returned;
  }
  if (returned) await cordon(access, returned.name, signal);
}

async function probe({ access, store, settings }: RollSession, name: string): Promise<void> {
  const signal = activitySignal();
  const record = await store.read();
  const own = record.active.find((one) => one.name === name);
  const target = own ? own.returned?.name : name;
  if (target === undefined) return;
  if ((await readNode(access, target, signal)) === undefined) {
    if (own) throw new NotYet(`the Node ${target} has been deleted`, 2_000);
    return;
  }
  if (lastHeartbeatDetails() !== NETWORK_WORKS)
    await probeNetwork(access, record, target, Context.current().info.attempt - 1, signal);
  sendHeartbeat(NETWORK_WORKS);
  if (own)
    await pollQuickly(() =>
      requireDaemons(connectKubernetes(access, signal), target, own, settings.expect === 'reboot'),
    );
}

const NETWORK_WORKS = 'the network works';
