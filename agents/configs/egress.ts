import type { MachineConfig } from '../../domain/machine-config.ts';
import { addressInRange } from '../../domain/pki/facts.ts';
import type { MachineFile } from '../host/files.ts';
import type { MachineMetadata } from '../host/metadata.ts';

/**
 * nftables rules that masquerade pod traffic leaving the zone, because pod addresses are not routable outside it. Inside
 * the zone pods keep their own address, which security groups and other pods rely on. Queries to the VPC resolver are
 * also masqueraded, because it responds only to VPC addresses.
 */
export function egressRules({ cluster }: MachineConfig, { vpcCidrs }: MachineMetadata): MachineFile {
  const resolvers = vpcCidrs.map((cidr) => addressInRange(cidr, 2));
  const zoneCidrs = cluster.zoneCidr === undefined ? vpcCidrs : [cluster.zoneCidr];
  const text = `#!/usr/sbin/nft -f
# Written by the join. Declared first, so that it can be deleted whether it was there or not.
table ip zonewright
delete table ip zonewright
table ip zonewright {
  chain egress {
    type nat hook postrouting priority srcnat; policy accept;
    ip saddr != ${cluster.nodePodCidr} accept
    ip daddr { ${resolvers.join(', ')} } masquerade fully-random
    ip daddr { ${[cluster.podCidr, ...zoneCidrs].join(', ')}, 224.0.0.0/4 } accept
    masquerade fully-random
  }
}
`;
  return { path: '/etc/zonewright/egress.nft', text };
}
