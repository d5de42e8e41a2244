/** Simulates an operator who answers the questions of operations, and retries after AWS errors that a user can fix. */
import type { Client } from '@temporalio/client';
import { setTimeout as sleep } from 'node:timers/promises';
import { controlOperation } from '../../../clients/runs/controls.ts';
import { listOperations } from '../../../planning/runs/operations.ts';

const POLL_MS = 1_000;
const REFUSAL = /\b(\w+LimitExceeded|ExpiredToken)\b(?=.*, then try again\.)/;

/** Answers until `over` aborts. Returns the questions in order: the AWS error code if there is one, or else the text. */
export async function answerQuestions(client: Client, over: AbortSignal): Promise<string[]> {
  const asked: string[] = [];
  while (!over.aborted) {
    // A failed listing is retried in the next round.
    const blocked = await listOperations(client, { state: 'blocked', limit: 10 }).catch(() => []);
    for (const { id, said } of blocked) {
      const question = said?.question;
      if (question === undefined) continue;
      const refusal = REFUSAL.exec(question.text)?.[0];
      asked.push(refusal ?? question.text);
      const choice = refusal === undefined ? question.default : 'retry';
      const answer = { actor: 'harness', reason: '', question: question.id, choice };
      // The question's deadline or an abort may have come first.
      await controlOperation(client, id, 'decide', answer).catch(() => undefined);
    }
    await sleep(POLL_MS, undefined, { signal: over }).catch(() => undefined);
  }
  return asked;
}
