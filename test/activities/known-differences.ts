/** A known difference between our emulator and an independent one, with the AWS page that shows which is correct. */
export interface KnownDifference {
  /** The line that the replay reports. */
  readonly difference: string | RegExp;
  readonly right: 'ours' | 'the other';
  /** What AWS does. */
  readonly because: string;
  /** A page under https://docs.aws.amazon.com/AWSEC2/latest/APIReference. */
  readonly page: string;
}

const deleting = '1 NatGateways, NatGateways.0.State deleting';
const revoked = (rules: number): KnownDifference => ({
  difference: `RevokeSecurityGroupIngress: done, recorded was ${rules} RevokedSecurityGroupRules`,
  right: 'ours',
  because: 'The response lists the revoked rules, as it does for egress',
  page: 'API_RevokeSecurityGroupIngress.html',
});

/**
 * Our emulator is correct in all of these. Where it was wrong, the AWS API proxy now corrects the response: authorizing
 * security group rules used to return only the last rule, and revoking them returned none.
 */
export const KNOWN_EMULATOR_DIFFERENCES: readonly KnownDifference[] = [
  {
    difference: /^(GetSubnetCidrReservations|CreateSubnetCidrReservation): InvalidAction,/,
    right: 'ours',
    because: 'EC2 has subnet CIDR reservations',
    page: 'API_CreateSubnetCidrReservation.html',
  },
  {
    difference: /^DescribeRouteTables: 1 RouteTables, .*, recorded was 0 RouteTables$/,
    right: 'ours',
    because: 'The filter route.destination-cidr-block excludes a table without a matching route',
    page: 'API_DescribeRouteTables.html',
  },
  {
    difference: 'AssociateRouteTable: done, recorded was AssociationState.State associated',
    right: 'ours',
    because: "The response includes the association's state as well as its id",
    page: 'API_AssociateRouteTable.html',
  },
  {
    difference: 'CreateNatGateway: NatGateway.State available, recorded was NatGateway.State pending',
    right: 'ours',
    because: 'A gateway is pending until it can carry traffic',
    page: 'API_NatGateway.html',
  },
  {
    difference:
      'DescribeNatGateways: 1 NatGateways, NatGateways.0.State available, recorded was 1 NatGateways, NatGateways.0.State pending',
    right: 'ours',
    because: 'A gateway is pending until it can carry traffic',
    page: 'API_NatGateway.html',
  },
  {
    difference: `DescribeNatGateways: 0 NatGateways, recorded was ${deleting}`,
    right: 'ours',
    because: 'A gateway is "deleting" while it is being terminated, and may still carry traffic',
    page: 'API_NatGateway.html',
  },
  {
    difference:
      'DescribeVpcEndpoints: 0 VpcEndpoints, recorded was 1 VpcEndpoints, VpcEndpoints.0.State deleted',
    right: 'ours',
    because: 'A deleted endpoint is still listed for some time, in the state "deleted"',
    page: 'API_VpcEndpoint.html',
  },
  ...[0, 1].map((count): KnownDifference => ({
    difference: `DescribeAddresses: ${count + 1} Addresses, recorded was ${count} Addresses`,
    right: 'ours',
    because: 'Tag filters also apply to addresses',
    page: 'API_DescribeAddresses.html',
  })),
  ...[4, 5, 8, 12].map(revoked),
];
