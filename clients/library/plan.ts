/** The public `Plan`. */
import { z } from 'zod';
import { ClientError } from '../../connections/errors.ts';
import { InvalidInput, ZonewrightError } from '../../domain/errors.ts';
import { inputLimitIssue } from '../../domain/input/limits.ts';
import { parse } from '../../domain/input/parse.ts';
import type { ShortInput } from '../../domain/operations.ts';
import { durationMs } from '../../planning/input/short-input.ts';
import { toolResolver } from '../../planning/recipes/tools.ts';
import { findRunningRoll } from '../../planning/services/concurrent-roll.ts';
import { planOperation } from '../../planning/plan-operation.ts';
import type { OperationRequest } from '../../planning/request.ts';
import type { RequestDependencies } from '../../planning/sources.ts';
import type { Requester } from '../runs/start-options.ts';
import type {
  Operation,
  OperationInputs,
  OperationResults,
  OperationType,
  Plan,
  StartOptions,
} from './api.ts';
import type { LibraryConnection } from './connection.ts';
import { publicOperation } from './operation.ts';
import { startRequest } from './start-request.ts';

const startOptionsSchema = z.strictObject({
  reason: z.string().optional(),
  ifFree: z.boolean().optional(),
  ask: z.boolean().optional(),
  onFailure: z.enum(['ask', 'roll-back', 'keep']).optional(),
  questionDeadline: z.string({ error: 'a duration, e.g. "30s", "10m" or "2h"' }).optional(),
  requestId: z.string().min(1).max(200).optional(),
});

export async function createPlan<T extends OperationType>(
  connection: LibraryConnection,
  type: T,
  input: OperationInputs[T],
): Promise<Plan<T>> {
  const { session, onMessage: progress } = connection;
  const sources: RequestDependencies = {
    context: session.context,
    temporal: () => Promise.resolve(session.client),
    tool: toolResolver({ progress }),
    progress,
  };
  try {
    return publicPlan(connection, await planOperation(sources, type, input as ShortInput<T>));
  } catch (error) {
    // The CLI refuses a roll to the running version. For a program that runs again, that is nothing to do.
    if (!(error instanceof ZonewrightError) || error.details['isUnchanged'] !== true) throw error;
    await assertNoOpenRoll(connection, error);
    const { zone, service, version } = error.details as Record<string, string>;
    return planWithNothingToDo(connection, type, `${service} of ${zone} already runs version ${version}`);
  }
}

/** While a roll is open, the recorded version of its service is not the one that will run. */
async function assertNoOpenRoll({ session }: LibraryConnection, { details }: ZonewrightError): Promise<void> {
  const { zone, service } = details as Record<string, string>;
  const roll = await findRunningRoll(session.client, `roll-${zone}-${service}`);
  if (roll === undefined) return;
  throw new ClientError('refused', `Cannot plan a roll of "${service}": "${roll.id}" is changing it`, {
    expectation: `no open roll of the service; follow or abort "${roll.operation}", then plan again`,
  });
}

function publicPlan<T extends OperationType>(
  connection: LibraryConnection,
  request: OperationRequest<T>,
): Plan<T> {
  const { type, plan: text, hash, takesAway, already, needs } = request;
  if (already !== undefined) return planWithNothingToDo(connection, type, text);
  const shown = {
    type,
    text,
    nothingToDo: false,
    ...(takesAway === undefined ? {} : { warning: takesAway }),
  };
  if (needs === undefined) {
    return {
      ...shown,
      hash,
      start: (options = {}) => connection.call(() => start(connection, request, options)),
    };
  }
  const refusal = new ClientError('refused', `Cannot start ${type}: its image must be baked first`, {
    expectation: 'a baked image; run "plan.bake" to its end, then plan again',
  });
  return {
    ...shown,
    bake: publicPlan(connection, needs.bake),
    start: () => connection.call(() => Promise.reject(refusal)),
  };
}

function planWithNothingToDo<T extends OperationType>(
  connection: LibraryConnection,
  type: T,
  text: string,
): Plan<T> {
  const refusal = new ClientError('refused', `Cannot start ${type}: there is nothing to do`, {
    expectation: 'a plan that changes something; check "plan.nothingToDo" before "start()"',
  });
  return { type, text, nothingToDo: true, start: () => connection.call(() => Promise.reject(refusal)) };
}

async function start<T extends OperationType>(
  connection: LibraryConnection,
  request: OperationRequest<T>,
  options: StartOptions,
): Promise<Operation<OperationResults[T]>> {
  const requester = requesterOf(connection.actor, options);
  const started = await startRequest(
    connection.session,
    request,
    requester,
    options.requestId,
    connection.onMessage,
  );
  // The operation has started, so a failed lookup must not look like a failed start. The workflow id also selects it.
  const run = await started.run().catch(() => undefined);
  return publicOperation(connection, run?.operation ?? started.id);
}

function requesterOf(actor: string, options: StartOptions): Requester {
  const what = 'the options of start()';
  const { reason, ifFree, ask, onFailure, questionDeadline } = parse(startOptionsSchema, options, what);
  const questionDeadlineMs = durationMs({ questionDeadline }, 'questionDeadline', what);
  const requester: Requester = {
    actor,
    ...(reason === undefined ? {} : { reason }),
    ...(ifFree === true ? { whenHeld: 'refuse' } : {}),
    ...(ask === true ? { approvedPlan: undefined } : {}),
    ...(onFailure === undefined ? {} : { onFailure }),
    ...(questionDeadlineMs === undefined ? {} : { questionDeadlineMs }),
  };
  const tooLong = inputLimitIssue(requester);
  if (tooLong !== undefined) throw new InvalidInput(what, [tooLong]);
  return requester;
}
