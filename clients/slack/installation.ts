/** Reads and tries the Slack settings of an installed control plane, on the administrator's computer. */
import { webApi } from '@slack/bolt';
import { parse } from '../../domain/input/parse.ts';
import { policySchema, readSlackPolicy, type SlackPolicy } from './policy.ts';
import type { ServerSettings } from '../../domain/control-plane/installation.ts';
import { ClientError } from '../../connections/errors.ts';
import { outboundFetch } from '../../connections/proxy.ts';
import type { Output } from '../terminal/output.ts';
import { canAsk, askSecret } from '../terminal/confirm.ts';
import { readSecretFromEnv } from '../secret.ts';
import { verifyChannelAccess } from './bot.ts';

export interface SlackOptions {
  readonly channel?: string;
  readonly users?: readonly string[];
  readonly policy?: string;
}

type Installed = NonNullable<ServerSettings['slack']>;

/** Accepts an id, or the link that Slack copies for a channel or a profile. */
const idIn = (text: string): string => /\/(?:archives|team)\/(\w+)/.exec(text)?.[1] ?? text;

function policyOf({ channel, users, policy }: SlackOptions, present: Installed | undefined): SlackPolicy {
  if (policy !== undefined) return readSlackPolicy(policy);
  if (present === undefined && (channel === undefined || users === undefined))
    throw new ClientError('usage', 'Cannot tell where the Slack bot posts, and who may use it', {
      expectation: '--channel and --users, or --policy',
    });
  const ids = users?.flatMap((text) => text.split(',')).map(idIn);
  const isGroup = (id: string): boolean => id.startsWith('S');
  const rules = ids && [
    { users: ids.filter((id) => !isGroup(id)), groups: ids.filter(isGroup), start: ['*'], decide: ['*'] },
  ];
  const wanted = {
    ...present?.policy,
    ...(channel !== undefined && { channel: idIn(channel) }),
    ...(rules && { rules }),
  };
  return parse(policySchema, wanted, '--channel and --users');
}

const TOKENS = {
  SLACK_BOT_TOKEN: { prefix: 'xoxb-', what: 'the bot token, under OAuth & Permissions' },
  SLACK_APP_TOKEN: {
    prefix: 'xapp-',
    what: 'an app-level token with connections:write, under Basic Information',
  },
} as const;

async function tokenOf(
  output: Output,
  name: keyof typeof TOKENS,
  present: string | undefined,
): Promise<string> {
  const { prefix, what } = TOKENS[name];
  const prompt = `Paste ${what} (${present === undefined ? `${prefix}…` : 'Enter keeps the present one'}): `;
  const given = readSecretFromEnv(process.env, name) ?? (canAsk(output) ? await askSecret(prompt) : '');
  const token = given.trim() || present;
  if (token?.startsWith(prefix) && /^[\w-]+$/.test(token)) return token;
  throw new ClientError(
    'usage',
    `Cannot use ${name}: it is ${token === undefined ? 'not set' : 'not such a token'}`,
    {
      expectation: `${what} (${prefix}…)`,
    },
  );
}

const clientFor = (token: string): webApi.WebClient =>
  new webApi.WebClient(token, {
    fetch: outboundFetch,
    slackApiUrl: process.env['SLACK_API_URL'] || 'https://slack.com/api/',
    timeout: 30_000,
    retryConfig: { retries: 1 },
  });

const rejection =
  (name: keyof typeof TOKENS) =>
  (cause: unknown): never => {
    throw new ClientError('usage', `Cannot connect to Slack with ${name}`, {
      cause,
      expectation: TOKENS[name].what,
    });
  };

/** Changes nothing. What the user does not give stays as it is. */
export async function readSlackInstallation(
  output: Output,
  options: SlackOptions,
  present: Installed | undefined,
): Promise<Installed> {
  const policy = policyOf(options, present);
  const botToken = await tokenOf(output, 'SLACK_BOT_TOKEN', present?.botToken);
  const appToken = await tokenOf(output, 'SLACK_APP_TOKEN', present?.appToken);
  await clientFor(botToken).auth.test().catch(rejection('SLACK_BOT_TOKEN'));
  await clientFor(appToken).apps.connections.open().catch(rejection('SLACK_APP_TOKEN'));
  return { botToken, appToken, policy };
}

/** @throws {ClientError} for a private channel to which the bot was not invited */
export async function joinSlackChannel({ botToken, policy }: Installed): Promise<void> {
  const slack = clientFor(botToken);
  const channel = String(policy['channel']);
  // Only public channels can be joined. The next call decides.
  await slack.conversations.join({ channel }).catch(() => undefined);
  await verifyChannelAccess(slack, channel);
}
