/** Runs the network load balancers that the emulator only records. Each has one node, in its first subnet. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { BalancerListener, BalancerNode, LoadBalancerNodeStarter } from '../../balancer/model.ts';
import { pickAutoAssignedPrivateIp, findUnusedElasticIp } from './addresses.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlItems, xmlTextOrEmpty, xmlChild, xmlText, type XmlObject } from '../proxy/xml.ts';

interface Balancer {
  readonly node: BalancerNode;
  readonly interfaceId: string;
  readonly dnsName: string;
  readonly publicIp: string;
  readonly activeAt: number;
}

export class SimulatedLoadBalancers {
  readonly #world: SimulatedAccount;
  readonly #start: LoadBalancerNodeStarter;
  /** Keyed by load balancer ARN. */
  readonly #all = new Map<string, Balancer>();
  /** Target group ARN → target address → time at which draining ends (Infinity while registered). */
  readonly #targets = new Map<string, Map<string, number>>();
  /** The load balancer node and listener port that check each target group, keyed by target group ARN. */
  readonly #served = new Map<string, { readonly node: BalancerNode; readonly port: number }>();

  constructor(world: SimulatedAccount, start: LoadBalancerNodeStarter) {
    this.#world = world;
    this.#start = start;
  }

  async list(
    action: string,
    set: string,
    params: Readonly<Record<string, string>> = {},
  ): Promise<XmlObject[]> {
    return xmlItems(await this.#world.emulator.query('elasticloadbalancing', action, params), set);
  }

  get addresses(): string[] {
    return [...this.#all.values()].map(({ publicIp }) => publicIp);
  }

  stateOf = (arn: string): string =>
    Date.now() < (this.#all.get(arn)?.activeAt ?? Infinity) ? 'provisioning' : 'active';

  async add(created: XmlObject, SubnetId: string, groups: readonly string[]): Promise<void> {
    const world = this.#world;
    const arn = xmlTextOrEmpty(created, 'LoadBalancerArn');
    const dnsName = `${xmlTextOrEmpty(created, 'DNSName')}.`;
    const nic = await world.emulator.ec2('CreateNetworkInterface', {
      SubnetId,
      PrivateIpAddress: await pickAutoAssignedPrivateIp(world, SubnetId),
      Description: `ELB net/${xmlTextOrEmpty(created, 'LoadBalancerName')}`,
      ...Object.fromEntries(groups.map((id, at) => [`SecurityGroupId.${at + 1}`, id])),
    });
    const interfaceId = xmlTextOrEmpty(xmlChild(nic, 'networkInterface'), 'networkInterfaceId');
    const publicIp = await findUnusedElasticIp(world);
    world.mirror.guests.set(interfaceId, { instanceId: arn, publicIp, isOpen: groups.length === 0 });
    world.route53.store.balancers.set(dnsName, publicIp);
    await world.mirror.apply(['networkInterfaceSet']);
    const node = this.#start(world.network.machineNamespace(interfaceId));
    this.#all.set(arn, { node, interfaceId, dnsName, publicIp, activeAt: Date.now() + world.delays.natMs });
  }

  /** Removes a load balancer. As on AWS, its interface briefly blocks deleting the subnet, group and gateway. */
  async remove(arn: string): Promise<void> {
    const { route53, delays, ec2Lock, emulator, mirror } = this.#world;
    const balancer = this.#all.get(arn);
    if (balancer === undefined) return;
    this.#all.delete(arn);
    balancer.node.close();
    route53.store.balancers.delete(balancer.dnsName);
    await sleep(delays.natMs, undefined, { ref: false });
    await ec2Lock(async () => {
      await emulator.ec2('DeleteNetworkInterface', { NetworkInterfaceId: balancer.interfaceId });
      mirror.guests.delete(balancer.interfaceId);
      await mirror.apply(['networkInterfaceSet']);
    });
  }

  register(group: string, addresses: readonly string[]): void {
    const targets = this.#targets.get(group) ?? new Map<string, number>();
    for (const address of addresses) targets.set(address, Infinity);
    this.#targets.set(group, targets);
  }

  /**
   * Registered targets drain for their group's deregistration delay, of which each minute takes the profile's `natMs`.
   * https://docs.aws.amazon.com/elasticloadbalancing/latest/network/edit-target-group-attributes.html#deregistration-delay
   */
  async deregister(TargetGroupArn: string, addresses: readonly string[]): Promise<void> {
    const attributes = await this.list('DescribeTargetGroupAttributes', 'Attributes', { TargetGroupArn });
    const delay = attributes.find(({ Key }) => Key === 'deregistration_delay.timeout_seconds');
    const until = Date.now() + (Number(delay?.['Value'] ?? 300) / 60) * this.#world.delays.natMs;
    const targets = this.#targets.get(TargetGroupArn);
    for (const address of addresses) if (targets?.get(address) === Infinity) targets.set(address, until);
  }

  healthOf(group: string): { readonly address: string; readonly state: string }[] {
    return [...(this.#targets.get(group) ?? [])]
      .filter(([, until]) => until > Date.now())
      .map(([address, until]) => ({
        address,
        state: until < Infinity ? 'draining' : this.#stateOfRegistered(group, address),
      }));
  }

  /** As on AWS, a target is `unused` if its group has no listener, or if its instance is stopped or terminated. */
  #stateOfRegistered(group: string, address: string): string {
    const served = this.#served.get(group);
    const instanceState = this.#world.instances.get(address)?.state;
    if (served === undefined || instanceState === 'stopped' || instanceState === 'terminated')
      return 'unused';
    return served.node.stateOf(`${this.#hostOf(address)}:${served.port}`) ?? 'unused';
  }

  /** Returns the IP address of a target, which is registered by IP address or by instance id. */
  #hostOf = (target: string): string => this.#world.instances.get(target)?.privateIp ?? target;

  /** Configures the nodes from the emulator's current listeners and target groups. */
  async sync(): Promise<void> {
    const groups = await this.list('DescribeTargetGroups', 'TargetGroups');
    for (const [LoadBalancerArn, { node }] of this.#all) {
      const listeners = await this.list('DescribeListeners', 'Listeners', { LoadBalancerArn });
      const ports = listeners.map((listener): BalancerListener => {
        const arn = xmlTextOrEmpty(xmlItems(listener, 'DefaultActions')[0]!, 'TargetGroupArn');
        const port = Number(listener['Port']);
        const group = groups.find((one) => one['TargetGroupArn'] === arn) ?? {};
        this.#served.set(arn, { node, port });
        return {
          port,
          targetPort: Number(group['Port'] ?? port),
          targets: this.healthOf(arn).flatMap(({ address, state }) =>
            state === 'draining' ? [] : [this.#hostOf(address)],
          ),
          healthPath:
            group['HealthCheckProtocol'] === 'HTTPS' ? xmlText(group, 'HealthCheckPath') : undefined,
          intervalSeconds: Number(group['HealthCheckIntervalSeconds']),
          threshold: Number(group['UnhealthyThresholdCount']),
        };
      });
      node.serve(ports);
    }
  }
}
