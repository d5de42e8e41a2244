/** Sends the notifications to `alerts.email` too. */
import type { SharedContext } from '../../../domain/control-plane/installation.ts';
import { parseArn } from '../../../domain/aws/identifiers.ts';
import { alertTopicArn } from '../../../domain/control-plane/alarms.ts';
import { InvalidInput } from '../../../domain/errors.ts';
import { parseYaml } from '../../../domain/input/yaml.ts';
import { NOTIFICATION_EVENTS } from '../../notify/notification.ts';
import { notifySchema } from '../../notify/settings.ts';
import { valueAt } from '../../../domain/unknown-values.ts';

/**
 * Returns a notification config file with one more receiver. It is the machine's copy of the user's file, so it is written from
 * the values that `serve` would read. An invalid file stays as it is, for `serve` to report.
 */
export function withEmailReceiver({ aws }: SharedContext, text = 'receivers: {}'): string {
  const file = readOrUndefined(text);
  const receivers = valueAt(file, ['receivers']) ?? {};
  if (file === undefined || typeof receivers !== 'object' || Array.isArray(receivers)) return text;
  const { accountId = '' } = parseArn(aws.permissionsBoundary ?? '');
  const email = {
    sns: { topic: alertTopicArn({ region: aws.region, accountId }) },
    events: NOTIFICATION_EVENTS.filter((event) => event !== 'done'),
  };
  let name = 'alerts-email';
  for (let number = 2; name in receivers; number++) name = `alerts-email-${number}`;
  return JSON.stringify({ ...file, receivers: { ...receivers, [name]: email } }, null, 2);
}

function readOrUndefined(text: string): object | undefined {
  try {
    const file = parseYaml(text, 'the receivers of notifications', notifySchema) ?? {};
    return typeof file === 'object' ? file : undefined;
  } catch (error) {
    if (error instanceof InvalidInput) return undefined;
    throw error;
  }
}
