/** A child process that concurrently runs the activities that its parent sends. Arguments: `<endpoint> <bucket>`. */
import { CreateVpcCommand } from '@aws-sdk/client-ec2';
import { MockActivityEnvironment } from '@temporalio/testing';
import { DefaultLogger } from '@temporalio/worker';
import { createAwsClients } from '../../activities/cloud/aws/clients.ts';
import type { Fence } from '../../domain/lock/fence.ts';
import { ADMIN, REGION } from '../sandbox/aws-proxy-fixture.ts';
import { changeWithin, everyActivity } from './every-activity.ts';
import { SETTINGS } from './run-handler.ts';

export interface ActivityCall {
  readonly activity: string;
  /** If omitted, the activity only tries to create a VPC. */
  readonly input?: object;
}
export interface ActivityBatch {
  readonly lease: Fence;
  readonly orders: readonly ActivityCall[];
}

const [endpoint = '', bucket = ''] = process.argv.slice(2);
const requestTimeoutMs = 20_000;
const clients = createAwsClients({ region: REGION, endpoint, credentials: ADMIN, requestTimeoutMs });
const { mutations } = everyActivity(clients, { ...SETTINGS, bucket, requestTimeoutMs });
const createVpc = () => clients.ec2.send(new CreateVpcCommand({ CidrBlock: '10.0.0.0/16' }));

/** Runs one activity and returns "allowed" or the error. */
async function perform(lease: Fence, { activity: name, input }: ActivityCall): Promise<string> {
  const activity = mutations[name];
  if (activity === undefined) return `there is no "${name}"`;
  if (input === undefined) return changeWithin([name, activity], lease, createVpc);
  const environment = new MockActivityEnvironment({}, { logger: new DefaultLogger('ERROR') });
  return environment
    .run(async () => activity({ ...input, lease }))
    .then(
      () => 'allowed',
      (error: Error & { readonly type?: string }) => `${error.type}: ${error.message}`,
    );
}

process.on('message', ({ lease, orders }: ActivityBatch) => {
  const all = Promise.all(orders.map((order) => perform(lease, order)));
  void all.then((outcomes) => process.send?.(outcomes));
});
process.send?.(Object.keys(mutations));
