/** Converts the network model into a plan. Pure, so the same model always produces the same commands. */
import { renderInternetNamespace } from './internet.ts';
import type { NetworkSettings } from './internet.ts';
import { renderMachineNamespace } from './machine-namespace.ts';
import type { InterfaceModel, NetworkModel, VpcModel } from './model.ts';
import * as names from './names.ts';
import type { LinkPlan, NetworkPlan } from './plan.ts';
import { activeNatGateways } from './route-tables.ts';
import { renderRouter } from './router.ts';

/** Renders the plan for the whole network. `cut` holds the ids of the interfaces whose link is down. */
export function renderNetwork(
  model: NetworkModel,
  settings: NetworkSettings,
  cut: ReadonlySet<string>,
): NetworkPlan {
  const { index } = settings.addresses;
  const vpcs = new Set(model.vpcs.map((vpc) => vpc.id));
  const subnets = new Map(model.subnets.map((subnet) => [subnet.id, subnet]));
  // Skip interfaces whose subnet or VPC no longer exists. AWS does not allow that state.
  const interfaces = model.interfaces.filter((nic) => vpcs.has(nic.vpcId) && subnets.has(nic.subnetId));
  const placed = { ...model, interfaces };
  return {
    namespaces: [
      renderInternetNamespace(placed, settings),
      ...model.vpcs.map((vpc) => renderRouter(placed, vpc, index, cut)),
      ...interfaces.flatMap((nic) => {
        const subnet = subnets.get(nic.subnetId);
        return subnet === undefined ? [] : [renderMachineNamespace(nic, subnet, index)];
      }),
    ],
    links: [
      computerPair(index),
      ...model.vpcs.flatMap((vpc) => [
        internetPair(index, names.linkNameForVpcRouter(vpc.id), names.INTERNET_LINK, vpc),
        ...activeNatGateways(placed, vpc).map(({ id }) =>
          internetPair(index, names.linkNameForNatGateway(id), names.linkNameForNatGateway(id), vpc),
        ),
      ]),
      ...interfaces.map((nic) => machinePair(index, nic)),
    ],
  };
}

function computerPair(index: number): LinkPlan {
  return {
    ends: [
      { namespace: undefined, name: names.hostLinkName(index) },
      { namespace: names.internetNamespaceName(index), name: names.LINK_TO_LOCAL_HOST },
    ],
  };
}

function internetPair(index: number, name: string, peer: string, vpc: VpcModel): LinkPlan {
  return {
    ends: [
      { namespace: names.internetNamespaceName(index), name },
      { namespace: names.routerNamespaceName(index, vpc.id), name: peer },
    ],
  };
}

function machinePair(index: number, nic: InterfaceModel): LinkPlan {
  return {
    ends: [
      { namespace: names.routerNamespaceName(index, nic.vpcId), name: names.linkNameForEni(nic.id) },
      {
        namespace: names.machineNamespaceName(index, nic.id),
        name: names.MACHINE_LINK,
        macAddress: nic.macAddress,
      },
    ],
  };
}
