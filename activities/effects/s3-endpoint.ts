import {
  CreateVpcEndpointCommand,
  DeleteVpcEndpointsCommand,
  paginateDescribeVpcEndpoints,
} from '@aws-sdk/client-ec2';
import { ZonewrightError } from '../../domain/errors.ts';
import { everything } from '../../domain/pages.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { orAbsent } from '../cloud/cloud-errors.ts';
import type { Clients } from '../cloud/clients.ts';
import { given, tagAtCreation } from '../cloud/tags.ts';
import { byTags } from '../frame/by-tags.ts';
import type { Effect } from '../frame/effect-types.ts';

/** Of all partitions; only interface endpoints have other names in some. */
const serviceOf = ({ region }: PlanOf<'s3-endpoint'>): string => `com.amazonaws.${region}.s3`;

export const s3EndpointEffect = ({
  ec2,
}: Pick<Clients, 'ec2'>): Effect<PlanOf<'s3-endpoint'>, RefOf<'s3-endpoint'>> => ({
  ...byTags({
    list: async (Filters, abortSignal) => {
      const pages = paginateDescribeVpcEndpoints({ client: ec2 }, { Filters }, { abortSignal });
      const endpoints = await everything(pages, ({ VpcEndpoints }) => VpcEndpoints);
      return endpoints.filter(({ State = '' }) => State.toLowerCase() !== 'deleted');
    },
    refOf: ({ VpcEndpointId }) => ({ id: given(VpcEndpointId, 'VpcEndpointId') }),
    compare: ({ VpcId, ServiceName, RouteTableIds = [] }, plan: PlanOf<'s3-endpoint'>) => ({
      VPC: [VpcId, plan.vpcId],
      service: [ServiceName, serviceOf(plan)],
      'route tables': [RouteTableIds.toSorted(), plan.routeTableIds.toSorted()],
    }),
    isLeaving: ({ State = '' }) => State.toLowerCase() === 'deleting',
  }),

  async create(plan, { tags, token, signal }) {
    const command = new CreateVpcEndpointCommand({
      VpcEndpointType: 'Gateway',
      VpcId: plan.vpcId,
      ServiceName: serviceOf(plan),
      RouteTableIds: plan.routeTableIds,
      ClientToken: token,
      TagSpecifications: tagAtCreation(tags, 'vpc-endpoint'),
    });
    const { VpcEndpoint } = await ec2.send(command, { abortSignal: signal });
    return { id: given(VpcEndpoint?.VpcEndpointId, 'VpcEndpointId') };
  },

  /** EC2 answers with what it refused instead of refusing the request. */
  async remove(ref, _plan, { signal }) {
    const command = new DeleteVpcEndpointsCommand({ VpcEndpointIds: [ref.id] });
    const { Unsuccessful = [] } = (await orAbsent(ec2.send(command, { abortSignal: signal }))) ?? {};
    const refused = Unsuccessful.find(({ Error: why }) => !why?.Code?.endsWith('NotFound'))?.Error;
    if (refused !== undefined)
      throw new ZonewrightError(
        'CloudRefused',
        `Cannot delete "${ref.id}": ${refused.Code}: ${refused.Message}`,
      );
  },
});
