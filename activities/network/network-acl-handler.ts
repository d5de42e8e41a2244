import {
  CreateNetworkAclCommand,
  CreateNetworkAclEntryCommand,
  DeleteNetworkAclCommand,
  paginateDescribeNetworkAcls,
  ReplaceNetworkAclAssociationCommand,
  type EC2Client,
  type Filter,
  type NetworkAcl,
  type NetworkAclAssociation,
  type NetworkAclEntry,
} from '@aws-sdk/client-ec2';
import { NotYet } from '../../domain/errors.ts';
import { collectPages } from '../../connections/pagination.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { undefinedIfNotFound, ignoreNotFound } from '../cloud/aws/errors.ts';
import { requireAwsResponseField, tagSpecificationsFor } from '../cloud/aws/tags.ts';
import { tagLookupMethods } from '../runtime/by-tags.ts';
import type { ResourceHandler } from '../runtime/handler-types.ts';

type Plan = PlanOf<'network-acl'>;

/** Handler for network ACLs. A subnet always has one ACL, so subnets move from the VPC's default ACL and back. */
export const networkAclHandler = ({
  ec2,
}: Pick<WorkerAwsClients, 'ec2'>): ResourceHandler<Plan, RefOf<'network-acl'>> => ({
  ...tagLookupMethods({
    list: (Filters, signal) => list(ec2, { Filters }, signal),
    refOf: ({ NetworkAclId }) => ({ id: requireAwsResponseField(NetworkAclId, 'NetworkAclId') }),
    compare: (acl, plan: Plan) => ({
      VPC: [acl.VpcId, plan.vpcId],
      'unplanned entries': [subtract(entriesOf(acl), planned(plan)).map(textOf), []],
    }),
    lacks: (acl, plan) => [
      ...subtract(planned(plan), entriesOf(acl)).map(textOf),
      ...unassociatedSubnets(acl, plan),
    ],
  }),

  async create(plan, { tags, signal }) {
    const command = new CreateNetworkAclCommand({
      VpcId: plan.vpcId,
      TagSpecifications: tagSpecificationsFor(tags, 'network-acl'),
    });
    const { NetworkAcl: created } = await ec2.send(command, { abortSignal: signal });
    return { id: requireAwsResponseField(created?.NetworkAclId, 'NetworkAclId') };
  },

  /** Adds the entries before associating subnets, because an empty ACL blocks all traffic. */
  async complete(ref, plan, { signal }) {
    const all = await list(ec2, inVpc(plan.vpcId), signal);
    const own = all.find(({ NetworkAclId }) => NetworkAclId === ref.id);
    const wanted = own === undefined ? [] : unassociatedSubnets(own, plan);
    const associations = all
      .flatMap(({ Associations = [] }) => Associations)
      .filter(({ SubnetId = '' }) => wanted.includes(SubnetId));
    if (own === undefined || associations.length < wanted.length)
      throw new NotYet(`waiting until network ACL "${ref.id}" and its subnets are visible in EC2`, 500);
    for (const entry of subtract(planned(plan), entriesOf(own)))
      await ec2.send(new CreateNetworkAclEntryCommand({ NetworkAclId: ref.id, ...entry }), {
        abortSignal: signal,
      });
    await move(ec2, associations, ref.id, signal);
    return ref;
  },

  async remove(ref, _plan, { signal }) {
    const [own] = await list(ec2, { NetworkAclIds: [ref.id] }, signal);
    if (own?.Associations?.length) {
      const defaultAcl = (await list(ec2, inVpc(requireAwsResponseField(own.VpcId, 'VpcId')), signal)).find(
        ({ IsDefault }) => IsDefault,
      );
      await ignoreNotFound(
        move(
          ec2,
          own.Associations,
          requireAwsResponseField(defaultAcl?.NetworkAclId, 'NetworkAclId'),
          signal,
        ),
      );
    }
    await ignoreNotFound(
      ec2.send(new DeleteNetworkAclCommand({ NetworkAclId: ref.id }), { abortSignal: signal }),
    );
  },
});

const inVpc = (id: string) => ({ Filters: [{ Name: 'vpc-id', Values: [id] }] });

async function list(
  ec2: EC2Client,
  request: { Filters?: Filter[]; NetworkAclIds?: string[] },
  abortSignal: AbortSignal,
) {
  const pages = paginateDescribeNetworkAcls({ client: ec2 }, request, { abortSignal });
  return (await undefinedIfNotFound(collectPages(pages, ({ NetworkAcls }) => NetworkAcls))) ?? [];
}

async function move(
  ec2: EC2Client,
  associations: readonly NetworkAclAssociation[],
  NetworkAclId: string,
  abortSignal: AbortSignal,
) {
  for (const { NetworkAclAssociationId: AssociationId } of associations)
    await ec2.send(new ReplaceNetworkAclAssociationCommand({ AssociationId, NetworkAclId }), { abortSignal });
}

const unassociatedSubnets = ({ Associations = [] }: NetworkAcl, { subnetIds }: Plan): string[] =>
  subnetIds.filter((id) => !Associations.some(({ SubnetId }) => SubnetId === id));

const PROTOCOLS = { all: '-1', tcp: '6', udp: '17' };
/** Entries from this rule number on are EC2's built-in deny-all rules. */
const FIRST_BUILT_IN_RULE = 32_767;

const entriesOf = ({ Entries = [] }: NetworkAcl) =>
  Entries.filter(({ RuleNumber = 0 }) => RuleNumber < FIRST_BUILT_IN_RULE);

const planned = (plan: Plan) =>
  (['ingress', 'egress'] as const).flatMap((direction) =>
    plan[direction].map(({ action, cidr, protocol, ports: [From, To] = [0, 65_535] }, at) => ({
      Egress: direction === 'egress',
      RuleNumber: 100 * (at + 1),
      RuleAction: action,
      CidrBlock: cidr,
      Protocol: PROTOCOLS[protocol],
      ...(protocol === 'all' ? {} : { PortRange: { From, To } }),
    })),
  );

function textOf({ Egress, RuleNumber, RuleAction, Protocol, PortRange, CidrBlock }: NetworkAclEntry): string {
  const what =
    Protocol === PROTOCOLS.all ? 'all' : `protocol ${Protocol} ${PortRange?.From}-${PortRange?.To}`;
  return `${RuleNumber}: ${RuleAction} ${what} ${Egress ? 'to' : 'from'} ${CidrBlock}`;
}

const subtract = <E extends NetworkAclEntry>(some: readonly E[], others: readonly NetworkAclEntry[]): E[] =>
  some.filter((entry) => !others.map(textOf).includes(textOf(entry)));
