/** In a zone without NAT, finds the security group rules that let the internet reach a director or a worker node. */
import {
  paginateDescribeInstances,
  paginateDescribeSecurityGroups,
  type EC2Client,
  type IpPermission,
} from '@aws-sdk/client-ec2';
import { collectPages } from '../../connections/pagination.ts';
import { parseCidr } from '../../domain/network/cidr.ts';
import { chunksOf } from '../../domain/pagination.ts';
import { isPrivateCidr } from '../../domain/zone/spec/fields.ts';
import type { ManifestEntry } from '../../domain/zone/state/zone-manifest.ts';

/** EC2's limit on the values of a request's filters. */
const FILTER_VALUES = 200;

/** A border gets its address later, so only the machines of a zone without NAT are launched with one. */
const isLaunchedPublic = ({ kind, plan }: Pick<ManifestEntry, 'kind' | 'plan'>): boolean =>
  kind === 'instance' && (plan as { readonly publicIp?: boolean }).publicIp === true;

/** Reads the groups that the machines have now, because a user or a controller can attach others. */
export async function describeExposure(
  ec2: EC2Client,
  made: readonly Pick<ManifestEntry, 'kind' | 'plan' | 'ref'>[],
  abortSignal: AbortSignal,
): Promise<string[]> {
  const ids = made.filter(isLaunchedPublic).flatMap(({ ref }) => ref?.id ?? []);
  const groupIds = new Set<string>();
  for (const Values of chunksOf(ids, FILTER_VALUES)) {
    const Filters = [{ Name: 'instance-id', Values }];
    const pages = paginateDescribeInstances({ client: ec2 }, { Filters }, { abortSignal });
    const reservations = await collectPages(pages, (page) => page.Reservations);
    for (const one of reservations.flatMap(({ Instances = [] }) => Instances))
      for (const { GroupId } of one.NetworkInterfaces?.[0]?.Groups ?? one.SecurityGroups ?? [])
        if (GroupId !== undefined) groupIds.add(GroupId);
  }
  const lines: string[] = [];
  for (const Values of chunksOf([...groupIds], FILTER_VALUES)) {
    const Filters = [{ Name: 'group-id', Values }];
    const pages = paginateDescribeSecurityGroups({ client: ec2 }, { Filters }, { abortSignal });
    for (const { GroupId, IpPermissions = [] } of await collectPages(pages, (page) => page.SecurityGroups))
      for (const rule of IpPermissions.flatMap(publicRulesOf))
        lines.push(`security group ${GroupId} admits ${rule} to machines with a public address`);
  }
  return lines;
}

function publicRulesOf(permission: IpPermission): string[] {
  const { IpProtocol = '-1', FromPort, ToPort, IpRanges = [], PrefixListIds = [] } = permission;
  const ports = FromPort === ToPort ? FromPort : `${FromPort}-${ToPort}`;
  const traffic = IpProtocol === '-1' ? 'all traffic' : [IpProtocol, ports ?? []].flat().join(' ');
  return [
    ...IpRanges.flatMap(({ CidrIp }) => (CidrIp && !isPrivateCidr(parseCidr(CidrIp)) ? CidrIp : [])),
    ...PrefixListIds.map(({ PrefixListId }) => `prefix list ${PrefixListId}`),
  ].map((source) => `${traffic} from ${source}`);
}
