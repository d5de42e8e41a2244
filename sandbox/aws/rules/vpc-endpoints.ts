/**
 * Deleting a missing VPC endpoint is not an error: the request succeeds and lists the id under `unsuccessful`.
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_DeleteVpcEndpoints.html
 */
import {
  deleteParams,
  ec2Response,
  parseListParameter,
  isSuccessResponse,
  type AwsBehaviorMiddleware,
} from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlItems } from '../proxy/xml.ts';

export function vpcEndpointEmulation(world: SimulatedAccount): AwsBehaviorMiddleware {
  return {
    name: 'vpc-endpoints',
    actions: ['ec2:DeleteVpcEndpoints'],
    async apply(call, next) {
      const known = xmlItems(await world.read('DescribeVpcEndpoints'), 'vpcEndpointSet');
      const existing = known.filter(({ state }) => state !== 'deleted').map((each) => each['vpcEndpointId']);
      const requested = parseListParameter(call.params, 'VpcEndpointId');
      deleteParams(call.params, 'VpcEndpointId');
      const deleted = requested.filter((id) => existing.includes(id));
      deleted.forEach((id, at) => call.params.set(`VpcEndpointId.${at + 1}`, id));
      const answer = deleted.length > 0 ? await next(call) : undefined;
      if (answer !== undefined && !isSuccessResponse(answer)) return answer;
      const unsuccessful = requested
        .filter((id) => !existing.includes(id))
        .map((id) => ({
          resourceId: id,
          error: {
            code: 'InvalidVpcEndpoint.NotFound',
            message: `The Vpc Endpoint Id '${id}' does not exist`,
          },
        }));
      return ec2Response(call, { unsuccessful: { item: unsuccessful } });
    },
  };
}
