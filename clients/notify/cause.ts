/** Adds to the notification about a blocked operation what `op explain` says about it. */
import type { Client } from '@temporalio/client';
import { reasonOf, truncateMiddle } from '../../domain/failures/failure.ts';
import { causeOf, firstNotices, linesOf, noticesOf, PLAIN_STYLE } from '../../domain/operations/notices.ts';
import { truncate } from '../../domain/text/truncate.ts';
import { explainWithoutQuery } from '../runs/explain.ts';
import { MAX_TEXT_LENGTH, type Notification } from './notification.ts';

type Event = Pick<Notification, 'event' | 'text' | 'operation'>;

/** How much of the text may say what is stuck. The rest is for the cause, because a pager shows only the text. */
const MAX_SUBJECT_LENGTH = 200;

/** Never rejects: a notification without its cause is better than none. */
export async function explainedEvent(
  client: Client,
  { event, text, operation }: Event,
  log: (line: string) => void,
): Promise<Pick<Notification, 'text' | 'details'>> {
  if (operation === undefined || (event !== 'blocked' && event !== 'question')) return { text };
  try {
    const { explanation, unpolled } = await explainWithoutQuery(client, operation.id, operation.runId);
    if (explanation?.state !== 'blocked') return { text };
    const notices = noticesOf(explanation, PLAIN_STYLE, unpolled);
    const cause = causeOf(notices);
    const details = linesOf(
      firstNotices(notices.waits),
      cause,
      notices.pause,
      notices.question,
      notices.controls,
    );
    const [first] = event === 'blocked' ? linesOf(cause) : [];
    return { text: first === undefined ? text : withCause(text, first), details };
  } catch (error) {
    log(`cannot read why "${operation.id}" is blocked: ${reasonOf(error)}`);
    return { text };
  }
}

function withCause(text: string, cause: string): string {
  const subject = `${truncate(text, Math.max(MAX_SUBJECT_LENGTH, MAX_TEXT_LENGTH - cause.length - 2))}; `;
  return subject + truncateMiddle(cause, MAX_TEXT_LENGTH - subject.length).toWellFormed();
}
