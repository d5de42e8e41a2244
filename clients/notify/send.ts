/** Delivers a notification to a webhook (signed per https://www.standardwebhooks.com), to Slack, to SNS, or to a command. */
import { execFile, type ExecFileException } from 'node:child_process';
import { createHmac } from 'node:crypto';
import { promisify } from 'node:util';
import { outboundFetch } from '../../connections/proxy.ts';
import { escapeMrkdwn, escapeMrkdwnLine, inlineCode, slackLink, NO_AUTO_LINKS } from '../mrkdwn.ts';
import { printableMessage } from '../../domain/text/printable.ts';
import { notificationLines, type Notification } from './notification.ts';
import type { NotificationReceiver } from './settings.ts';

/** Timeout for delivering one notification. A delivery that takes longer counts as failed. */
export const DELIVERY_TIMEOUT_MS = 10_000;

const run = promisify(execFile);

/** Sends a notification to one receiver. Rejects unless the receiver acknowledges it. */
export async function sendNotification(
  receiver: NotificationReceiver,
  notification: Notification,
): Promise<void> {
  const { webhook, key, slackUrl, sns, command } = receiver;
  if (sns) return (await import('./sns.ts')).publishToSns(sns.topic, notification, DELIVERY_TIMEOUT_MS);
  if (slackUrl !== undefined)
    return post(slackUrl, JSON.stringify({ text: slackText(notification), ...NO_AUTO_LINKS }));
  const body = JSON.stringify({ format: 'notification/1', ...notification });
  if (webhook !== undefined && key !== undefined)
    return post(webhook.url, body, signedHeaders(key, notification.id, body));
  const [program = '', ...args] = command ?? [];
  const running = run(program, args, { timeout: DELIVERY_TIMEOUT_MS, killSignal: 'SIGKILL' });
  // Ignore EPIPE: the command need not read its stdin.
  running.child.stdin?.on('error', () => undefined).end(body);
  await running.catch((error: ExecFileException) => {
    // A string code means that the program could not be started.
    if (typeof error.code === 'string') throw error;
    const ended = error.killed
      ? `the command took longer than ${DELIVERY_TIMEOUT_MS / 1_000} s`
      : `the command exited with ${error.code ?? error.signal}`;
    // Do not reuse the error's message: it includes the arguments, which may contain a token.
    throw new Error([ended, error.stderr?.toString().trim()].filter(Boolean).join(': '));
  });
}

/** Formats a notification for Slack: the environment, summary and details, then the operation id and its link. */
function slackText(notification: Notification): string {
  const { environment, operation, link: url } = notification;
  const text = notificationLines(notification).join('\n');
  const summary = `*${escapeMrkdwnLine(environment)}*: ${escapeMrkdwn(printableMessage(text))}`;
  if (operation === undefined) return summary;
  return `${summary}\n${inlineCode(operation.id)}${url === undefined ? '' : ` · ${slackLink(url, 'Temporal UI')}`}`;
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
    signal: AbortSignal.timeout(DELIVERY_TIMEOUT_MS),
  });
  await response.body?.cancel();
  if (!response.ok) throw new Error(`the server responded with HTTP ${response.status}`);
}

function signedHeaders(key: Buffer, id: string, body: string): Record<string, string> {
  const seconds = Math.floor(Date.now() / 1_000);
  return {
    'webhook-id': id,
    'webhook-timestamp': String(seconds),
    'webhook-signature': webhookSignature(key, id, seconds, body),
  };
}

/** Computes the Standard Webhooks signature of a request. @param seconds the request's Unix timestamp */
export const webhookSignature = (key: Buffer, id: string, seconds: number, body: string): string =>
  `v1,${createHmac('sha256', key).update(`${id}.${seconds}.${body}`).digest('base64')}`;
