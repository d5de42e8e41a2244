/**
 * Auto Scaling groups with EC2 and EBS health checks: an instance that is not running, or stays impaired, is terminated, and
 * its replacement is launched without waiting for that. The emulator's own groups boot no machines.
 * https://docs.aws.amazon.com/autoscaling/ec2/userguide/health-checks-overview.html
 * https://docs.aws.amazon.com/autoscaling/ec2/APIReference/API_AttachInstances.html
 */
import {
  AwsError,
  parseListParameter,
  parseStructListParameter,
  type AwsCall,
  type AwsResponse,
  type NextHandler,
  type AwsBehaviorMiddleware,
} from '../proxy/call.ts';
import { type XmlObject, xmlItems, xmlText } from '../proxy/xml.ts';
import type { SimulatedAccount } from '../proxy/world.ts';

const CHECK_MS = 5_000;
/** AWS waits "a few minutes" for an impaired instance to recover. */
const IMPAIRED_CHECKS = 4;
const TEMPLATE_DATA = 'LaunchTemplateData.';

interface Group {
  readonly name: string;
  readonly template: string;
  readonly subnetId: string;
  readonly max: number;
  readonly checksVolumes: boolean;
  readonly tags: Readonly<Record<string, string>>;
  desired: number;
  /** For each member, the number of health checks in a row at which it was impaired. */
  readonly members: Map<string, number>;
}

const invalid = (message: string): AwsError => new AwsError('ValidationError', message);

export class AutoScalingEmulation implements AwsBehaviorMiddleware {
  readonly name = 'auto-scaling';
  readonly actions = ['autoscaling:*', 'ec2:CreateLaunchTemplate'];
  readonly #world: SimulatedAccount;
  readonly #groups = new Map<string, Group>();
  /** A deleted group stays listed for a few seconds, as recorded on AWS. */
  readonly #deleted = new Set<Group>();
  /** By name, as parameters of RunInstances. */
  readonly #templates = new Map<string, Record<string, string>>();

  constructor(world: SimulatedAccount) {
    this.#world = world;
  }

  async apply(call: AwsCall, next: NextHandler): Promise<AwsResponse> {
    const { action, params, id } = call;
    if (call.service === 'ec2') {
      const answer = await next(call);
      const data = [...params]
        .filter(([key]) => key.startsWith(TEMPLATE_DATA))
        .map(([key, value]) => [key.slice(TEMPLATE_DATA.length), value]);
      this.#templates.set(params.get('LaunchTemplateName') ?? '', Object.fromEntries(data));
      return answer;
    }
    const result = await this.#world.ec2Lock(() => this.#perform(action, params));
    const fields = { [`${action}Result`]: result ?? {}, ResponseMetadata: { RequestId: id } };
    return { status: 200, headers: {}, document: { name: `${action}Response`, fields } };
  }

  #perform(action: string, params: URLSearchParams): XmlObject | void {
    const name = params.get('AutoScalingGroupName') ?? '';
    if (action === 'DescribeAutoScalingGroups') return this.#describe(params);
    if (action === 'CreateAutoScalingGroup') return this.#create(name, params);
    const group = this.#groups.get(name);
    const isDeleted = [...this.#deleted].some((one) => one.name === name);
    if (group === undefined && isDeleted && action === 'DeleteAutoScalingGroup') return;
    if (group === undefined) throw invalid(`AutoScalingGroup name not found - ${name}`);
    if (action === 'AttachInstances')
      return this.#attach(group, parseListParameter(params, 'InstanceIds.member'));
    if (action !== 'DeleteAutoScalingGroup')
      throw new AwsError('InvalidAction', `The sandbox does not have ${action}`);
    if (group.members.size > 0 && params.get('ForceDelete') !== 'true')
      throw new AwsError('ResourceInUse', 'The group still has instances');
    this.#groups.delete(name);
    this.#deleted.add(group);
    setTimeout(() => this.#deleted.delete(group), CHECK_MS).unref();
    for (const id of group.members.keys()) this.#terminate(group, id);
  }

  #describe(params: URLSearchParams): XmlObject {
    const filters = parseStructListParameter(params, 'Filters.member');
    const member = [...this.#groups.values(), ...this.#deleted]
      .filter(({ tags }) =>
        filters.every(
          (one) => tags[one.get('Name')?.replace('tag:', '') ?? ''] === one.get('Values.member.1'),
        ),
      )
      .map((group) => ({
        AutoScalingGroupName: group.name,
        DesiredCapacity: String(group.desired),
        MaxSize: String(group.max),
        Instances: { member: [...group.members.keys()].map((InstanceId) => ({ InstanceId })) },
        ...(this.#deleted.has(group) && { Status: 'Delete in progress', DesiredCapacity: '0', MaxSize: '0' }),
      }));
    return { AutoScalingGroups: { member } };
  }

  #create(name: string, params: URLSearchParams): void {
    const template = params.get('LaunchTemplate.LaunchTemplateName') ?? '';
    if (this.#groups.has(name))
      throw new AwsError('AlreadyExists', `A group with the name ${name} already exists`);
    if (!this.#templates.has(template)) throw invalid(`The launch template ${template} does not exist`);
    const group: Group = {
      name,
      template,
      subnetId: params.get('VPCZoneIdentifier') ?? '',
      max: Number(params.get('MaxSize')),
      checksVolumes: (params.get('HealthCheckType') ?? '').split(',').includes('EBS'),
      desired: Number(params.get('DesiredCapacity') ?? params.get('MinSize')),
      tags: Object.fromEntries(
        parseStructListParameter(params, 'Tags.member').map((tag) => [tag.get('Key'), tag.get('Value')]),
      ),
      members: new Map(),
    };
    this.#groups.set(name, group);
    const timer: NodeJS.Timeout = setInterval(
      () =>
        void this.#world
          .ec2Lock(() => (this.#groups.get(name) === group ? this.#check(group) : clearInterval(timer)))
          .catch((error: unknown) => console.error(`${name} cannot launch an instance: ${String(error)}`)),
      CHECK_MS,
    ).unref();
  }

  #attach(group: Group, ids: readonly string[]): void {
    if (ids.some((id) => this.#world.instances.get(id)?.state !== 'running'))
      throw invalid('An instance must be running to be attached');
    if (group.desired + ids.length > group.max)
      throw invalid(`The desired capacity of ${group.name} would exceed its maximum size`);
    group.desired += ids.length;
    for (const id of ids) group.members.set(id, 0);
  }

  async #check(group: Group): Promise<void> {
    const { instances, mirror, read } = this.#world;
    for (const [id, impaired] of group.members) {
      const { state = 'terminated', isCutOff, isDiskStalled } = instances.get(id) ?? {};
      const isImpaired = isCutOff === true || (isDiskStalled === true && group.checksVolumes);
      group.members.set(id, isImpaired ? impaired + 1 : 0);
      if (!['pending', 'running'].includes(state) || impaired >= IMPAIRED_CHECKS) this.#terminate(group, id);
    }
    if (group.members.size >= group.desired) return;
    const launched = await read('RunInstances', {
      ...this.#templates.get(group.template),
      'NetworkInterface.1.SubnetId': group.subnetId,
    });
    group.members.set(xmlText(xmlItems(launched, 'instancesSet')[0], 'instanceId') ?? '', 0);
    await mirror.syncAfter('RunInstances');
  }

  #terminate({ members }: Group, id: string): void {
    members.delete(id);
    const record = this.#world.instances.get(id);
    if (record && !['shutting-down', 'terminated'].includes(record.state))
      this.#world.instances.terminate(record);
  }
}
