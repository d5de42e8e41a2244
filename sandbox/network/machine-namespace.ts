/** A machine's network namespace. Its single link is configured before boot, so the machine needs no network setup. */
import { prefixLength, subnetAddress } from './addresses.ts';
import type { InterfaceModel, SubnetModel } from './model.ts';
import { MACHINE_LINK, machineNamespaceName } from './names.ts';
import type { NamespacePlan } from './plan.ts';

/** Renders an interface's namespace. Its firewall rules are in the VPC router's namespace. Pure. */
export function renderMachineNamespace(
  nic: InterfaceModel,
  subnet: SubnetModel,
  index: number,
): NamespacePlan {
  const address = nic.outside ? `${nic.outside}/32` : `${nic.privateIp}/${prefixLength(subnet.cidr)}`;
  return {
    name: machineNamespaceName(index, nic.id),
    settings: {
      'ipv4/conf/all/rp_filter': '0',
      'ipv4/conf/default/rp_filter': '0',
      // The loopback keeps ::1. The link is IPv4-only, like its subnet.
      'ipv6/conf/default/disable_ipv6': '1',
    },
    ruleset: '',
    steps: [
      { add: 'link set lo up' },
      { add: `addr replace ${address} dev ${MACHINE_LINK}` },
      { add: `link set ${MACHINE_LINK} up` },
      {
        add: `route replace default via ${subnetAddress(subnet.cidr, 1)} dev ${MACHINE_LINK}${nic.outside ? ' onlink' : ''}`,
      },
    ],
  };
}
