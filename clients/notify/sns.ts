/** Publishes a notification to an SNS topic, as the text of an email. */
import { SNS } from '@aws-sdk/client-sns';
import { notificationLines, type Notification } from './notification.ts';
import { parseArn } from '../../domain/aws/identifiers.ts';
import { awsClientConfig } from '../../connections/aws.ts';

/** SNS takes a subject of fewer than 100 characters, without line breaks or control characters. */
const subjectOf = ({ environment, text }: Notification): string =>
  `zonewright ${environment}: ${text}`.replaceAll(/[^ -~]+/g, ' ').slice(0, 99);

function nextCommand({ operation, zone }: Notification): string {
  if (operation) return `op explain ${operation.id}`;
  return zone === undefined ? 'doctor' : `zone health ${zone}`;
}

export async function publishToSns(
  TopicArn: string,
  notification: Notification,
  timeoutMs: number,
): Promise<void> {
  const sns = new SNS(awsClientConfig({ aws: { region: parseArn(TopicArn).region ?? '' } }));
  const Message = `${notificationLines(notification).join('\n')}\n\nFor the details and what to do, run: zonewright ${nextCommand(notification)}`;
  await sns
    .publish(
      { TopicArn, Subject: subjectOf(notification), Message },
      { abortSignal: AbortSignal.timeout(timeoutMs) },
    )
    .finally(() => sns.destroy());
}
