import { isCancellation, TemporalFailure } from '@temporalio/workflow';
import type { DrainInput, DrainResult } from '../../activities/node/drain-mutations.ts';
import {
  blockedPodsFingerprint,
  blockedPodsText,
  type BlockedPod,
  BEFORE_TERMINATION_MS,
} from '../../domain/zone/kubernetes/drain.ts';
import { failureType } from '../runtime/failure-types.ts';
import type { Operation } from '../runtime/operation.ts';

type Known = Pick<DrainResult, 'ready' | 'blocked'>;

export interface DrainedNode
  extends
    Known,
    Pick<DrainInput, 'uid' | 'instanceId' | 'withoutSurge' | 'scaleDownSince' | 'restarted' | 'mayStop'> {
  /** Names the task queue of the Temporal worker that can reach the cluster. */
  readonly zone: string;
  /** What the user calls the node. */
  readonly machine: string;
  readonly node?: string | undefined;
  /** When its newest pod was created. The clock of a user's computer can be behind that. */
  readonly newestPodMs?: number;
}

/** What a drain needs to know from outside Kubernetes, and what the user can do about a blocked one. */
export interface DrainedMachine {
  isRunning(): Promise<boolean>;
  /** Absent if the load balancers cannot be asked. The drain then gives them a fixed time. */
  readonly waitForLoadBalancers?: (dnsNames: readonly string[], deadlineMs: number) => Promise<void>;
  /** Completes the sentence "At the deadline, …". */
  readonly atDeadline: string;
  /** @param canDelete false if deleting the pods would not help */
  ask(because: string, round: number, canDelete: boolean): Promise<'wait' | 'skip-budgets' | 'leave-pods'>;
}

type DrainRequest = Omit<DrainInput, 'known'>;

/**
 * How a node drain ended. `empty`: all pods are gone. `dead`: the machine stopped, so its pods cannot terminate.
 * `left`: pods remain, and the user chose to go on anyway.
 */
export type DrainOutcome = 'empty' | 'dead' | 'left';

/** Minimum time that just-evicted pods get to terminate after the drain deadline, before they are checked again. */
const RECHECK_MS = 10_000;

/**
 * Evicts the node's pods, and keeps reporting which pod is blocked by what. At the deadline it asks the user, unless all
 * remaining pods are still within their grace periods.
 */
export async function drainNode(
  operation: Operation,
  plan: DrainedNode,
  outside: DrainedMachine,
  deadlineMs: number,
): Promise<DrainOutcome> {
  const { machine, zone } = plan;
  const reportsLoadBalancers = outside.waitForLoadBalancers !== undefined;
  let order: DrainRequest = { ...drainRequest(operation, plan), reportsLoadBalancers };
  let until = Date.now() + deadlineMs;
  let known: Known = plan;
  for (let round = 1; ;) {
    const end = await drainUntil(operation, plan, outside, { order, until, known });
    if (end === 'empty' || end === 'dead') return end;
    const left =
      end === 'late'
        ? await operation.mutate['node.drain'](order, `checking the remaining pods on ${machine}`, zone)
        : end;
    if (left.state !== 'left') return 'empty';
    known = left;
    if (left.loadBalancers) {
      await outside.waitForLoadBalancers?.(left.loadBalancers, deadlineMs);
      order = { ...order, reportsLoadBalancers: false };
      until = Date.now() + deadlineMs;
      continue;
    }
    if (left.blocked.length === 0) {
      until = Math.max(Date.now() + RECHECK_MS, Date.parse(left.until ?? '') || 0);
      continue;
    }
    const because = `${machine} was not drained in time: ${blockedPodsText(left.blocked, 3)}`;
    // Deleting a pod that is already terminating does not help.
    const canDelete = order.skipBudgets !== true && left.blocked.some(({ by }) => by === 'eviction');
    const choice = await outside.ask(because, round, canDelete);
    if (choice === 'leave-pods') return 'left';
    if (choice === 'skip-budgets') order = { ...order, skipBudgets: true };
    until = Date.now() + deadlineMs;
    round += 1;
  }
}

