/** The public `Operation`: an `OperationHandle` with checked arguments, that returns only the promised fields. */
import { z } from 'zod';
import type { Explanation, OperationQuestion } from '../../domain/explain.ts';
import { parse } from '../../domain/input/parse.ts';
import type { FollowOutcome } from '../terminal/conclude.ts';
import type { ScreenState } from '../terminal/presenter.ts';
import type { ControlOptions, FollowOptions, Operation, Outcome, Question, Status } from './api.ts';
import type { LibraryConnection } from './connection.ts';
import { OperationHandle } from './operation-handle.ts';

export const callbackSchema = z.custom((value) => typeof value === 'function', 'a function');

const nameSchema = z.string().min(1);
const controlOptionsSchema = z.strictObject({ reason: z.string().default('') });
const answerOptionsSchema = controlOptionsSchema.extend({ question: nameSchema.optional() });
const followOptionsSchema = z.strictObject({
  signal: z.custom((value) => value instanceof AbortSignal, 'an AbortSignal').optional(),
  onStatus: callbackSchema.optional(),
  onStep: callbackSchema.optional(),
  onQuestion: callbackSchema.optional(),
});

export function publicOperation<R>(connection: LibraryConnection, id: string): Operation<R> {
  const { session, actor } = connection;
  const handle = (): OperationHandle<R> =>
    new OperationHandle(session, parse(nameSchema, id, "the operation's id"));
  const control = (name: 'pause' | 'resume' | 'abort', options: ControlOptions = {}): Promise<void> =>
    connection.call(async () => {
      const sender = { actor, ...parse(controlOptionsSchema, options, `the options of ${name}()`) };
      await handle()[name](sender);
    });
  return {
    id,
    follow: (options = {}) => follow(connection, handle, options),
    explain: () =>
      connection.call(async () => {
        const { explanation, unpolled } = await handle().explain();
        return publicStatus(explanation, unpolled);
      }),
    answer: (choice, options = {}) =>
      connection.call(async () => {
        const request = { actor, ...parse(answerOptionsSchema, options, 'the options of answer()') };
        await handle().answer(parse(nameSchema, choice, 'the choice'), request);
      }),
    pause: (options) => control('pause', options),
    resume: (options) => control('resume', options),
    abort: (options) => control('abort', options),
  };
}

async function follow<R>(
  connection: LibraryConnection,
  handle: () => OperationHandle<R>,
  options: FollowOptions,
): Promise<Outcome<R>> {
  const callbackFailed = new AbortController();
  let failure: { readonly error: unknown } | undefined;
  // Polling does not wait for a callback, because one may wait for a person, or call `close()`.
  const run = async (callback: () => unknown): Promise<void> => {
    try {
      await callback();
    } catch (error) {
      failure ??= { error };
      callbackFailed.abort();
    }
  };
  const outcome = await connection.call(async () => {
    parse(followOptionsSchema, options, 'the options of follow()');
    const { signal, onStatus, onStep, onQuestion } = options;
    return handle().follow({
      signal: AbortSignal.any([connection.closing, callbackFailed.signal, ...(signal ? [signal] : [])]),
      onState:
        (onStatus ?? onStep ?? onQuestion) &&
        changeReporter(connection, options, (callback) => void run(callback)),
    });
  });
  if (failure !== undefined) throw failure.error;
  return publicOutcome(outcome);
}

/** Returns a function that takes each poll's result, and runs the caller's callbacks for what has changed. */
function changeReporter(
  { onMessage }: LibraryConnection,
  { onStatus, onStep, onQuestion }: FollowOptions,
  run: (callback: () => unknown) => void,
): (state: ScreenState) => void {
  const reported = new Map<string, string>();
  const isNew = (key: string, value: string): boolean => {
    const last = reported.get(key);
    reported.set(key, value);
    return last !== value;
  };
  return ({ progress, explanation, unpolled }) => {
    for (const { step: id, summary, state, error } of progress?.steps ?? []) {
      if (state !== 'waiting' && isNew(`step ${id}`, state))
        run(() => onStep?.({ id, summary, state, ...(error === undefined ? {} : { error }) }));
    }
    for (const queue of unpolled) {
      if (isNew(`queue ${queue}`, 'unpolled'))
        run(() => onMessage(`warning: no Temporal worker polls task queue "${queue}"`));
    }
    if (explanation === undefined) return;
    const { state, headline, question } = explanation;
    if (isNew('status', [state, headline, ...unpolled].join('\n')))
      run(() => onStatus?.(publicStatus(explanation, unpolled)));
    if (question !== undefined && isNew(`question ${question.id}`, question.askedAt))
      run(() => onQuestion?.(publicQuestion(question, explanation)));
  };
}

function publicOutcome<R>(outcome: FollowOutcome<R>): Outcome<R> {
  if (outcome.state === 'done') return { state: 'done', result: outcome.result };
  if (outcome.state === 'running') return { state: 'running' };
  return { state: 'failed', error: { type: outcome.error.type, message: outcome.error.message } };
}

function publicStatus(explanation: Explanation, unpolled: readonly string[]): Status {
  const { type, zone, actor, reason, startedAt, state, headline, paused, question } = explanation;
  return {
    type,
    ...(zone === undefined ? {} : { zone }),
    actor,
    reason,
    startedAt,
    state,
    headline,
    paused: paused !== undefined,
    waits: explanation.waits.map(({ what, since, until, child }) => ({
      what,
      since,
      ...(until === undefined ? {} : { until }),
      ...(child === undefined ? {} : { child }),
    })),
    ...(question === undefined ? {} : { question: publicQuestion(question, explanation) }),
    decisions: explanation.decisions.map((decision) => ({
      question: decision.question,
      choice: decision.choice,
      actor: decision.actor,
      reason: decision.reason,
      at: decision.at,
    })),
    queuesWithoutWorker: unpolled,
  };
}

const publicQuestion = (question: OperationQuestion, { plan }: Explanation): Question => ({
  id: question.id,
  text: question.text,
  choices: question.choices,
  default: question.default,
  deadline: question.deadline,
  ...(plan === undefined ? {} : { plan }),
});
