/** Creates a sandbox's network, reconciles it with the model, and destroys it. */
import { isIPv4 } from 'node:net';
import pLimit from 'p-limit';
import { EMPTY_NETWORK_PLAN, applyNetworkPlanDiff } from './apply.ts';
import { CommandError, runHostCommand, runInNamespace } from './commands.ts';
import { destroyNetwork } from './destroy.ts';
import type { NetworkSettings } from './internet.ts';
import type { NetworkModel, ObservableNetwork } from './model.ts';
import {
  hostLinkName,
  linkNameForEni,
  internetNamespaceName,
  machineNamespaceName,
  namespacePath,
  routerNamespaceName,
} from './names.ts';
import { NFT_TABLE, declareNftChain } from './plan.ts';
import type { NetworkPlan } from './plan.ts';
import { renderNetwork } from './render.ts';
import { NFT_SET_OF_DISCONNECTED_LINKS } from './router-rules.ts';

const EMPTY: NetworkModel = {
  vpcs: [],
  subnets: [],
  routeTables: [],
  interfaces: [],
  natGateways: [],
  securityGroups: [],
};

/**
 * Removes leftovers with the same index, creates the sandbox's internet and connects the host to it. The AWS API proxy and
 * Temporal need not be listening yet, but their addresses must belong to the host.
 *
 * @throws {TypeError} if a service has a loopback address, which other namespaces cannot reach
 */
export async function openNetwork(settings: NetworkSettings): Promise<ObservableNetwork> {
  checkEndpoints(settings);
  const { index } = settings.addresses;
  await destroyNetwork(index);
  const state = new NetworkState(settings);
  await state.apply(EMPTY);
  await connectHost(settings);
  return {
    apply: (model) => state.apply(model),
    destroy: () => destroyNetwork(index),
    machineNamespace: (interfaceId) => namespacePath(machineNamespaceName(index, interfaceId)),
    internetNamespace: () => namespacePath(internetNamespaceName(index)),
    routerNamespace: (vpcId) => namespacePath(routerNamespaceName(index, vpcId)),
    setLink: (interfaceId, up) => state.setLink(interfaceId, up),
    renewMachine: (interfaceId) => state.renewMachine(interfaceId),
    onApplied: (listener) => state.onApplied(listener),
  };
}

function checkEndpoints({ addresses, awsEndpoint, temporal }: NetworkSettings): void {
  for (const { host } of [awsEndpoint, temporal]) {
    if (isIPv4(host) && !host.startsWith('127.')) continue;
    throw new TypeError(
      `Cannot forward sandbox traffic to the AWS or Temporal endpoint at "${host}": expected an IPv4 address that machines can reach, like ${addresses.computer}`,
    );
  }
}

/** Configures the host: adds routes to Elastic IPs and name servers, and blocks forwarding to or from the sandbox. */
async function connectHost({ addresses }: NetworkSettings): Promise<void> {
  const link = hostLinkName(addresses.index);
  const commands = [
    `addr replace ${addresses.computer} peer ${addresses.internet} dev ${link}`,
    `link set ${link} addrgenmode none`,
    `link set ${link} up`,
    ...[addresses.elasticCidr, addresses.nameServerCidr].map(
      (cidr) => `route replace ${cidr} via ${addresses.internet} dev ${link} src ${addresses.computer}`,
    ),
  ];
  await runHostCommand('ip', ['-batch', '-'], { input: commands.join('\n') });
  const chain = declareNftChain('forward', 'filter hook forward priority filter', [
    `iifname "${link}" drop`,
    `oifname "${link}" drop`,
  ]);
  // Linux accepts packets for any local address on any link, which would expose the sandbox to the host's LAN.
  const arriving = declareNftChain('arriving', 'filter hook input priority filter', [
    `iifname != { "lo", "${link}" } ip daddr { ${addresses.computer}, ${addresses.elasticCidr}, ${addresses.nameServerCidr} } drop`,
  ]);
  await runHostCommand('nft', ['-f', '-'], {
    input: `table ip ${NFT_TABLE}-${addresses.index} {\n${chain}${arriving}}\n`,
  });
}

/** Tracks the last applied plan and the disconnected interfaces. Operations run one at a time. */
class NetworkState {
  readonly #settings: NetworkSettings;
  readonly #cut = new Set<string>();
  #plan: NetworkPlan = EMPTY_NETWORK_PLAN;
  #model: NetworkModel = EMPTY;
  readonly #lock = pLimit(1);
  readonly #listeners = new Set<(model: NetworkModel) => Promise<void>>();

  constructor(settings: NetworkSettings) {
    this.#settings = settings;
  }

  apply(model: NetworkModel): Promise<void> {
    return this.#lock(async () => {
      const plan = renderNetwork(model, this.#settings, this.#cut);
      await applyNetworkPlanDiff(this.#plan, plan);
      this.#plan = plan;
      this.#model = model;
      await Promise.all([...this.#listeners].map((listener) => listener(model)));
    });
  }

  async onApplied(listener: (model: NetworkModel) => Promise<void>): Promise<() => void> {
    await this.#lock(async () => {
      await listener(this.#model);
      this.#listeners.add(listener);
    });
    return () => this.#listeners.delete(listener);
  }

  /** Connects or disconnects an interface by changing one nftables set element, since a power cut must be fast. */
  setLink(interfaceId: string, up: boolean): Promise<void> {
    return this.#lock(async () => {
      const nic = this.#model.interfaces.find((each) => each.id === interfaceId);
      if (nic === undefined)
        throw new CommandError(
          `Cannot set the link state of "${interfaceId}": the interface is not in the network model`,
        );
      if (this.#cut.has(interfaceId) !== up) return;
      const router = routerNamespaceName(this.#settings.addresses.index, nic.vpcId);
      const verb = up ? 'delete' : 'add';
      await runInNamespace(router, 'nft', [
        `${verb} element ip ${NFT_TABLE} ${NFT_SET_OF_DISCONNECTED_LINKS} { "${linkNameForEni(interfaceId)}" }`,
      ]);
      if (up) this.#cut.delete(interfaceId);
      else this.#cut.add(interfaceId);
      this.#plan = renderNetwork(this.#model, this.#settings, this.#cut);
    });
  }

  /** Deletes and recreates the interface's namespace and link. */
  renewMachine(interfaceId: string): Promise<void> {
    return this.#lock(async () => {
      const bare = withoutMachine(
        this.#plan,
        machineNamespaceName(this.#settings.addresses.index, interfaceId),
        interfaceId,
      );
      await applyNetworkPlanDiff(this.#plan, bare);
      await applyNetworkPlanDiff(bare, this.#plan);
    });
  }
}

function withoutMachine(plan: NetworkPlan, namespace: string, interfaceId: string): NetworkPlan {
  const link = linkNameForEni(interfaceId);
  const others = plan.namespaces.filter((each) => each.name !== namespace);
  return {
    // Deleting the link also deletes the router's entries for it, so they must be added again.
    namespaces: others.map((each) => ({
      ...each,
      steps: each.steps.filter((step) => !step.add.split(' ').includes(link)),
    })),
    links: plan.links.filter(({ ends }) => ends.every((end) => end.namespace !== namespace)),
  };
}
