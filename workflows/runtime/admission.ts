/**
 * An operation's side of the zone lock: requesting it from the lock manager, waiting in the queue, and releasing it.
 */
import {
  ApplicationFailure,
  CancellationScope,
  CancelledFailure,
  condition,
  isCancellation,
  log,
  setHandler,
  TemporalFailure,
  workflowInfo,
} from '@temporalio/workflow';
import type { Fence } from '../../domain/lock/fence.ts';
import type { LockRequest } from '../../domain/lock/leases.ts';
import { isScaleUp, lockScopeOf, WORKER_JOIN_SCOPE } from '../../domain/lock/scope.ts';
import type { LockReply, LockBlocker, PassingRepair } from '../../domain/lock/messages.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { lockReplySignal, withdrawSignal } from './messages.ts';
import type { Operation } from './operation.ts';
import { ownParent } from './parent.ts';
import { pollingOptions, STATE_WRITE_ACTIVITY_OPTIONS } from './retries.ts';
import { scheduleActivityWithoutLockLease } from './activities.ts';
import { PREEMPTION_REASON, urgencyOf } from '../../domain/lock/urgency.ts';
import { isStartedByZoneWatch } from '../../domain/operations/definition.ts';
import { WITHDRAWAL_REASON } from '../../domain/automatic-repair.ts';
import { hasEnded } from '../../domain/operations/states.ts';
import { truncate } from '../../domain/text/truncate.ts';
import { roleOfMachine } from '../../domain/zone/layout/machine-names.ts';

const MONTH_MS = 30 * 24 * 3_600_000;

export interface ZoneLockClient {
  /** The fencing token, once the lock is granted. */
  readonly fence: Fence | undefined;
  /** Acquires the zone lock. Returns at once if the operation needs no lock. */
  admit(): Promise<void>;
  /** Releases the lock, runs `wait`, and queues for the lock again. Meanwhile the outdated fence refuses every mutation. */
  whileReleased(wait: () => Promise<void>): Promise<void>;
  /** Takes over the lock from the operation's previous run, if that held one. */
  restore(fence: Fence | undefined): void;
  /** Tells the lock manager that this operation is about to close. The lock passes to the next operation once it has. */
  release(): Promise<void>;
}

type FinalAnswer =
  | Extract<LockReply, { readonly kind: 'granted' | 'refused' }>
  | { readonly kind: 'failed'; readonly error: unknown };

/**
 * Creates an operation's client for the zone lock. The lock is requested by an activity and granted by a signal, so
 * the operation and the lock manager never block on each other, and either can be temporarily unavailable.
 */
