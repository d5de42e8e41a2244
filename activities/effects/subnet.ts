import {
  CreateSubnetCidrReservationCommand,
  CreateSubnetCommand,
  DeleteSubnetCommand,
  GetSubnetCidrReservationsCommand,
  paginateDescribeSubnets,
} from '@aws-sdk/client-ec2';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { everything } from '../../domain/pages.ts';
import { deleteNamingBlockers } from '../cloud/blockers.ts';
import { unlessGone } from '../cloud/cloud-errors.ts';
import type { Clients } from '../cloud/clients.ts';
import { given, tagAtCreation } from '../cloud/tags.ts';
import { byTags } from '../frame/by-tags.ts';
import type { Effect } from '../frame/effect-types.ts';

export const subnetEffect = ({ ec2 }: Pick<Clients, 'ec2'>): Effect<PlanOf<'subnet'>, RefOf<'subnet'>> => ({
  ...byTags({
    list: (Filters, abortSignal) =>
      everything(
        paginateDescribeSubnets({ client: ec2 }, { Filters }, { abortSignal }),
        (page) => page.Subnets,
      ),
    refOf: ({ SubnetId }) => ({ id: given(SubnetId, 'SubnetId') }),
    compare: (subnet, plan: PlanOf<'subnet'>) => ({
      VPC: [subnet.VpcId, plan.vpcId],
      cidr: [subnet.CidrBlock, plan.cidr],
      'availability zone': [subnet.AvailabilityZone, plan.availabilityZone],
    }),
  }),

  async create(plan, { tags, signal }) {
    const command = new CreateSubnetCommand({
      VpcId: plan.vpcId,
      CidrBlock: plan.cidr,
      AvailabilityZone: plan.availabilityZone,
      TagSpecifications: tagAtCreation(tags, 'subnet'),
    });
    const { Subnet } = await ec2.send(command, { abortSignal: signal });
    return { id: given(Subnet?.SubnetId, 'SubnetId') };
  },

  async complete(ref, { reserved }, { signal: abortSignal }) {
    if (reserved === undefined) return ref;
    const SubnetId = ref.id;
    const { SubnetIpv4CidrReservations: there = [] } = await ec2.send(
      new GetSubnetCidrReservationsCommand({ SubnetId }),
      { abortSignal },
    );
    for (const Cidr of reserved.filter((one) => !there.some((each) => each.Cidr === one)))
      await ec2.send(
        new CreateSubnetCidrReservationCommand({ SubnetId, Cidr, ReservationType: 'explicit' }),
        { abortSignal },
      );
    return ref;
  },

  async remove(ref, _plan, { signal }) {
    await deleteNamingBlockers(ec2, { name: 'subnet-id', id: ref.id }, signal, () =>
      unlessGone(ec2.send(new DeleteSubnetCommand({ SubnetId: ref.id }), { abortSignal: signal })),
    );
  },
});
