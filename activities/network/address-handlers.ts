import {
  AllocateAddressCommand,
  AssociateAddressCommand,
  CreateNetworkInterfaceCommand,
  DeleteNetworkInterfaceCommand,
  DescribeAddressesCommand,
  DisassociateAddressCommand,
  paginateDescribeNetworkInterfaces,
  ReleaseAddressCommand,
  type Address,
} from '@aws-sdk/client-ec2';
import { collectPages } from '../../connections/pagination.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { undefinedIfNotFound, ignoreNotFound } from '../cloud/aws/errors.ts';
import { describeDifferences, requireAwsResponseField, tagSpecificationsFor } from '../cloud/aws/tags.ts';
import { tagLookupMethods } from '../runtime/by-tags.ts';
import type { ResourceHandler } from '../runtime/handler-types.ts';

export function elasticIpHandler({
  ec2,
}: Pick<WorkerAwsClients, 'ec2'>): ResourceHandler<PlanOf<'elastic-ip'>, RefOf<'elastic-ip'>> {
  const refOf = (address: { AllocationId?: string | undefined; PublicIp?: string | undefined }) => ({
    id: requireAwsResponseField(address.AllocationId, 'AllocationId'),
    publicIp: requireAwsResponseField(address.PublicIp, 'PublicIp'),
  });
  return {
    ...tagLookupMethods<Address, PlanOf<'elastic-ip'>, RefOf<'elastic-ip'>>({
      list: async (Filters, abortSignal) =>
        (await ec2.send(new DescribeAddressesCommand({ Filters }), { abortSignal })).Addresses ?? [],
      refOf,
      compare: ({ Domain = 'vpc' }) => ({ domain: [Domain, 'vpc'] }),
    }),

    async create(_plan, { tags, signal }) {
      const command = new AllocateAddressCommand({
        Domain: 'vpc',
        TagSpecifications: tagSpecificationsFor(tags, 'elastic-ip'),
      });
      return refOf(await ec2.send(command, { abortSignal: signal }));
    },

    /** Releases the Elastic IP. EC2 refuses while it is in use, so the resource that uses it must be deleted first. */
    async remove(ref, _plan, { signal }) {
      const command = new ReleaseAddressCommand({ AllocationId: ref.id });
      await ignoreNotFound(ec2.send(command, { abortSignal: signal }));
    },
  };
}

/** Handler for Elastic IP associations. An address has at most one, so the allocation id identifies it. */
export const elasticIpAssociationHandler = ({
  ec2,
}: Pick<WorkerAwsClients, 'ec2'>): ResourceHandler<
  PlanOf<'elastic-ip-association'>,
  RefOf<'elastic-ip-association'>
> => ({
  async describe(plan, { signal }) {
    const command = new DescribeAddressesCommand({ AllocationIds: [plan.allocationId] });
    const answer = await undefinedIfNotFound(ec2.send(command, { abortSignal: signal }));
    const address = answer?.Addresses?.[0];
    if (!address?.AssociationId) return [];
    const mismatch = describeDifferences({
      'network interface': [address.NetworkInterfaceId, plan.networkInterfaceId],
    });
    return [{ ref: { id: address.AssociationId }, owned: mismatch.length === 0, attempt: 0, mismatch }];
  },

  async create(plan, { signal }) {
    const command = new AssociateAddressCommand({
      AllocationId: plan.allocationId,
      NetworkInterfaceId: plan.networkInterfaceId,
      // Never take over an address that is in use elsewhere, as that would divert its traffic.
      AllowReassociation: false,
    });
    const { AssociationId } = await ec2.send(command, { abortSignal: signal });
    return { id: requireAwsResponseField(AssociationId, 'AssociationId') };
  },

  async remove(ref, _plan, { signal }) {
    const command = new DisassociateAddressCommand({ AssociationId: ref.id });
    await ignoreNotFound(ec2.send(command, { abortSignal: signal }));
  },

  leftovers: 'with its parent',
});

type Plan = PlanOf<'network-interface'>;

export const networkInterfaceHandler = ({
  ec2,
}: Pick<WorkerAwsClients, 'ec2'>): ResourceHandler<Plan, RefOf<'network-interface'>> => ({
  ...tagLookupMethods({
    list: async (Filters, abortSignal) => {
      const pages = paginateDescribeNetworkInterfaces({ client: ec2 }, { Filters }, { abortSignal });
      const all = await collectPages(pages, (page) => page.NetworkInterfaces);
      // Skip interfaces created by a launch: they have the instance's tags and are deleted with it.
      return all
        .filter(({ Attachment }) => Attachment?.DeleteOnTermination !== true)
        .map(({ TagSet, ...one }) => ({ ...one, Tags: TagSet }));
    },
    refOf: ({ NetworkInterfaceId }) => ({
      id: requireAwsResponseField(NetworkInterfaceId, 'NetworkInterfaceId'),
    }),
    compare: ({ SubnetId, PrivateIpAddress, Groups = [] }, plan: Plan) => ({
      subnet: [SubnetId, plan.subnetId],
      address: [PrivateIpAddress, plan.privateIp],
      'security groups': [
        Groups.map(({ GroupId = '' }) => GroupId).toSorted(),
        plan.securityGroupIds.toSorted(),
      ],
    }),
  }),

  async create({ subnetId, privateIp, securityGroupIds }, { tags, token, signal }) {
    const command = new CreateNetworkInterfaceCommand({
      SubnetId: subnetId,
      PrivateIpAddress: privateIp,
      Groups: securityGroupIds,
      ClientToken: token,
      TagSpecifications: tagSpecificationsFor(tags, 'network-interface'),
    });
    const { NetworkInterface } = await ec2.send(command, { abortSignal: signal });
    return { id: requireAwsResponseField(NetworkInterface?.NetworkInterfaceId, 'NetworkInterfaceId') };
  },

  /** Deletes the network interface. EC2 refuses while it is attached, so its instance must be terminated first. */
  async remove({ id }, _plan, { signal }) {
    const command = new DeleteNetworkInterfaceCommand({ NetworkInterfaceId: id });
    await ignoreNotFound(ec2.send(command, { abortSignal: signal }));
  },
});