export function createZoneLockClient(operation: Operation, abort: () => void): ZoneLockClient {
  const { afterRestore } = operation;
  let asked = false;
  let isReleased = false;
  let isConfirmed = false;
  let end: FinalAnswer | undefined;
  let by: LockBlocker | undefined;
  let fence: Fence | undefined;
  setHandler(lockReplySignal, (answer) => {
    // Meant for an earlier operation with this workflow id, or sent by a user: the Temporal UI offers this signal too.
    if (answer?.operation !== operation.id) return;
    if (answer.kind === 'in line') by = answer.by;
    else if (answer.kind !== 'make way' && answer.kind !== 'let pass') end ??= answer;
    else if (fence === undefined || isReleased) return;
    else if (answer.kind === 'let pass') letRepairPass(operation, answer.repair);
    else handlePreemption(operation, answer, abort);
  });
  if (isStartedByZoneWatch(operation.input.actor))
    setHandler(withdrawSignal, () => {
      if (fence === undefined && !operation.input.earlier) handleWithdrawal(operation, abort);
    });
  const answered = () => end !== undefined;
  const ask = (request: LockRequest) =>
    scheduleActivityWithoutLockLease['keeper.ask'](request, {
      ...pollingOptions(MONTH_MS),
      taskQueue: TASK_QUEUES.keeper,
      summary: `requesting the lock on ${request.zone}`,
    }).catch((error: unknown) => {
      if (!isCancellation(error)) end ??= { kind: 'failed', error };
    });
  const waitInQueue = async (zone: string, first: LockBlocker): Promise<void> =>
    operation.status.whileWaiting({ what: heldBy(zone, first) }, async (change) => {
      while (!answered()) {
        const seen = by;
        await condition(() => answered() || by !== seen);
        if (by !== undefined && by !== seen) change(heldBy(zone, by));
      }
    });
  const acquire = async (request: LockRequest | undefined) => {
    if (request === undefined) return;
    await operation.waitIfPaused();
    asked = true;
    const asking = new CancellationScope();
    void asking.run(() => ask(request));
    await condition(() => answered() || by !== undefined);
    if (!answered() && by !== undefined) await waitInQueue(request.zone, by);
    asking.cancel();
    fence = fenceIn(end as FinalAnswer, request.zone);
    afterRestore.awaitsLock = false;
    const mayBeRevived = end?.kind === 'granted' && end.mayBeRevived && !isConfirmed;
    if (!mayBeRevived && !afterRestore.isNeeded) return;
    isConfirmed = true;
    await whileReleased(() => afterRestore.askBeforeStart());
  };
  const whileReleased = async (wait: () => Promise<void>): Promise<void> => {
    const request = requestOf(operation);
    if (request === undefined) return wait();
    isReleased = true;
    afterRestore.awaitsLock = true;
    await yieldLock({ ...request, wait: true });
    await wait();
    [end, by] = [undefined, undefined];
    await acquire({ ...request, askedAt: new Date().toISOString(), wait: true });
    isReleased = false;
  };
  return {
    get fence() {
      return fence;
    },
    admit: () => acquire(requestOf(operation)),
    whileReleased,
    restore(given) {
      asked = given !== undefined;
      fence = given;
      afterRestore.awaitsLock = false;
    },
    async release() {
      const { id, endsZone, input } = operation;
      if (!asked || input.zone === undefined) return;
      try {
        await scheduleActivityWithoutLockLease['keeper.release'](
          { zone: input.zone, operation: id, last: endsZone },
          {
            ...STATE_WRITE_ACTIVITY_OPTIONS,
            taskQueue: TASK_QUEUES.keeper,
            summary: `releasing the lock on ${input.zone}`,
          },
        );
      } catch (error) {
        if (!(error instanceof TemporalFailure)) throw error;
        // The lock manager will notice on its own that this operation has closed.
        log.error('Cannot release the lease', { operation: id, error });
      }
    },
  };
}

const yieldLock = (request: LockRequest): Promise<void> =>
  scheduleActivityWithoutLockLease['keeper.yield'](request, {
    ...STATE_WRITE_ACTIVITY_OPTIONS,
    taskQueue: TASK_QUEUES.keeper,
    summary: `releasing the lock on ${request.zone}`,
  });

/** Returns the fencing token from the lock manager's reply. Throws `Conflict` if the lock was refused. */
function fenceIn(end: FinalAnswer, zone: string) {
  if (end.kind === 'granted') return end.fence;
  if (end.kind === 'failed') throw end.error;
  const { workflowId, type, since } = end.by;
  throw ApplicationFailure.nonRetryable(
    `Cannot lock zone "${zone}": "${workflowId}" (${type}) has held it since ${since}; see "zonewright op show ${workflowId}"`,
    'Conflict',
    { zone, holder: workflowId, since },
  );
}

/** Describes what a queued operation is waiting for. It omits the time, because the status shows when a wait began. */
const heldBy = (zone: string, { workflowId, ahead, atLeast }: LockBlocker): string =>
  `${zone}: held by ${workflowId}${ahead > 0 ? `, ${atLeast ? 'at least ' : ''}${ahead} ahead in the queue` : ''}`;

