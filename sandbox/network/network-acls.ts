/**
 * Renders network ACLs, which filter statelessly at the subnet boundary.
 * https://docs.aws.amazon.com/vpc/latest/userguide/vpc-network-acls.html
 */
import { RESOLVER_SERVICE_ADDRESS, type AclEntryModel, type SubnetModel } from './model.ts';
import { declareNftChain } from './plan.ts';

/** One base chain per subnet and direction. An accepted packet must still pass other ACLs and the security groups. */
export const renderNetworkAcls = (subnets: readonly SubnetModel[]): string[] =>
  subnets.flatMap(({ id, cidr, acl }) =>
    (acl === undefined ? [] : [false, true]).map((egress) => {
      const [own, other] = egress ? ['saddr', 'daddr'] : ['daddr', 'saddr'];
      return declareNftChain(`acl-${id}-${egress ? 'out' : 'in'}`, 'filter hook forward priority -10', [
        `ip ${own} != ${cidr} accept`,
        `ip ${other} { ${cidr}, ${RESOLVER_SERVICE_ADDRESS} } accept`,
        ...(acl ?? [])
          .filter((entry) => entry.egress === egress)
          .map((entry) => `ip ${other} ${ruleOf(entry)}`),
        'drop',
      ]);
    }),
  );

function ruleOf({ cidr, protocol, ports, allows }: AclEntryModel): string {
  const [first, last] = ports?.split('-') ?? [];
  const port = ports === undefined ? '' : ` th dport ${first === last ? first : ports}`;
  return `${cidr}${protocol === '-1' ? '' : ` meta l4proto ${protocol}${port}`} ${allows ? 'accept' : 'drop'}`;
}
