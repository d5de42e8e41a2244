/**
 * Email subscriptions of SNS topics. An address gets nothing until its owner has confirmed, unlike in the emulator.
 * https://docs.aws.amazon.com/sns/latest/dg/sns-email-notifications.html
 * https://docs.aws.amazon.com/sns/latest/api/API_Publish.html
 */
import {
  AwsError,
  type AwsCall,
  type AwsResponse,
  type NextHandler,
  type AwsBehaviorMiddleware,
} from '../proxy/call.ts';
import type { Emulator } from '../proxy/emulator.ts';
import { xmlChild, type XmlObject, xmlItems, xmlTextOrEmpty } from '../proxy/xml.ts';

export interface Email {
  readonly to: string;
  readonly subject: string;
  readonly body: string;
}

export class EmailEmulation implements AwsBehaviorMiddleware {
  readonly name = 'email';
  readonly actions = ['sns:ListSubscriptionsByTopic', 'sns:Publish'];
  readonly sent: Email[] = [];
  readonly #emulator: Emulator;
  readonly #confirmed = new Set<unknown>();

  constructor(emulator: Emulator) {
    this.#emulator = emulator;
  }

  async apply(call: AwsCall, next: NextHandler): Promise<AwsResponse> {
    const {
      TopicArn = '',
      Subject = 'AWS Notification Message',
      Message = '',
    } = Object.fromEntries(call.params);
    if (!/^\P{Cc}{1,99}$/u.test(Subject))
      throw new AwsError('InvalidParameter', 'Invalid parameter: Subject');
    const answer = await next(call);
    if (call.action === 'Publish') await this.publish(TopicArn, Subject, Message);
    for (const one of xmlItems(xmlChild(answer.document?.fields, `${call.action}Result`), 'Subscriptions'))
      if (!this.#confirmed.has(one['SubscriptionArn'])) one['SubscriptionArn'] = 'PendingConfirmation';
    return answer;
  }

  /** Follows the links in the confirmation emails of an address. */
  async confirm(address: string): Promise<void> {
    for (const { Endpoint, SubscriptionArn } of await this.#subscriptions())
      if (Endpoint === address) this.#confirmed.add(SubscriptionArn);
  }

  async publish(topic: string, subject: string, body: string): Promise<void> {
    for (const one of await this.#subscriptions())
      if (one['TopicArn'] === topic && this.#confirmed.has(one['SubscriptionArn']))
        this.sent.push({ to: xmlTextOrEmpty(one, 'Endpoint'), subject, body });
  }

  async #subscriptions(): Promise<XmlObject[]> {
    return xmlItems(await this.#emulator.query('sns', 'ListSubscriptions'), 'Subscriptions');
  }
}
