/** Sends the notifications to `alerts.email` too. */
import { isMap, parseDocument } from 'yaml';
import type { SharedContext } from '../../../domain/control-plane/installation.ts';
import { parseArn } from '../../../domain/aws/identifiers.ts';
import { alertTopicArn } from '../../../domain/control-plane/alarms.ts';
import { NOTIFICATION_EVENTS } from '../../notify/notification.ts';

/** Adds a receiver to the text of a notification config file. An invalid file stays as it is, for `serve` to report. */
export function withEmailReceiver({ aws }: SharedContext, text = 'receivers: {}'): string {
  const document = parseDocument(text);
  if (document.errors.length > 0 || !isMap(document.get('receivers'))) return text;
  const { accountId = '' } = parseArn(aws.permissionsBoundary ?? '');
  document.setIn(['receivers', 'alerts-email'], {
    sns: { topic: alertTopicArn({ region: aws.region, accountId }) },
    events: NOTIFICATION_EVENTS.filter((event) => event !== 'done'),
  });
  return document.toString();
}
