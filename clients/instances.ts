import type { Filter, Instance } from '@aws-sdk/client-ec2';
import { loadEc2, type AwsClients } from '../connections/aws.ts';
import { everything } from '../domain/pages.ts';

const { paginateDescribeInstances } = loadEc2();

/** Lists the EC2 instances that match the filters. */
export async function instancesWith(client: AwsClients['ec2'], Filters: Filter[]): Promise<Instance[]> {
  const pages = paginateDescribeInstances({ client }, { Filters });
  const reservations = await everything(pages, ({ Reservations }) => Reservations);
  return reservations.flatMap(({ Instances = [] }) => Instances);
}
