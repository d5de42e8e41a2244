import type { Filter, Instance } from '@aws-sdk/client-ec2';
import { loadEc2Sdk, type AwsClients } from '../../connections/aws.ts';
import { collectPages } from '../../domain/pagination.ts';

/** Lists the EC2 instances that match the filters. */
export async function describeInstances(client: AwsClients['ec2'], Filters: Filter[]): Promise<Instance[]> {
  const pages = loadEc2Sdk().paginateDescribeInstances({ client }, { Filters });
  const reservations = await collectPages(pages, ({ Reservations }) => Reservations);
  return reservations.flatMap(({ Instances = [] }) => Instances);
}
