/** The lock manager's queue of operations that wait for a zone's lock, and the signals that answer them. */
import { getExternalWorkflowHandle, log, TemporalFailure } from '@temporalio/workflow';
import { z } from 'zod';
import { chunksOf } from '../../domain/pagination.ts';
import type { Fence } from '../../domain/lock/fence.ts';
import { lockRequestSchema, type LockRequest } from '../../domain/lock/leases.ts';
import type {
  LockReply,
  LockBlocker,
  ReconcileLockInput,
  ReconcileLockResult,
  QueuePosition,
} from '../../domain/lock/messages.ts';
import { scopesConflict } from '../../domain/lock/scope.ts';
import {
  ConflictCounter,
  FRONT_LENGTH,
  MAX_QUEUE_LENGTH,
  WaitingList,
} from '../../domain/lock/waiting-list.ts';
import { lockReplySignal } from '../runtime/messages.ts';

const carriedRequestSchema = lockRequestSchema.extend({
  /** True if the operation has not yet been told that it is queued. */
  unanswered: z.boolean().optional(),
});
export type CarriedRequest = z.output<typeof carriedRequestSchema>;

/** The lock queue as passed to the lock manager's next run, split into batches that each fit in a Temporal payload. */
export const lockQueueSchema = z.array(z.array(carriedRequestSchema));

/** Operations waiting for the lock, in order of arrival. */
export class LockQueue {
  readonly #list = new WaitingList();
  readonly #notifier: Notifier;
  readonly #hasRoom: () => void;
  /** The latest decision on the lock. */
  #settled: ReconcileLockResult | undefined;

  /**
   * @param carried requests inherited from the previous run
   * @param hasRoom called when a request leaves a queue that is too long to be considered all at once
   */
  constructor(carried: readonly CarriedRequest[], hasRoom: () => void) {
    for (const { unanswered: _, ...request } of carried) this.#list.add(request);
    this.#notifier = new Notifier(carried.filter((one) => !one.unanswered).map((one) => one.operation));
    this.#hasRoom = hasRoom;
  }

  get batches(): CarriedRequest[][] {
    const carried = this.requests.map((request) =>
      this.#notifier.hasNotified(request.operation) ? request : { ...request, unanswered: true },
    );
    return chunksOf(carried, FRONT_LENGTH);
  }

  get requests(): readonly LockRequest[] {
    return this.#list.requests;
  }

  /** True while the reply to a lock request is being signalled to an operation. */
  get isSignalling(): boolean {
    return this.#notifier.busy;
  }

