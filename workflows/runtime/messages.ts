import { defineQuery, defineSignal, defineUpdate } from '@temporalio/workflow';
import type { Explanation, OperationProgress } from '../../domain/explain.ts';
import type { LockRequest } from '../../domain/lock/leases.ts';
import {
  LOCK_MANAGER_MESSAGES,
  type LockReply,
  type LockReleaseRequest,
  type QueuePosition,
} from '../../domain/lock/messages.ts';

/** Queries that every operation answers. Clients call them by name. */
export const explainQuery = defineQuery<Explanation>('explain');
export const progressQuery = defineQuery<OperationProgress>('progress');

export interface ControlArgs {
  readonly actor: string;
  readonly actorName?: string | undefined;
  readonly reason: string;
}
export interface DecideArgs extends ControlArgs {
  readonly question: string;
  readonly choice: string;
}
export const pauseUpdate = defineUpdate<string, [ControlArgs]>('pause');
export const resumeUpdate = defineUpdate<string, [ControlArgs]>('resume');
export const abortUpdate = defineUpdate<string, [ControlArgs]>('abort');
export const decideUpdate = defineUpdate<string, [DecideArgs]>('decide');

/** Messages between a zone's lock manager and the operations on that zone. */
export const lockRequestSignal = defineSignal<[LockRequest]>(LOCK_MANAGER_MESSAGES.ask);
export const lockReleaseSignal = defineSignal<[LockReleaseRequest]>(LOCK_MANAGER_MESSAGES.release);
export const lockQueuePositionQuery = defineQuery<QueuePosition, [string]>(LOCK_MANAGER_MESSAGES.standing);
export const lockReplySignal = defineSignal<[LockReply]>(LOCK_MANAGER_MESSAGES.answer);
