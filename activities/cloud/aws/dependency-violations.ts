import {
  paginateDescribeNetworkInterfaces,
  type EC2Client,
  type NetworkInterface,
} from '@aws-sdk/client-ec2';
import { NotYet } from '../../../domain/errors.ts';
import { collectPages } from '../../../connections/pagination.ts';
import { cloudErrorCode } from './errors.ts';

/** A VPC, subnet or security group, as the EC2 filter that finds its network interfaces. */
interface InterfaceFilter {
  readonly name: 'vpc-id' | 'subnet-id' | 'group-id';
  readonly id: string;
}

const DELAY_MS = 5_000;

/**
 * Deletes a VPC, subnet or security group. On `DependencyViolation`, the error lists the blocking network interfaces
 * and their owners, because load balancers and other services leave interfaces behind that lack zonewright's tags.
 *
 * @throws {NotYet} while the resource has dependencies
 */
export async function deleteOrReportBlockers(
  ec2: EC2Client,
  filter: InterfaceFilter,
  signal: AbortSignal,
  run: () => Promise<unknown>,
): Promise<void> {
  try {
    await run();
  } catch (error) {
    if (cloudErrorCode(error) !== 'DependencyViolation') throw error;
    const Filters = [{ Name: filter.name, Values: [filter.id] }];
    const pages = paginateDescribeNetworkInterfaces({ client: ec2 }, { Filters }, { abortSignal: signal });
    const found = await collectPages(pages, ({ NetworkInterfaces }) => NetworkInterfaces);
    const blockers = found.map(describeInterface);
    const reason = blockers.length > 0 ? blockers.join('; ') : (error as Error).message;
    throw new NotYet(`Cannot delete "${filter.id}" yet: ${reason}`, DELAY_MS, {
      blockers: found.map(({ NetworkInterfaceId }) => NetworkInterfaceId),
    });
  }
}

function describeInterface(found: NetworkInterface): string {
  const user = found.Attachment?.InstanceId ?? found.Attachment?.InstanceOwnerId ?? found.RequesterId;
  const words = [
    `network interface "${found.NetworkInterfaceId}"`,
    found.Description ? `(${found.Description})` : '',
    `owned by "${found.RequesterId ?? found.OwnerId ?? 'unknown'}"`,
    user === undefined ? '' : `is used by "${user}"`,
  ];
  return words.filter((word) => word !== '').join(' ');
}
