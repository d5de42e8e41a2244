/** Tells one receiver: a webhook signed as https://www.standardwebhooks.com has it, Slack, or a command. */
import { execFile, type ExecFileException } from 'node:child_process';
import { createHmac } from 'node:crypto';
import { promisify } from 'node:util';
import { outboundFetch } from '../../connections/proxy.ts';
import { escaped, escapedLine, inline, link, UNPARSED } from '../mrkdwn.ts';
import { printableMessage } from '../../domain/text/printable.ts';
import type { Notification } from './notification.ts';
import type { Receiver } from './settings.ts';

/** Whoever takes longer has not heard it. */
export const PATIENCE_MS = 10_000;

const run = promisify(execFile);

/** Returns once the receiver has said that it has it; throws what it said otherwise. */
export async function send(receiver: Receiver, notification: Notification): Promise<void> {
  const { webhook, key, slackUrl, command } = receiver;
  if (slackUrl !== undefined)
    return post(slackUrl, JSON.stringify({ text: inSlack(notification), ...UNPARSED }));
  const body = JSON.stringify({ format: 'notification/1', ...notification });
  if (webhook !== undefined && key !== undefined)
    return post(webhook.url, body, signedHeaders(key, notification.id, body));
  const [program = '', ...args] = command ?? [];
  const running = run(program, args, { timeout: PATIENCE_MS, killSignal: 'SIGKILL' });
  // It need not read what it is told.
  running.child.stdin?.on('error', () => undefined).end(body);
  await running.catch((error: ExecFileException) => {
    // Of a program that could not be started.
    if (typeof error.code === 'string') throw error;
    const ended = error.killed
      ? `it took longer than ${PATIENCE_MS / 1_000} s`
      : `it ended with ${error.code ?? error.signal}`;
    // Its own message has the arguments, in which there may be a token.
    throw new Error([ended, error.stderr?.trim()].filter(Boolean).join(': '));
  });
}

/** What happened where, then the operation by the name that commands take, and where to look at it. */
function inSlack({ environment, text, operation, link: url }: Notification): string {
  const said = `*${escapedLine(environment)}*: ${escaped(printableMessage(text))}`;
  if (operation === undefined) return said;
  return `${said}\n${inline(operation.id)}${url === undefined ? '' : ` · ${link(url, 'Temporal UI')}`}`;
}

async function post(
  url: string,
  body: string,
  headers: Readonly<Record<string, string>> = {},
): Promise<void> {
  const response = await outboundFetch(url, {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...headers },
    body,
    redirect: 'manual',
    signal: AbortSignal.timeout(PATIENCE_MS),
  });
  await response.body?.cancel();
  if (!response.ok) throw new Error(`it answered ${response.status}`);
}

function signedHeaders(key: Buffer, id: string, body: string): Record<string, string> {
  const seconds = Math.floor(Date.now() / 1_000);
  return {
    'webhook-id': id,
    'webhook-timestamp': String(seconds),
    'webhook-signature': signature(key, id, seconds, body),
  };
}

/** @param seconds since the epoch */
export const signature = (key: Buffer, id: string, seconds: number, body: string): string =>
  `v1,${createHmac('sha256', key).update(`${id}.${seconds}.${body}`).digest('base64')}`;
