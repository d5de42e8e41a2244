import {
  CreateLoadBalancerCommand,
  DeleteLoadBalancerCommand,
  DescribeTagsCommand,
  paginateDescribeLoadBalancers,
  type LoadBalancer,
} from '@aws-sdk/client-elastic-load-balancing-v2';
import { ZonewrightError } from '../../domain/errors.ts';
import { collectPages } from '../../connections/pagination.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { BALANCER_PREFIX } from '../../domain/resources/load-balancer.ts';
import {
  listTargetGroups,
  LoadBalancerPorts,
  loadBalancerNameOf,
  nonDrainingTargetAddresses,
  type LoadBalancerPort,
} from '../cloud/aws/load-balancer-ports.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { undefinedIfNotFound, ignoreNotFound } from '../cloud/aws/errors.ts';
import {
  toFoundResource,
  requireAwsResponseField,
  isInSweepScope,
  missingComponentsField,
  toLeftoverResource,
  toAwsTagList,
  tagsOf,
} from '../cloud/aws/tags.ts';
import type { ResourceHandler } from '../runtime/handler-types.ts';

type Plan = PlanOf<'load-balancer'>;
type Ref = RefOf<'load-balancer'>;

/**
 * Handler for a network load balancer with its listeners and target groups. The load balancer is created first and
 * deleted last, so every target group can be found through it.
 */
export const loadBalancerHandler = ({ elb }: Pick<WorkerAwsClients, 'elb'>): ResourceHandler<Plan, Ref> => ({
  async describe(plan, { owner, signal }) {
    const [balancer] = await list(elb, signal, plan.name);
    const tags = balancer && (await tagsAt(elb, refOf(balancer), signal));
    if (balancer === undefined || tags === undefined) return [];
    const found = toFoundResource(owner, tags, refOf(balancer), {
      subnets: [
        balancer.AvailabilityZones?.map(({ SubnetId = '' }) => SubnetId).toSorted(),
        plan.subnetIds.toSorted(),
      ],
      'security groups': [balancer.SecurityGroups, [plan.securityGroupId]],
    });
    return [
      {
        ...found,
        ...missingComponentsField(lacks(plan, await new LoadBalancerPorts(elb, found.ref.id, signal).list())),
      },
    ];
  },

  async create(plan, { tags, signal }) {
    const command = new CreateLoadBalancerCommand({
      Name: plan.name,
      Type: 'network',
      Scheme: 'internet-facing',
      Tags: toAwsTagList(tags),
      Subnets: plan.subnetIds,
      SecurityGroups: [plan.securityGroupId],
    });
    const { LoadBalancers = [] } = await elb.send(command, { abortSignal: signal });
    return refOf(requireAwsResponseField(LoadBalancers[0], 'LoadBalancers'));
  },

  async complete(ref, plan, { tags, signal }) {
    await new LoadBalancerPorts(elb, ref.id, signal).open(plan, tags);
    return ref;
  },

  async amend(ref, plan, former, { signal }) {
    const ports = new LoadBalancerPorts(elb, ref.id, signal);
    await ports.open(plan, tagsOf(await tagsAt(elb, ref, signal)));
    const obsolete = former.flatMap(({ targets }) => targets).filter((one) => !plan.targets.includes(one));
    for (const existing of await ports.list())
      await (plan.ports.includes(existing.port) ? ports.drain(existing, obsolete) : ports.close(existing));
    return ref;
  },

  async remove({ id }, _plan, { signal }) {
    const ports = new LoadBalancerPorts(elb, id, signal);
    if (id.includes(':targetgroup/')) return ports.close({ group: id });
    for (const existing of await ports.list()) await ports.close(existing);
    await ignoreNotFound(
      elb.send(new DeleteLoadBalancerCommand({ LoadBalancerArn: id }), { abortSignal: signal }),
    );
  },

  /** Lists load balancers left behind, and target groups whose load balancer was deleted outside zonewright. */
  async leftovers(scope, { signal }) {
    const [balancers, groups] = await Promise.all([list(elb, signal), listTargetGroups(elb, signal)]);
    const orphans = groups.filter(
      (group) => !balancers.some((one) => one.LoadBalancerName === loadBalancerNameOf(group)),
    );
    const refs = [
      ...balancers.map(refOf),
      ...orphans.map(({ TargetGroupArn }) => refOf({ LoadBalancerArn: TargetGroupArn })),
    ];
    const found = refs
      .filter(({ id }) => id.includes(`/${BALANCER_PREFIX}`))
      .map(async (ref) => ({ ref, tags: tagsOf(await tagsAt(elb, ref, signal)) }));
    return (await Promise.all(found))
      .filter(({ tags }) => isInSweepScope(scope, tags))
      .map(({ ref, tags }) => toLeftoverResource(ref, tags));
  },

  /**
   * Returns a reason to wait while the load balancer is not active or a target is initializing or draining. Targets
   * need not be healthy: their machines might not exist yet, and a port might have no service behind it.
   */
  async pending({ id }, { name }, { signal }) {
    const { Code = 'not visible yet', Reason = 'no reason given' } =
      (await list(elb, signal, name))[0]?.State ?? {};
    if (Code === 'failed')
      throw new ZonewrightError('Broken', `Cannot use load balancer "${name}": ${Reason}`);
    if (!Code.startsWith('active')) return `load balancer "${name}" is ${Code}`;
    const targets = (await new LoadBalancerPorts(elb, id, signal).list()).flatMap((port) => [
      ...port.targets,
    ]);
    const [address, state] = targets.find(([, is]) => is === 'initial' || is === 'draining') ?? [];
    return address && `target ${address} of load balancer "${name}" is ${state}`;
  },
});

async function list(
  client: WorkerAwsClients['elb'],
  abortSignal: AbortSignal,
  name?: string,
): Promise<LoadBalancer[]> {
  const pages = paginateDescribeLoadBalancers({ client }, name === undefined ? {} : { Names: [name] }, {
    abortSignal,
  });
  return (await undefinedIfNotFound(collectPages(pages, (page) => page.LoadBalancers))) ?? [];
}

/** Returns the tags of a load balancer or target group, or `undefined` if it has been deleted in the meantime. */
async function tagsAt(elb: WorkerAwsClients['elb'], { id }: Ref, abortSignal: AbortSignal) {
  const answer = await undefinedIfNotFound(
    elb.send(new DescribeTagsCommand({ ResourceArns: [id] }), { abortSignal }),
  );
  return answer && (answer.TagDescriptions?.[0]?.Tags ?? []);
}

const lacks = ({ ports, targets }: Plan, all: readonly LoadBalancerPort[]): string[] =>
  ports.flatMap((port) => {
    const existing = all.find((one) => one.port === port);
    if (existing?.listener === undefined) return [`port ${port}`];
    return targets
      .filter((one) => !nonDrainingTargetAddresses(existing).includes(one))
      .map((one) => `target ${one}:${port}`);
  });

const refOf = ({ LoadBalancerArn, DNSName = '', CanonicalHostedZoneId = '' }: LoadBalancer): Ref => ({
  id: requireAwsResponseField(LoadBalancerArn, 'LoadBalancerArn'),
  dnsName: DNSName.toLowerCase(),
  hostedZoneId: CanonicalHostedZoneId,
});
