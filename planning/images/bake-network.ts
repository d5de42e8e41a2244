/** Places a bake's temporary subnet in an existing VPC. */
import { InvalidInput } from '../../domain/errors.ts';
import type { BakeNetwork } from '../../domain/zone/spec/bake-network.ts';
import { workflowIdOf } from '../../domain/operations/operation-id.ts';
import { bakeSubnetCidrs } from '../../domain/zone/layout/addresses.ts';
import { zoneAddressesFromSpec } from '../../domain/zone/layout/layout.ts';
import { outboundGatewayOf } from '../../domain/zone/spec/existing-vpc.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { freeRangeProblem, gatewayProblem, issueIf, readUsableVpc, type VpcClients } from '../account/vpc.ts';

export interface BakePlacement {
  /** Where the builder may run. Default: in any availability zone. */
  readonly availabilityZones?: readonly string[];
  /** @throws {InvalidInput} if the bake cannot run in the VPC */
  readonly networkFor: (
    aws: VpcClients,
    availabilityZone: string,
    workflowId: string,
  ) => Promise<BakeNetwork>;
}

/** The image of a zone with `network.vpc` is baked in a part of the zone's range that the zone does not use. */
export function placementForZone(spec: ZoneSpec, file: string): BakePlacement | undefined {
  const { availabilityZones, network } = spec;
  const named = network.vpc;
  if (named === undefined) return undefined;
  const { id, internetGateway } = named;
  return {
    availabilityZones,
    async networkFor(aws, availabilityZone) {
      const vpc = await readUsableVpc(aws, id, file, 'network.vpc.id');
      const candidates = bakeSubnetCidrs(zoneAddressesFromSpec(spec));
      const cidr = candidates.find((candidate) => freeRangeProblem(vpc, candidate) === undefined);
      if (cidr === undefined) {
        const expected = `room for a bake: other subnets use all of ${candidates.join(', ')}`;
        throw new InvalidInput(file, [{ path: 'network.cidr', value: network.cidr, expected }]);
      }
      const outbound =
        outboundGatewayOf(named, availabilityZones.indexOf(availabilityZone)) ?? internetGateway;
      return { vpc: id, cidr, outbound, internetGateway };
    },
  };
}

/** The subnet that the user named to `image bake`. A second request for a running bake finds that bake's subnet there. */
export const namedPlacement = (network: BakeNetwork, what: string): BakePlacement => ({
  async networkFor(aws, availabilityZone, workflowId) {
    const { cidr, outbound } = network;
    const vpc = await readUsableVpc(aws, network.vpc, what, 'vpc');
    const issues = [
      ...issueIf(
        'cidr',
        cidr,
        freeRangeProblem(vpc, cidr, ({ operation = '' }) => workflowIdOf(operation) === workflowId),
      ),
      ...issueIf('outbound', outbound, await gatewayProblem(aws, vpc, outbound, [availabilityZone])),
    ];
    if (issues.length > 0) throw new InvalidInput(what, issues);
    return network;
  },
});
