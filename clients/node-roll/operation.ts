/** Starts the workflow of a roll, or joins the one that a killed process has left, and follows it to its end. */
import { temporalUiLink } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import type { Explanation } from '../../domain/explain.ts';
import { operationIdOfRun } from '../../domain/operations/operation-id.ts';
import type { NodeRollResult } from '../../domain/operations/node-roll.ts';
import { describeWorkflow, UnknownOperation } from '../../planning/runs/describe.ts';
import { followRun, type OperationRun } from '../library/follow.ts';
import { controlOperation } from '../runs/controls.ts';
import type { Requester } from '../runs/start-options.ts';
import { startOperation, type StartableRequest } from '../runs/start.ts';
import type { FollowOutcome } from '../terminal/conclude.ts';
import type { Output } from '../terminal/output.ts';
import type { ScreenState } from '../terminal/presenter.ts';
import { openProgressScreen } from '../terminal/screen.ts';
import { RollQuestions, type GivenAnswer } from './questions.ts';
import type { OpenTemporal } from './temporal.ts';

export interface RollOperation {
  readonly output: Output;
  readonly temporal: OpenTemporal;
  readonly request: StartableRequest;
  readonly requester: Requester;
  readonly answer: GivenAnswer | undefined;
  /** False if an open operation could go on with a node whose checks and window are long past. */
  readonly mayJoin: boolean;
  /** Aborts when the command must stop following. */
  readonly signal: AbortSignal;
}

const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

export async function runRollOperation(roll: RollOperation): Promise<FollowOutcome<NodeRollResult>> {
  const { output, temporal, requester, signal } = roll;
  const { client, context } = temporal;
  const run = await startOrJoin(roll);
  const { actor } = requester;
  if (context)
    output.progress(
      `${run.workflowId}  ${temporalUiLink(context, { id: run.workflowId, runId: run.runId }) ?? ''}`,
    );
  const questions = new RollQuestions(output, {
    answer: roll.answer,
    hasControlPlane: context !== undefined,
    send: (question, choice) =>
      controlOperation(client, run.operation, 'decide', { actor, reason: '', question, choice }),
  });
  // The user's commands print between the steps, so nothing is redrawn.
  const screen = openProgressScreen(true);
  const onState = (state: ScreenState): void => {
    const { question, ...withoutQuestion } = state.explanation ?? {};
    // Without a control plane, the commands that the screen names for an answer would find no operation.
    screen.show(context || !question ? state : { ...state, explanation: withoutQuestion as Explanation });
    questions.update(question);
  };
  // The actions cannot run without this process. A second signal ends it at once.
  const abort = (): void => {
    for (const name of STOP_SIGNALS) process.off(name, abort);
    output.progress('aborting');
    controlOperation(client, run.operation, 'abort', { actor, reason: 'its command was stopped' }).catch(
      () => undefined,
    );
  };
  for (const name of STOP_SIGNALS) process.on(name, abort);
  try {
    return await followRun<NodeRollResult>(client, run, { signal, onState });
  } finally {
    for (const name of STOP_SIGNALS) process.off(name, abort);
    questions.update(undefined);
    screen.end();
  }
}

async function startOrJoin({
  output,
  temporal,
  request,
  requester,
  mayJoin,
  signal,
}: RollOperation): Promise<OperationRun> {
  const { client } = temporal;
  const open = await findOpenRun(temporal, request.id);
  if (open && mayJoin) {
    output.progress(`joining ${open.operation}, which keeps its soak, its timeouts and its window`);
    return open;
  }
  if (open) {
    output.progress(`aborting ${open.operation}, whose command has ended, so that the checks run again`);
    const reason = { actor: requester.actor, reason: 'its command has ended' };
    await controlOperation(client, open.operation, 'abort', reason).catch((error: unknown) => {
      if (!(error instanceof ClientError)) throw error;
    });
    await followRun(client, open, { signal });
  }
  await startOperation(client, request, requester);
  return runOf(temporal, request.id);
}

async function runOf({ client }: OpenTemporal, id: string): Promise<OperationRun> {
  const found = await describeWorkflow(client, id);
  const { workflowId, runId, type } = found;
  return {
    workflowId,
    runId,
    type,
    operation: operationIdOfRun(found),
    isOpen: found.status.name === 'RUNNING',
  };
}

async function findOpenRun(temporal: OpenTemporal, id: string): Promise<OperationRun | undefined> {
  if (temporal.context === undefined) return undefined;
  const run = await runOf(temporal, id).catch((error: unknown) =>
    error instanceof UnknownOperation ? undefined : Promise.reject(error),
  );
  return run?.isOpen ? run : undefined;
}
