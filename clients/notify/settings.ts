/** The config file of `zonewright notify`: receivers, their event filters and their quiet hours. */
import { z } from 'zod';
import { InvalidInput } from '../../domain/errors.ts';
import { operations } from '../../domain/operations.ts';
import { parse } from '../../domain/input/parse.ts';
import { zoneNameSchema } from '../../domain/zone/spec/zone-names.ts';
import { readSecretFromEnv, type ProcessEnvironment } from '../secret.ts';
import { readYamlFile } from '../../planning/input/yaml-file.ts';
import { NOTIFICATION_EVENTS } from './notification.ts';
import { attachedClusterNameSchema } from '../../domain/attached-cluster.ts';
import {
  ambiguousTimeZoneProblem,
  canonicalTimeZone,
  TIME_OF_DAY,
  timeOfDayMs,
} from '../../domain/local-time.ts';
import { printWarningOnce } from '../../connections/warnings.ts';

const time = z.string().regex(TIME_OF_DAY, 'a time of day, e.g. "22:00"');

const quietHours = z
  .strictObject({
    from: time,
    to: time,
    timeZone: z
      .string()
      .refine((name) => canonicalTimeZone(name) !== undefined, 'a time zone, e.g. "Europe/Berlin"')
      .default('UTC')
      .meta({ description: 'IANA time zone of "from" and "to".' }),
  })
  .refine(({ from, to }) => timeOfDayMs(from) !== timeOfDayMs(to), {
    path: ['to'],
    error: 'a time different from "from"',
  });

const url = z
  .url({ protocol: /^https?$/, error: 'a URL, e.g. "https://example.com/zonewright"' })
  .regex(/^[^/]*\/\/[^/?#@]*([/?#]|$)/, 'a URL without user and password');

const variable = z
  .string()
  .regex(
    /^[A-Z][A-Z0-9_]*$/,
    'the name of an environment variable, e.g. "ON_CALL_SECRET", not the secret itself',
  )
  .meta({
    description:
      'Name of the environment variable that holds the secret. Alternatively, set <name>_FILE to the path of a file that holds it.',
  });

const receiver = z
  .strictObject({
    webhook: z.strictObject({ url, secret: variable }).exactOptional(),
    slack: z
      .strictObject({ secret: variable })
      .exactOptional()
      .meta({ description: 'A Slack incoming webhook. The secret is its URL.' }),
    sns: z
      .strictObject({
        topic: z.string().regex(/^arn:[\w-]+:sns:[\w-]+:\d{12}:[\w-]+$/, 'the ARN of a standard SNS topic'),
      })
      .exactOptional()
      .meta({ description: "An SNS topic, for email. It is used with the AWS SDK's default credentials." }),
    command: z
      .array(z.string().min(1))
      .min(1)
      .exactOptional()
      .meta({ description: 'A program and its arguments; it reads the notification from stdin.' }),
    events: z
      .array(z.enum(NOTIFICATION_EVENTS))
      .min(1)
      .default(NOTIFICATION_EVENTS.filter((event) => event !== 'done' && event !== 'outdated'))
      .meta({ description: 'Events to send. Default: all except "done" and "outdated".' }),
    zones: z
      .array(zoneNameSchema)
      .min(1)
      .exactOptional()
      .meta({ description: 'Send only events of these zones, and of "clusters".' }),
    clusters: z
      .array(attachedClusterNameSchema)
      .min(1)
      .exactOptional()
      .meta({ description: 'Send only events of these attached clusters, and of "zones".' }),
    types: z
      .array(z.enum(Object.keys(operations)))
      .min(1)
      .exactOptional()
      .meta({ description: 'Send only events of these operation types.' }),
    quietHours: quietHours.exactOptional().meta({
      description:
        'Daily period in which notifications are held. They are sent afterwards, unless the condition has cleared.',
    }),
  })
  .refine(({ webhook, slack, sns, command }) => [webhook, slack, sns, command].filter(Boolean).length === 1, {
    error: 'one of "webhook", "slack", "sns" and "command"',
  });

export const notifySchema = z.strictObject({
  receivers: z
    .record(z.string().regex(/^[\w-]+$/, 'letters, digits, "-" and "_"'), receiver)
    .refine((all) => Object.keys(all).length > 0, 'at least one receiver'),
});

/** A configured receiver with its secret: `key` signs webhook requests; `slackUrl` is the Slack webhook URL. */
export type NotificationReceiver = z.output<typeof receiver> & {
  readonly name: string;
  readonly key?: Buffer;
  readonly slackUrl?: string;
};

/**
 * Reads the notification receivers from a config file, and their secrets from the environment.
 *
 * @throws {InvalidInput} if the file or a secret is invalid; the error names a secret's variable, never its value
 * @throws {ClientError} if a `_FILE` variable names a file that does not exist
 */
export async function readNotificationReceivers(
  path: string,
  env: ProcessEnvironment = process.env,
): Promise<NotificationReceiver[]> {
  const file = parse(
    notifySchema,
    await readYamlFile(path, 'the receivers of notifications', notifySchema),
    path,
  );
  return Object.entries(file.receivers).map(([name, one]) => {
    // A refusal would stop all notifications after an upgrade.
    const problem = one.quietHours && ambiguousTimeZoneProblem(one.quietHours.timeZone);
    if (problem) printWarningOnce(`receivers.${name}.quietHours.timeZone: use ${problem}`);
    const refusal = (transport: 'webhook' | 'slack', value: string, what: string) => {
      const expected = `an environment variable set to ${what}`;
      return new InvalidInput(path, [{ path: `receivers.${name}.${transport}.secret`, value, expected }]);
    };
    if (one.webhook) {
      const key = keyOf(readSecretFromEnv(env, one.webhook.secret));
      if (key) return { ...one, name, key };
      const what = '"whsec_" and 24 to 64 bytes in base64: echo "whsec_$(openssl rand -base64 32)"';
      throw refusal('webhook', one.webhook.secret, what);
    }
    if (one.slack) {
      const { data: slackUrl } = url.safeParse(readSecretFromEnv(env, one.slack.secret));
      if (slackUrl) return { ...one, name, slackUrl };
      throw refusal('slack', one.slack.secret, 'the URL of a Slack incoming webhook');
    }
    return { ...one, name };
  });
}

/** Decodes a secret in the Standard Webhooks format. */
function keyOf(text = ''): Buffer | undefined {
  const [, encoded = ''] = /^whsec_([A-Za-z0-9+/]+={0,2})$/.exec(text) ?? [];
  const key = Buffer.from(encoded, 'base64');
  return key.length >= 24 && key.length <= 64 ? key : undefined;
}
