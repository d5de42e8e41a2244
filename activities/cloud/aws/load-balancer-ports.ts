/** Manages the ports of a load balancer. Each port has a target group, its targets and a listener. */
import {
  CreateListenerCommand,
  CreateTargetGroupCommand,
  DeleteListenerCommand,
  DeleteTargetGroupCommand,
  DeregisterTargetsCommand,
  DescribeTargetHealthCommand,
  ModifyTargetGroupAttributesCommand,
  paginateDescribeListeners,
  paginateDescribeTargetGroups,
  RegisterTargetsCommand,
  type TargetGroup,
} from '@aws-sdk/client-elastic-load-balancing-v2';
import { collectPages } from '../../../connections/pagination.ts';
import type { PlanOf } from '../../../domain/resources/index.ts';
import type { WorkerAwsClients } from './clients.ts';
import { undefinedIfNotFound, ignoreNotFound } from './errors.ts';
import { requireAwsResponseField, toAwsTagList } from './tags.ts';

type Plan = PlanOf<'load-balancer'>;

export interface LoadBalancerPort {
  readonly port: number;
  /** ARN of the port's target group. `listener` is the ARN of the port's listener. */
  readonly group: string;
  readonly listener?: string | undefined;
  /** Health state by target address: `initial`, `healthy`, `unhealthy`, `draining`, … */
  readonly targets: ReadonlyMap<string, string>;
}

/** The fastest health check that AWS allows: a dead target is detected after ten seconds. */
const HEALTH_CHECK = {
  HealthCheckIntervalSeconds: 5,
  HealthCheckTimeoutSeconds: 4,
  HealthyThresholdCount: 2,
  UnhealthyThresholdCount: 2,
};

/** Name of the load balancer that a target group was created for, even if the group is not attached to it. */
export const loadBalancerNameOf = ({ TargetGroupName = '' }: TargetGroup): string =>
  TargetGroupName.replace(/-\d+$/, '');

export const listTargetGroups = (
  client: WorkerAwsClients['elb'],
  abortSignal: AbortSignal,
): Promise<TargetGroup[]> =>
  collectPages(paginateDescribeTargetGroups({ client }, {}, { abortSignal }), (page) => page.TargetGroups);

/** Addresses of the targets that are not draining. */
export const nonDrainingTargetAddresses = (existing: LoadBalancerPort | undefined): string[] =>
  [...(existing?.targets ?? [])].flatMap(([address, state]) => (state.endsWith('draining') ? [] : [address]));

export class LoadBalancerPorts {
  readonly #client: WorkerAwsClients['elb'];
  readonly #arn: string;
  readonly #call: { readonly abortSignal: AbortSignal };

  /** @param arn `…:loadbalancer/net/<name>/<id>` */
  constructor(client: WorkerAwsClients['elb'], arn: string, abortSignal: AbortSignal) {
    this.#client = client;
    this.#arn = arn;
    this.#call = { abortSignal };
  }

  async list(): Promise<LoadBalancerPort[]> {
    const client = this.#client;
    const pages = paginateDescribeListeners({ client }, { LoadBalancerArn: this.#arn }, this.#call);
    const listeners = (await undefinedIfNotFound(collectPages(pages, (page) => page.Listeners))) ?? [];
    const groups = await listTargetGroups(client, this.#call.abortSignal);
    const own = groups.filter((group) => loadBalancerNameOf(group) === this.#arn.split('/').at(-2));
    return Promise.all(
      own.map(async ({ Port, TargetGroupArn }) => {
        const health = await undefinedIfNotFound(
          client.send(new DescribeTargetHealthCommand({ TargetGroupArn }), this.#call),
        );
        return {
          port: requireAwsResponseField(Port, 'Port'),
          group: requireAwsResponseField(TargetGroupArn, 'TargetGroupArn'),
          listener: listeners.find((one) => one.Port === Port)?.ListenerArn,
          targets: new Map(
            health?.TargetHealthDescriptions?.map((one) => [
              one.Target?.Id ?? '',
              one.TargetHealth?.State ?? '',
            ]),
          ),
        };
      }),
    );
  }

  /**
   * Creates the missing target groups, targets and listeners of the planned ports. The listener is created last, so a
   * port that has a listener is fully configured.
   */
  async open(plan: Plan, tags: Readonly<Record<string, string>>): Promise<void> {
    const all = await this.list();
    const Tags = toAwsTagList(tags);
    for (const Port of plan.ports) {
      const existing = all.find(({ port }) => port === Port);
      const TargetGroupArn = existing?.group ?? (await this.#group(plan, Port, Tags));
      const Targets = plan.targets
        .filter((one) => !nonDrainingTargetAddresses(existing).includes(one))
        .map((Id) => ({ Id }));
      if (Targets.length > 0)
        await this.#client.send(new RegisterTargetsCommand({ TargetGroupArn, Targets }), this.#call);
      if (existing?.listener !== undefined) continue;
      const Attributes = toAwsTagList({
        'preserve_client_ip.enabled': String(plan.showsClients),
        'load_balancing.cross_zone.enabled': 'true',
        'deregistration_delay.timeout_seconds': '60',
      });
      await this.#client.send(
        new ModifyTargetGroupAttributesCommand({ TargetGroupArn, Attributes }),
        this.#call,
      );
      const listener = new CreateListenerCommand({
        LoadBalancerArn: this.#arn,
        Protocol: 'TCP',
        Port,
        Tags,
        DefaultActions: [{ Type: 'forward', TargetGroupArn }],
      });
      await this.#client.send(listener, this.#call);
    }
  }

  async #group(
    { name, vpcId, healthPath }: Plan,
    Port: number,
    Tags: ReturnType<typeof toAwsTagList>,
  ): Promise<string> {
    const command = new CreateTargetGroupCommand({
      Name: `${name}-${Port}`,
      VpcId: vpcId,
      TargetType: 'ip',
      Protocol: 'TCP',
      Port,
      Tags,
      ...HEALTH_CHECK,
      HealthCheckProtocol: healthPath ? 'HTTPS' : 'TCP',
      HealthCheckPath: healthPath,
    });
    const { TargetGroups = [] } = await this.#client.send(command, this.#call);
    return requireAwsResponseField(TargetGroups[0]?.TargetGroupArn, 'TargetGroupArn');
  }

  async drain(existing: LoadBalancerPort, addresses: readonly string[]): Promise<void> {
    const Targets = nonDrainingTargetAddresses(existing)
      .filter((one) => addresses.includes(one))
      .map((Id) => ({ Id }));
    if (Targets.length > 0)
      await this.#client.send(
        new DeregisterTargetsCommand({ TargetGroupArn: existing.group, Targets }),
        this.#call,
      );
  }

  async close({ group, listener }: Pick<LoadBalancerPort, 'group' | 'listener'>): Promise<void> {
    if (listener !== undefined)
      await ignoreNotFound(
        this.#client.send(new DeleteListenerCommand({ ListenerArn: listener }), this.#call),
      );
    await ignoreNotFound(
      this.#client.send(new DeleteTargetGroupCommand({ TargetGroupArn: group }), this.#call),
    );
  }
}
