/** The temporary subnet of a bake, or of a probe of the zone proxy, in an existing VPC. */
import { z } from 'zod';
import { patternSchema, privateCidrSchema } from './fields.ts';
import { awsId } from './outside-networks.ts';

export const bakeNetworkSchema = z.strictObject({
  vpc: awsId('vpc', 'VPC'),
  cidr: privateCidrSchema(16, 28, '10.20.4.0/28'),
  /** The target of the default route. With an internet gateway, the instances get public addresses. */
  outbound: patternSchema(
    /^(igw|nat|tgw|eni)-[0-9a-f]{8,17}$/,
    'the id of an internet gateway, NAT gateway, transit gateway or network interface',
  ),
  /** For a probe, which connects as a border does. Default: `outbound`. */
  internetGateway: z.string().startsWith('igw-').optional(),
});
export type BakeNetwork = z.output<typeof bakeNetworkSchema>;