  /**
   * Adds a request. One that joins behind the front cannot change who gets the lock, so it is answered from the latest
   * decision.
   *
   * @param canSignal false while the lock manager waits for its signals to be delivered, in order to continue as new
   * @returns true if the request has been answered
   */
  join(request: LockRequest, canSignal: boolean): boolean {
    this.#list.add(request);
    if (!this.#isLong()) return false;
    const isBehind = canSignal && this.#list.isBehind(FRONT_LENGTH, request);
    const by = isBehind ? this.#blockerOf(request) : undefined;
    if (by !== undefined) this.#answerBlocked(request, by, by.ahead > 0);
    for (const { operation } of this.#list.overflow()) this.#remove(operation);
    return by !== undefined;
  }

  /** Removes an operation that is ending. In a short queue, the next `keeper.settle` finds that it is gone. */
  withdraw(operation: string): void {
    if (this.#list.get(operation) !== undefined && this.#isLong()) this.#remove(operation);
  }

  /** @param unlisted the operation's request, to tell whether there is room for it if the queue does not hold it */
  standing(operation: string, unlisted?: LockRequest): QueuePosition {
    // A request that cannot wait is never in line outside the queue. It is sent again, and then refused.
    const overflows = unlisted?.wait === true && this.#list.isBehind(MAX_QUEUE_LENGTH, unlisted);
    const request = this.#list.get(operation) ?? (overflows ? unlisted : undefined);
    if (request === undefined) return { inLine: false };
    const isKnown = overflows || this.#notifier.hasNotified(operation);
    const by = isKnown ? this.#blockerOf(request) : undefined;
    return { inLine: true, position: this.#list.positionOf(request), ...(by ? { by } : {}) };
  }

  /** Returns the lock requests to decide on next. */
  front(): LockRequest[] {
    return this.#list.front();
  }

  /** Signals the lock decision to each waiting operation. A request stays queued until its grant or refusal is sent. */
  answer({ requests }: ReconcileLockInput, settled: ReconcileLockResult): void {
    const { fence, turns = [], admitted, gone, revived = [] } = settled;
    this.#settled = settled;
    if (gone.length > 0 && this.#isLong()) this.#hasRoom();
    for (const operation of gone) this.#remove(operation);
    const waiting = new ConflictCounter();
    for (const request of this.requests) {
      if (admitted.includes(request.operation)) {
        const turn = turns.find((one) => one.operation === request.operation)?.turn;
        const grant = {
          fence: turn ? { ...fence, turn } : fence,
          ...(revived.includes(request.operation) && { mayBeRevived: true as const }),
        };
        this.#notifier.grant(request, grant, () => this.#onAnswered(request));
        continue;
      }
      const by = blockerOf(request, settled, waiting.count(request));
      if (by === undefined) continue;
      waiting.add(request);
      const canRefuse =
        !request.wait && (requests.includes(request) || (by.ahead >= FRONT_LENGTH && this.#isLong()));
      this.#answerBlocked(request, by, canRefuse);
    }
  }

  /** True if the queue is longer than its front. */
  #isLong(): boolean {
    return this.requests.length > FRONT_LENGTH;
  }

  /** What a request waits for, according to the latest decision. Undefined if that left the zone unlocked. */
  #blockerOf(request: LockRequest): LockBlocker | undefined {
    const settled = this.#settled;
    if (settled === undefined || settled.admitted.includes(request.operation)) return undefined;
    const earlier = this.requests.slice(0, this.#list.positionOf(request));
    const ahead = earlier.filter(
      (one) => scopesConflict(one, request) && !settled.admitted.includes(one.operation),
    );
    const by = blockerOf(request, settled, ahead.length);
    return by && earlier.length >= MAX_QUEUE_LENGTH ? { ...by, atLeast: true } : by;
  }

  #answerBlocked(request: LockRequest, by: LockBlocker, canRefuse: boolean): void {
    if (request.wait) this.#notifier.inLine(request, by);
    else if (canRefuse) this.#notifier.refuse(request, by, () => this.#onAnswered(request));
  }

  #onAnswered({ operation }: LockRequest): void {
    this.#remove(operation);
    if (this.requests.length >= FRONT_LENGTH) this.#hasRoom();
  }

  #remove(operation: string): void {
    this.#list.remove(operation);
    this.#notifier.forget(operation);
  }
}

function blockerOf(
  request: LockRequest,
  { heldBy, turns = [] }: ReconcileLockResult,
  ahead: number,
): LockBlocker | undefined {
  if (heldBy === undefined) return undefined;
  const {
    workflowId,
    type,
    since = heldBy.since,
  } = turns.find((one) => scopesConflict(one, request)) ?? heldBy;
  return { workflowId, type, since, ahead };
}

type OnSent = () => void;

/** Signals to operations whether their requests are granted, refused or queued. */
class Notifier {
  /** The lock holder that blocks each queued operation. */
  readonly #blockedBy = new Map<string, LockBlocker>();
  readonly #sending = new Set<string>();
  /** Operations that already know that they are queued. */
  readonly #notified: Set<string>;

  constructor(notified: Iterable<string>) {
    this.#notified = new Set(notified);
  }

  /** True while a reply signal is being sent. If the lock manager continued as new now, the signal would be lost. */
  get busy(): boolean {
    return this.#sending.size > 0;
  }

  hasNotified(operation: string): boolean {
    return this.#notified.has(operation);
  }

  forget(operation: string): void {
    this.#blockedBy.delete(operation);
    this.#notified.delete(operation);
  }

  grant(
    request: LockRequest,
    grant: { readonly fence: Fence; readonly mayBeRevived?: true },
    notified: OnSent,
  ): void {
    this.#send(request, { operation: request.operation, kind: 'granted', ...grant }, notified);
  }

  refuse(request: LockRequest, by: LockBlocker, notified: OnSent): void {
    this.#send(request, { operation: request.operation, kind: 'refused', by }, notified);
  }

  /**
   * Tells an operation that its lock request is queued. Only the first in the queue is signalled again when the lock
   * holder changes. The other operations poll, so a long queue causes no extra signals.
   */
  inLine(request: LockRequest, by: LockBlocker): void {
    const { operation } = request;
    const before = this.#blockedBy.get(operation);
    this.#blockedBy.set(operation, by);
    const isFirst = !this.#notified.has(operation);
    this.#notified.add(operation);
    const hasChanged = isFirst || (by.ahead === 0 && JSON.stringify(before) !== JSON.stringify(by));
    if (hasChanged) this.#send(request, { operation, kind: 'in line', by });
  }

  #send({ operation, workflowId }: LockRequest, answer: LockReply, notified?: OnSent): void {
    const key = `${answer.kind} ${operation}`;
    if (this.#sending.has(key)) return;
    this.#sending.add(key);
    getExternalWorkflowHandle(workflowId)
      .signal(lockReplySignal, answer)
      // The requesting operation has already closed. The next `keeper.settle` activity drops its request.
      .catch((error: unknown) => {
        if (!(error instanceof TemporalFailure)) throw error;
        log.warn('Cannot signal the answer to a lock request', { operation, answer: answer.kind, error });
      })
      .finally(() => {
        this.#sending.delete(key);
        notified?.();
      });
  }
}
