/** Where another emulator answers otherwise than ours, and the page of AWS that says who is right. */
export interface Settled {
  /** As `replay` says it. */
  readonly difference: string | RegExp;
  readonly right: 'ours' | 'the other';
  /** What AWS does. */
  readonly because: string;
  /** Of https://docs.aws.amazon.com/AWSEC2/latest/APIReference. */
  readonly page: string;
}

const deleting = '1 NatGateways, NatGateways.0.State deleting';
const revoked = (rules: number): Settled => ({
  difference: `RevokeSecurityGroupIngress: done, recorded was ${rules} RevokedSecurityGroupRules`,
  right: 'ours',
  because: 'The answer has the rules that were taken away, as that about egress does',
  page: 'API_RevokeSecurityGroupIngress.html',
});

/**
 * Settled against ours, and since then put right by a rule of the front: a call that adds rules to a group answered the last of them
 * only, and one that takes some away none.
 */
export const SETTLED: readonly Settled[] = [
  {
    difference: /^DescribeRouteTables: 1 RouteTables, .*, recorded was 0 RouteTables$/,
    right: 'ours',
    because: 'The filter route.destination-cidr-block leaves out a table without such a route',
    page: 'API_DescribeRouteTables.html',
  },
  {
    difference: 'AssociateRouteTable: done, recorded was AssociationState.State associated',
    right: 'ours',
    because: 'The answer has the state of the association beside its id',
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
    because: 'It is deleting while it is being terminated, and may carry traffic until then',
    page: 'API_NatGateway.html',
  },
  {
    difference:
      'DescribeVpcEndpoints: 0 VpcEndpoints, recorded was 1 VpcEndpoints, VpcEndpoints.0.State deleted',
    right: 'ours',
    because: 'One that was deleted is described for some time, in that state',
    page: 'API_VpcEndpoint.html',
  },
  ...[0, 1].map((there): Settled => ({
    difference: `DescribeAddresses: ${there + 1} Addresses, recorded was ${there} Addresses`,
    right: 'ours',
    because: 'Filters by tags hold for addresses, too',
    page: 'API_DescribeAddresses.html',
  })),
  ...[4, 5, 8, 12].map(revoked),
];
