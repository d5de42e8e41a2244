/** Runs the operations of a self-test unattended. */
import type { TemporalSession } from '../../connections/session.ts';
import type { OperationResult, OperationType, ShortInput } from '../../domain/operations.ts';
import { planOperation } from '../../planning/plan-operation.ts';
import { toolResolver } from '../../planning/recipes/tools.ts';
import type { OperationRequest } from '../../planning/request.ts';
import type { RequestDependencies } from '../../planning/sources.ts';
import { startRequest } from '../library/start-request.ts';
import { currentUserIdentity } from '../runs/actor.ts';

export interface SelfTestSession extends TemporalSession, RequestDependencies {}

export const selfTestSession = (
  session: TemporalSession,
  progress: (line: string) => void,
): SelfTestSession => ({
  ...session,
  temporal: () => Promise.resolve(session.client),
  tool: toolResolver({ progress }),
  progress,
});

export interface OperationRunner extends SelfTestSession {
  /** Ends the wait for an operation, which keeps running. */
  readonly signal: AbortSignal;
  readonly requestId?: string;
}

/** A failed step is rolled back, and any other question takes its default answer. */
const UNATTENDED = { reason: 'aws self-test', onFailure: 'roll-back', questionDeadlineMs: 1_000 } as const;

/** Starts an operation and returns its result. @throws {Error} named after the operation's failure type */
export async function runRequest<T extends OperationType>(
  runner: OperationRunner,
  request: OperationRequest<T>,
): Promise<OperationResult<T>> {
  const { signal, requestId, progress } = runner;
  if (request.already !== undefined) return request.already;
  signal.throwIfAborted();
  const requester = { actor: currentUserIdentity(), ...UNATTENDED };
  const handle = await startRequest<OperationResult<T>>(runner, request, requester, requestId);
  progress(`  details: zonewright op show ${request.id}`);
  const outcome = await handle.follow({ signal });
  if (outcome.state === 'running') throw signal.reason;
  if (outcome.state === 'done') return outcome.result;
  throw Object.assign(new Error(outcome.error.message), { name: outcome.error.type });
}

export const planAndRun = async <T extends OperationType>(
  runner: OperationRunner,
  type: T,
  input: ShortInput<T>,
): Promise<OperationResult<T>> => runRequest(runner, await planOperation(runner, type, input));
