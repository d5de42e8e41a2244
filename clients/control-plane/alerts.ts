/** Keeps the SNS topic and the CloudWatch alarms of `alerts.email`. */
import { CloudWatch } from '@aws-sdk/client-cloudwatch';
import { paginateListSubscriptionsByTopic, SNS, type Subscription } from '@aws-sdk/client-sns';
import { ALARM_RULE, ALARMS, alertTopicArn, ALERT_TOPIC } from '../../domain/control-plane/alarms.ts';
import type { ControlPlaneAccount } from './installer.ts';
import { sharedContextOf, type Deployment } from '../../domain/control-plane/installation.ts';
import { readSettings } from '../../connections/control-plane/documents.ts';
import type { Bucket } from '../../connections/control-plane/sealed-objects.ts';
import { collectPages } from '../../connections/pagination.ts';
import { awsClientConfig } from '../../connections/aws.ts';

export const ALERT_ACTIONS = [
  'cloudwatch:DeleteAlarms',
  'cloudwatch:DescribeAlarms',
  'cloudwatch:PutMetricAlarm',
  'sns:CreateTopic',
  'sns:DeleteTopic',
  'sns:ListSubscriptionsByTopic',
  'sns:Subscribe',
  'sns:Unsubscribe',
];

type Account = Pick<ControlPlaneAccount, 'context' | 'aws' | 'caller'>;

interface Clients {
  readonly sns: SNS;
  readonly cloudWatch: CloudWatch;
  readonly TopicArn: string;
}

const AlarmNames = ALARMS.map(({ AlarmName }) => AlarmName);

function withClients<T>(
  { context, aws, caller }: Account,
  body: (clients: Clients) => Promise<T>,
): Promise<T> {
  const config = { ...awsClientConfig(context), credentials: aws.sts.config.credentials };
  const sns = new SNS(config);
  const cloudWatch = new CloudWatch(config);
  return body({
    sns,
    cloudWatch,
    TopicArn: alertTopicArn({ ...caller, region: context.aws.region }),
  }).finally(() => {
    sns.destroy();
    cloudWatch.destroy();
  });
}

/** An unconfirmed or cancelled subscription has a word in place of its ARN. */
async function findConfirmed({ sns, TopicArn }: Clients, email: string): Promise<Subscription | undefined> {
  const all = await collectPages(
    paginateListSubscriptionsByTopic({ client: sns }, { TopicArn }),
    (page) => page.Subscriptions,
  );
  return all.find(
    ({ Endpoint, SubscriptionArn }) => Endpoint === email && SubscriptionArn?.startsWith('arn:'),
  );
}

export const alertEmailOf = async (
  store: Bucket,
  deployment: Deployment | undefined,
): Promise<string | undefined> =>
  deployment && sharedContextOf(await readSettings(store, deployment)).alerts?.email;

/** Subscriptions that a user has added to the topic stay, for as long as there is an address. */
export const changeAlertEmail = (
  account: Account,
  before: string | undefined,
  email: string | undefined,
): Promise<void> =>
  withClients(account, async (clients) => {
    const { sns, cloudWatch, TopicArn } = clients;
    if (email === undefined) {
      if (before === undefined) return;
      const { MetricAlarms = [] } = await cloudWatch.describeAlarms({ AlarmNames });
      for (const { AlarmName = '' } of MetricAlarms)
        await cloudWatch.deleteAlarms({ AlarmNames: [AlarmName] });
      await sns.deleteTopic({ TopicArn });
      return;
    }
    await sns.createTopic({ Name: ALERT_TOPIC });
    if (!(await findConfirmed(clients, email)))
      await sns.subscribe({ TopicArn, Protocol: 'email', Endpoint: email });
    for (const alarm of ALARMS)
      await cloudWatch.putMetricAlarm({
        ...ALARM_RULE,
        ...alarm,
        AlarmActions: [TopicArn],
        OKActions: [TopicArn],
      });
    const former = before !== undefined && before !== email && (await findConfirmed(clients, before));
    if (former) await sns.unsubscribe({ SubscriptionArn: former.SubscriptionArn });
  });

const UPDATE = '"zonewright control-plane update"';

export const NO_ALERT_EMAIL = `no alarm would tell you that the control plane or the backups have stopped; set "alerts.email" in the context, and run ${UPDATE}`;

/** Says why an alarm would reach no person. */
export async function alertWarnings(account: Account, email: string | undefined): Promise<string[]> {
  if (email === undefined) return [NO_ALERT_EMAIL];
  return withClients(account, async (clients) => {
    const { MetricAlarms = [] } = await clients.cloudWatch.describeAlarms({ AlarmNames });
    const working = MetricAlarms.filter(
      ({ ActionsEnabled, AlarmActions }) => ActionsEnabled && AlarmActions?.includes(clients.TopicArn),
    );
    if (working.length < ALARMS.length)
      return [`an alarm is missing or turned off in CloudWatch; run ${UPDATE}`];
    if (await findConfirmed(clients, email)) return [];
    return [
      `${email} gets no alerts until you follow the link in the email from AWS Notifications; ${UPDATE} sends that email again`,
    ];
  });
}