const drainRequest = (
  operation: Operation,
  {
    node = '',
    instanceId,
    uid,
    withoutSurge,
    scaleDownSince,
    restarted,
    mayStop,
    newestPodMs = 0,
  }: DrainedNode,
): DrainRequest => ({
  node,
  instanceId,
  uid,
  withoutSurge,
  scaleDownSince,
  restarted,
  mayStop,
  operation: operation.id,
  skipBudgets: false,
  cordonedAt: new Date(Math.max(Date.now(), newestPodMs)).toISOString(),
});

/** Drains a node that AWS is about to terminate, without a question: within disruption budgets at first, then despite them. */
export async function drainBeforeTermination(
  operation: Operation,
  plan: DrainedNode,
  outside: DrainedMachine,
  terminatesAt: string,
): Promise<void> {
  const request = { ...drainRequest(operation, plan), terminatesAt };
  for (const skipBudgets of [false, true]) {
    const until = Date.parse(terminatesAt) - BEFORE_TERMINATION_MS[skipBudgets ? 'end' : 'skipBudgets'];
    const order = { ...request, skipBudgets };
    const end = await unlessFailing(drainUntil(operation, plan, outside, { order, until, known: plan }));
    if (end === 'empty' || end === 'dead') return;
  }
}

/**
 * Advances the drain of an interrupted spot node by one more step, which passes the node's services on to a replacement that
 * has joined since.
 */
export async function handOverServices(
  operation: Operation,
  plan: DrainedNode,
  terminatesAt: string,
): Promise<void> {
  const { machine, zone } = plan;
  await unlessFailing(
    operation.waitOrThrow['node.drain'](
      { ...drainRequest(operation, plan), terminatesAt, skipBudgets: true },
      {
        what: `the services of ${machine} to be placed`,
        then: 'the removal continues',
        giveUpMs: RECHECK_MS,
        zone,
      },
    ),
  );
}

/** Returns `undefined` if a step fails, unless the operation was aborted or has lost the zone lock. */
export async function unlessFailing<T>(step: Promise<T>): Promise<T | undefined> {
  try {
    return await step;
  } catch (error) {
    if (!(error instanceof TemporalFailure) || isCancellation(error) || failureType(error) === 'Fenced')
      throw error;
    return undefined;
  }
}

/** Returns the drain's result if it names load balancers to wait for. */
async function drainUntil(
  operation: Operation,
  plan: DrainedNode,
  outside: DrainedMachine,
  {
    order,
    until,
    ...before
  }: { readonly order: DrainRequest; readonly until: number; readonly known: Known },
): Promise<'empty' | 'dead' | 'late' | DrainResult> {
  const { machine, zone } = plan;
  const asks = order.terminatesAt === undefined;
  let { known } = before;
  for (;;) {
    const drain = { ...order, known: { ready: known.ready, blocked: blockedPodsFingerprint(known.blocked) } };
    const left = until - Date.now();
    if (left <= 0) return 'late';
    const waiting = {
      what: waitText(machine, known.blocked),
      giveUpMs: left,
      zone,
      then: asks ? outside.atDeadline : 'the remaining pods are deleted',
      summary: `draining ${machine}`,
    };
    const wait = () => operation.waitOrThrow['node.drain'](drain, waiting);
    const status = await orLate(
      asks ? operation.askOnFailure(`draining ${machine}`, wait, 'GaveUp') : wait(),
    );
    if (status === 'late') return 'late';
    // If the Node object was deleted, there are no pods left to evict.
    if (status.state !== 'left') return 'empty';
    if (status.loadBalancers) return status;
    known = status;
    if (!status.ready && !(await outside.isRunning())) return 'dead';
  }
}

const waitText = (machine: string, blocked: readonly BlockedPod[]): string =>
  blocked.length === 0
    ? `the pods of ${machine} to leave`
    : `the pods of ${machine} to leave: ${blockedPodsText(blocked)}`;

/** Returns the drain's result, or `late` if it timed out. Rethrows other failures: the user was already asked about them. */
async function orLate(draining: Promise<DrainResult>): Promise<DrainResult | 'late'> {
  try {
    return await draining;
  } catch (error) {
    if (failureType(error) === 'GaveUp') return 'late';
    throw error;
  }
}
