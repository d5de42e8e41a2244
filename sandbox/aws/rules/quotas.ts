/**
 * Enforces the quotas on VPCs, Elastic IPs and routes. The RunInstances rule enforces the vCPU quota.
 * https://docs.aws.amazon.com/vpc/latest/userguide/amazon-vpc-limits.html
 */
import { AwsError, type AwsBehaviorMiddleware } from '../proxy/call.ts';
import { UNLIMITED_QUOTA, type Quotas } from '../proxy/profiles.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlItems } from '../proxy/xml.ts';

interface Counted {
  readonly quota: keyof Quotas;
  readonly listExisting: (world: SimulatedAccount, params: URLSearchParams) => Promise<readonly unknown[]>;
  readonly code: string;
  readonly things: string;
}

const COUNTED: Readonly<Record<string, Counted>> = {
  CreateVpc: {
    quota: 'vpcs',
    code: 'VpcLimitExceeded',
    things: 'VPCs',
    listExisting: async ({ read }) => xmlItems(await read('DescribeVpcs'), 'vpcSet'),
  },
  AllocateAddress: {
    quota: 'addresses',
    code: 'AddressLimitExceeded',
    things: 'addresses',
    listExisting: async ({ read }) => xmlItems(await read('DescribeAddresses'), 'addressesSet'),
  },
  CreateRoute: {
    quota: 'routes',
    code: 'RouteLimitExceeded',
    things: 'routes',
    listExisting: async ({ read }, params) => {
      const found = await read('DescribeRouteTables', { 'RouteTableId.1': params.get('RouteTableId') ?? '' });
      return xmlItems(xmlItems(found, 'routeTableSet')[0], 'routeSet').filter(
        (one) => one['gatewayId'] !== 'local',
      );
    },
  },
};

export function quotaEnforcementEmulation(world: SimulatedAccount): AwsBehaviorMiddleware {
  return {
    name: 'quotas',
    actions: Object.keys(COUNTED).map((action) => `ec2:${action}`),
    async apply(call, next) {
      const { quota, listExisting, code, things } = COUNTED[call.action]!;
      if (world.quotas[quota] >= UNLIMITED_QUOTA) return next(call);
      if ((await listExisting(world, call.params)).length < world.quotas[quota]) return next(call);
      throw new AwsError(code, `The maximum number of ${things} has been reached.`);
    },
  };
}
