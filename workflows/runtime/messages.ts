import { defineQuery, defineSignal, defineUpdate } from '@temporalio/workflow';
import type { Explanation, Progress } from '../../domain/explain.ts';
import type { AdmissionRequest } from '../../domain/lock/leases.ts';
import {
  KEEPER_MESSAGES,
  type LockReply,
  type Release,
  type QueuePosition,
} from '../../domain/lock/messages.ts';

/** Queries that every operation answers. Clients call them by name. */
export const explainQuery = defineQuery<Explanation>('explain');
export const progressQuery = defineQuery<Progress>('progress');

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
export const askSignal = defineSignal<[AdmissionRequest]>(KEEPER_MESSAGES.ask);
export const releaseSignal = defineSignal<[Release]>(KEEPER_MESSAGES.release);
export const standingQuery = defineQuery<QueuePosition, [string]>(KEEPER_MESSAGES.standing);
export const answerSignal = defineSignal<[LockReply]>(KEEPER_MESSAGES.answer);
