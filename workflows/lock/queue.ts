/** The lock manager's queue of operations that wait for a zone's lock, and the signals that answer them. */
import { getExternalWorkflowHandle, log, TemporalFailure } from '@temporalio/workflow';
import { z } from 'zod';
import { chunksOf } from '../../domain/pagination.ts';
import { isAdoptZoneRequest } from '../../domain/lock/epoch.ts';
import type { Fence } from '../../domain/lock/fence.ts';
import { sortLockRequestsByArrival, lockRequestSchema, type LockRequest } from '../../domain/lock/leases.ts';
import type {
  LockReply,
  LockBlocker,
  ReconcileLockInput,
  ReconcileLockResult,
  QueuePosition,
} from '../../domain/lock/messages.ts';
import { scopesConflict } from '../../domain/lock/scope.ts';
import { lockReplySignal } from '../runtime/messages.ts';

/** Limit on the requests passed to one `keeper.settle`, so that payloads stay small however long the queue is. */
const MAX_REQUESTS = 50;

/** The lock queue as passed to the lock manager's next run, split into batches that each fit in a Temporal payload. */
export const lockQueueSchema = z.array(z.array(lockRequestSchema));

/** Operations waiting for the lock, in order of arrival. */
export class LockQueue {
  readonly #requests: Map<string, LockRequest>;
  readonly #notifier: Notifier;
  readonly #hasRoom: () => void;

  /**
   * @param requests requests inherited from the previous run, whose operations already know that they are queued
   * @param hasRoom called when a request leaves a queue that is too long to be considered all at once
   */
  constructor(requests: readonly LockRequest[], hasRoom: () => void) {
    this.#requests = new Map(requests.map((request) => [request.operation, request]));
    this.#notifier = new Notifier(this.#requests.keys());
    this.#hasRoom = hasRoom;
  }

  get batches(): LockRequest[][] {
    return chunksOf(this.requests, MAX_REQUESTS);
  }

  get requests(): LockRequest[] {
    return sortLockRequestsByArrival([...this.#requests.values()]);
  }

  /** True while the reply to a lock request is being signalled to an operation. */
  get isSignalling(): boolean {
    return this.#notifier.busy;
  }

  join(request: LockRequest): void {
    this.#requests.set(request.operation, request);
  }

  leave(operations: readonly string[]): void {
    for (const operation of operations) this.#requests.delete(operation);
  }

  standing(operation: string): QueuePosition {
    return this.#notifier.standing(operation, this.#requests.has(operation));
  }

  /**
   * Returns the lock requests to decide on next. Requests of child operations go first, because the current lock holder
   * is waiting for them. Requests to adopt a zone also go first.
   */
  front(): LockRequest[] {
    const rank = (request: LockRequest) =>
      request.under === undefined && !isAdoptZoneRequest(request) ? 1 : 0;
    return this.requests.toSorted((a, b) => rank(a) - rank(b)).slice(0, MAX_REQUESTS);
  }

  /** Signals the lock decision to each waiting operation. A request stays queued until its grant or refusal is sent. */
  answer(
    { requests }: ReconcileLockInput,
    { fence, heldBy, turns = [], admitted }: ReconcileLockResult,
  ): void {
    const notified = (operation: string) => () => {
      this.#requests.delete(operation);
      if (this.#requests.size >= MAX_REQUESTS) this.#hasRoom();
    };
    const waiting: LockRequest[] = [];
    for (const request of this.requests) {
      const { operation, wait } = request;
      const turn = turns.find((one) => one.operation === operation)?.turn;
      if (admitted.includes(operation))
        this.#notifier.grant(request, turn ? { ...fence, turn } : fence, notified(operation));
      else if (heldBy !== undefined) {
        const {
          workflowId,
          type,
          since = heldBy.since,
        } = turns.find((one) => scopesConflict(one, request)) ?? heldBy;
        const ahead = waiting.filter((one) => scopesConflict(one, request)).length;
        const by = { workflowId, type, since, ahead };
        waiting.push(request);
        if (wait) this.#notifier.inLine(request, by);
        else if (requests.includes(request)) this.#notifier.refuse(request, by, notified(operation));
      }
    }
  }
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

  standing(operation: string, inLine: boolean): QueuePosition {
    const by = this.#blockedBy.get(operation);
    return { inLine, ...(inLine && by ? { by } : {}) };
  }

  grant(request: LockRequest, fence: Fence, notified: OnSent): void {
    this.#send(request, { operation: request.operation, kind: 'granted', fence }, notified);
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
        if (notified === undefined) return;
        this.#blockedBy.delete(operation);
        this.#notified.delete(operation);
        notified();
      });
  }
}
