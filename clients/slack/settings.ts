/** The Slack bot's settings: secrets come from environment variables or files, the rest from the policy file. */
import { ClientError } from '../../connections/errors.ts';
import { readSecretFromEnv, type ProcessEnvironment } from '../secret.ts';
import { readSlackPolicy } from './policy.ts';
import type { SlackPolicy } from './policy.ts';

/** How events reach the bot: signed HTTP requests from Slack, or a Socket Mode connection. */
export type SlackTransport =
  | { readonly kind: 'http'; readonly port: number; readonly signingSecret: string }
  // In Socket Mode the port serves only the health check.
  | { readonly kind: 'socket'; readonly port?: number; readonly appToken: string };

export interface SlackSettings {
  readonly botToken: string;
  readonly delivery: SlackTransport;
  readonly policy: SlackPolicy;
  /** Overrides the base URL of the Slack Web API. */
  readonly apiUrl?: string;
}

/**
 * Reads `SLACK_BOT_TOKEN`, `SLACK_SIGNING_SECRET` and `SLACK_APP_TOKEN` (each also as `…_FILE`, the path of a file
 * that holds it), `ZONEWRIGHT_SLACK_POLICY`, `ZONEWRIGHT_SLACK_PORT` and `SLACK_API_URL`.
 *
 * @throws {ClientError} if a required variable is not set
 * @throws {InvalidInput} if the policy file is invalid
 */
export function slackSettings(env: ProcessEnvironment = process.env): SlackSettings {
  const botToken = required(env, 'SLACK_BOT_TOKEN', 'the token of the bot user (xoxb-…)');
  const policyFile = env['ZONEWRIGHT_SLACK_POLICY'];
  if (!policyFile)
    throw missing('ZONEWRIGHT_SLACK_POLICY', 'the path of the policy file (see docs/control-plane/slack.md)');
  const apiUrl = env['SLACK_API_URL'];
  if (apiUrl && !/^https?:$/.test(URL.parse(apiUrl)?.protocol ?? '')) {
    throw new ClientError('usage', `Cannot use SLACK_API_URL "${apiUrl}"`, {
      expectation: 'a URL such as https://slack-gov.com/api/',
    });
  }
  return {
    botToken,
    delivery: deliveryOf(env),
    policy: readSlackPolicy(policyFile),
    ...(apiUrl ? { apiUrl } : {}),
  };
}

/** Uses Socket Mode if an app token is set, and HTTP otherwise. */
function deliveryOf(env: ProcessEnvironment): SlackTransport {
  const appToken = readSecretFromEnv(env, 'SLACK_APP_TOKEN');
  const port = portOf(env);
  if (appToken !== undefined) return { kind: 'socket', appToken, ...(port === undefined ? {} : { port }) };
  const expected = 'the signing secret of the Slack app, or SLACK_APP_TOKEN for socket mode';
  return { kind: 'http', port: port ?? 3000, signingSecret: required(env, 'SLACK_SIGNING_SECRET', expected) };
}

function portOf(env: ProcessEnvironment): number | undefined {
  if (!env['ZONEWRIGHT_SLACK_PORT']) return undefined;
  const port = Number(env['ZONEWRIGHT_SLACK_PORT']);
  if (Number.isInteger(port) && port >= 0 && port < 65_536) return port;
  throw new ClientError('usage', `Cannot listen on port "${env['ZONEWRIGHT_SLACK_PORT']}"`, {
    expectation: 'ZONEWRIGHT_SLACK_PORT from 0 to 65535',
  });
}

function required(env: ProcessEnvironment, name: string, what: string): string {
  const value = readSecretFromEnv(env, name);
  if (value === undefined) throw missing(name, what);
  return value;
}

const missing = (name: string, what: string): ClientError =>
  new ClientError('usage', `Cannot start the Slack bot: ${name} is not set`, { expectation: what });