/** The lock request, or `undefined` if the operation needs no lock. */
function requestOf(operation: Operation): LockRequest | undefined {
  const { workflowType: type, workflowId, firstExecutionRunId: firstRunId } = workflowInfo();
  const parent = ownParent();
  const { conflicts } = operation.row;
  if (conflicts === 'nothing') return undefined;
  const { zone, whenHeld } = operation.input;
  if (zone === undefined)
    throw ApplicationFailure.nonRetryable(
      `Cannot take the zone lock for "${type}": its input names no zone`,
      'InvalidInput',
    );
  return {
    operation: operation.id,
    workflowId,
    firstRunId,
    type,
    zone,
    askedAt: new Date().toISOString(),
    startedAt: workflowInfo().startTime.toISOString(),
    wait: whenHeld === 'wait',
    ...(conflicts === 'services' ? lockScopeOf(operation.input) : {}),
    ...(type === 'NodeJoin' && operation.input.role === 'worker' ? WORKER_JOIN_SCOPE : {}),
    ...(isScaleUp(operation.input) ? { isScaleUp: true } : {}),
    ...urgencyOf(type, operation.input),
    ...(parent === undefined ? {} : { under: parent.workflowId }),
  };
}

function letRepairPass(operation: Operation, repair: PassingRepair | undefined): void {
  const { input, repairs, stops, keepsLock, status } = operation;
  if (typeof repair?.machine !== 'string' || hasEnded(status.phase)) return;
  const { machine: own, together = [] } = input as { machine?: string; together?: { machine: string }[] };
  if ([own, repairs.machineInHand, ...together.map(({ machine }) => machine)].includes(repair.machine))
    return;
  // These repairs would wait for the API server or etcd, which this operation is about to bring back.
  if (keepsLock && roleOfMachine(repair.machine) !== 'border') return;
  if (stops.isMidReplacement && roleOfMachine(repair.machine) === 'worker') return;
  if (!repair.isRestart) operation.mayHaveNewNodes = true;
  void repairs.letPass(repair);
}

/** Returns the failure that ends a repair whose reason has ended. It counts as withdrawn, and not as failed. */
export function withdrawnFailure({ status, input }: Operation): CancelledFailure {
  status.decided({ question: 'abort', choice: 'abort', actor: input.actor, reason: WITHDRAWAL_REASON });
  return new CancelledFailure('Aborted');
}

/** Ends an operation that its watch no longer wants, unless a user has approved it meanwhile. */
function handleWithdrawal({ status, input }: Operation, abort: () => void): void {
  if (status.phase !== 'running' || status.decisions.length > 0) return;
  status.decided({ question: 'abort', choice: 'abort', actor: input.actor, reason: WITHDRAWAL_REASON });
  abort();
}

/** Ends the operation as soon as that is safe, so that an urgent operation gets the lock. */
function handlePreemption(
  operation: Operation,
  { to, isByWatch }: Extract<LockReply, { readonly kind: 'make way' }>,
  abort: () => void,
): void {
  const { status } = operation;
  const { question, phase, noReturn } = status;
  if (operation.keepsLock || hasEnded(phase)) return;
  operation.isPreempted = true;
  if (isByWatch) {
    operation.stops.isRetriedByWatch = true;
    operation.repairs.isInTheWay = true;
  }
  const sender = { actor: truncate(String(to), 200), reason: PREEMPTION_REASON };
  // Answer the open question instead: an abort would undo what the default answer keeps, and has no effect on a rollback.
  if (
    question &&
    (question.default === 'keep' ||
      (operation.stops.isAtCommitPoint && question.default !== 'retry') ||
      phase === 'undoing')
  )
    return status.decided({ question: question.id, choice: question.default, ...sender });
  if (noReturn !== undefined) status.resume();
  if (phase === 'undoing' || status.decisions.some(({ question: id }) => id === 'abort')) return;
  status.decided({ question: 'abort', choice: 'abort', ...sender });
  abort();
}
