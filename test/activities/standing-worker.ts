/** `node standing-worker.ts <endpoint> <bucket>`: does the activities that its parent names, all at once, as workers do. */
import { CreateVpcCommand } from '@aws-sdk/client-ec2';
import { MockActivityEnvironment } from '@temporalio/testing';
import { DefaultLogger } from '@temporalio/worker';
import { createAwsClients } from '../../activities/cloud/aws/clients.ts';
import type { Fence } from '../../domain/lock/fence.ts';
import { ADMIN, REGION } from '../sandbox/aws-front.ts';
import { changeWithin, everyActivity } from './every-activity.ts';
import { SETTINGS } from './run-effect.ts';

export interface Order {
  readonly activity: string;
  /** Without it the activity makes a VPC, and does nothing else. */
  readonly input?: object;
}
export interface Orders {
  readonly lease: Fence;
  readonly orders: readonly Order[];
}

const [endpoint = '', bucket = ''] = process.argv.slice(2);
const requestTimeoutMs = 20_000;
const clients = createAwsClients({ region: REGION, endpoint, credentials: ADMIN, requestTimeoutMs });
const { changing } = everyActivity(clients, { ...SETTINGS, bucket, requestTimeoutMs });
const makeVpc = () => clients.ec2.send(new CreateVpcCommand({ CidrBlock: '10.0.0.0/16' }));

/** Answers `it may`, or why not. */
async function perform(lease: Fence, { activity: name, input }: Order): Promise<string> {
  const activity = changing[name];
  if (activity === undefined) return `there is no "${name}"`;
  if (input === undefined) return changeWithin([name, activity], lease, makeVpc);
  const environment = new MockActivityEnvironment({}, { logger: new DefaultLogger('ERROR') });
  return environment
    .run(async () => activity({ ...input, lease }))
    .then(
      () => 'it may',
      (error: Error & { readonly type?: string }) => `${error.type}: ${error.message}`,
    );
}

process.on('message', ({ lease, orders }: Orders) => {
  const all = Promise.all(orders.map((order) => perform(lease, order)));
  void all.then((heard) => process.send?.(heard));
});
process.send?.(Object.keys(changing));
