import { defineQuery, defineSignal, defineUpdate } from '@temporalio/workflow';
import type { Explanation, OperationProgress } from '../../domain/explain.ts';
import type { LockRequest } from '../../domain/lock/leases.ts';
import {
  LOCK_MANAGER_MESSAGES,
  type LockReply,
  type LockReleaseRequest,
  type QueuePosition,
} from '../../domain/lock/messages.ts';
import { ANSWER_MESSAGES, CONTROLS } from '../../domain/operations/control-messages.ts';
import { WITHDRAW_SIGNAL } from '../../domain/automatic-repair.ts';
import { CHILD_TERMINATED_SIGNAL } from '../../domain/operations/resets.ts';
import { ALREADY_ENDED_SIGNAL, RESTORED_SIGNAL } from '../../domain/operations/restore-marker.ts';

/** Queries that every operation answers. Clients call them by name. */
export const explainQuery = defineQuery<Explanation>('explain');
export const progressQuery = defineQuery<OperationProgress>('progress');

/** Every control is an update and a signal of the same name. Users type their payloads, so these can be anything. */
const CONTROL_NAMES = [...CONTROLS, ...ANSWER_MESSAGES];
export const controlUpdates = CONTROL_NAMES.map((name) => defineUpdate<string, [unknown], typeof name>(name));
export const controlSignals = CONTROL_NAMES.map((name) => defineSignal<[unknown], typeof name>(name));

export const restoredSignal = defineSignal(RESTORED_SIGNAL);
export const alreadyEndedSignal = defineSignal<[operation: unknown]>(ALREADY_ENDED_SIGNAL);
export const childTerminatedSignal = defineSignal<[runId: unknown]>(CHILD_TERMINATED_SIGNAL);
export const withdrawSignal = defineSignal(WITHDRAW_SIGNAL);

/** Messages between a zone's lock manager and the operations on that zone. */
export const lockRequestSignal = defineSignal<[LockRequest]>(LOCK_MANAGER_MESSAGES.ask);
export const lockReleaseSignal = defineSignal<[LockReleaseRequest]>(LOCK_MANAGER_MESSAGES.release);
export const lockQueuePositionQuery = defineQuery<QueuePosition, [operation: string, request?: LockRequest]>(
  LOCK_MANAGER_MESSAGES.standing,
);
export const lockReplySignal = defineSignal<[LockReply | undefined]>(LOCK_MANAGER_MESSAGES.answer);
