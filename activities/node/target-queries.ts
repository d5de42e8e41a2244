/** Asks Elastic Load Balancing whether the load balancers of Services still use a node. */
import {
  DescribeTargetHealthCommand,
  paginateDescribeLoadBalancers,
  paginateDescribeTargetGroups,
  type TargetGroup,
} from '@aws-sdk/client-elastic-load-balancing-v2';
import { Context } from '@temporalio/activity';
import { collectPages } from '../../connections/pagination.ts';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { truncate } from '../../domain/text/truncate.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { cloudErrorCode, undefinedIfNotFound } from '../cloud/aws/errors.ts';
import { activityAgeMs } from '../runtime/clock.ts';
import { asActivity } from '../runtime/failures.ts';
import type { HandlerSettings } from '../runtime/handler-types.ts';

type Client = WorkerAwsClients['elb'];

export interface NodeTargetsInput {
  readonly instanceId: string;
  /** The DNS names of the load balancers, from the status of their Services. */
  readonly dnsNames: readonly string[];
  /** How long the load balancers' controller gets to deregister the node. The activity then fails with `GaveUp`. */
  readonly deregistrationMs: number;
}

export interface NodeTargetsResult {
  /** Why some load balancers could not be checked. */
  readonly unchecked?: string;
}

export const targetQueries = (
  { elb }: Pick<WorkerAwsClients, 'elb'>,
  { pollMs }: Pick<HandlerSettings, 'pollMs'>,
) => ({
  /** Waits until a node has left the target groups of some load balancers, and their deregistration delays have ended. */
  'node.targets': asActivity(
    'check the targets of load balancers',
    async (input: NodeTargetsInput): Promise<NodeTargetsResult> => {
      try {
        return await checkTargets(elb, input, 5 * pollMs);
      } catch (error) {
        if (cloudErrorCode(error) !== 'AccessDenied') throw error;
        return {
          unchecked: `run "zonewright aws setup" to update the aws role: ${truncate(reasonOf(error), 400)}`,
        };
      }
    },
  ),
});

async function checkTargets(
  client: Client,
  { instanceId, dnsNames, deregistrationMs }: NodeTargetsInput,
  pauseMs: number,
): Promise<NodeTargetsResult> {
  const call = { abortSignal: Context.current().cancellationSignal };
  const pages = paginateDescribeLoadBalancers({ client }, {}, call);
  const all = await collectPages(pages, (page) => page.LoadBalancers);
  const arns = new Map(all.map((one) => [one.DNSName?.toLowerCase(), one.LoadBalancerArn]));
  for (const arn of dnsNames.flatMap((name) => arns.get(name.toLowerCase()) ?? []))
    for (const { TargetGroupArn, TargetGroupName } of await instanceGroupsOf(client, arn, call)) {
      // Without `Targets`, because AWS finds a target that has its own port only by its id and that port.
      const health = await undefinedIfNotFound(
        client.send(new DescribeTargetHealthCommand({ TargetGroupArn }), call),
      );
      const target = health?.TargetHealthDescriptions?.find(
        ({ Target, TargetHealth }) => Target?.Id === instanceId && TargetHealth?.State !== 'unused',
      );
      if (target === undefined) continue;
      const state = target.TargetHealth?.State;
      const where = `instance "${instanceId}" is ${state} in target group "${TargetGroupName}"`;
      // `unhealthy.draining` is the state of a registered target that fails its health check.
      if (state === 'draining' || activityAgeMs() < deregistrationMs) throw new NotYet(where, pauseMs);
      throw new ZonewrightError(
        'GaveUp',
        `The load balancer's controller has not deregistered the node: ${where}`,
      );
    }
  const unknown = dnsNames.filter((name) => !arns.has(name.toLowerCase()));
  if (unknown.length === 0) return {};
  return {
    unchecked: `no Network or Application Load Balancer is named ${truncate(unknown.join(', '), 400)}`,
  };
}

/** The groups whose targets are nodes. A group of IP addresses has pods as targets, which leave it when they are evicted. */
async function instanceGroupsOf(
  client: Client,
  LoadBalancerArn: string,
  call: { readonly abortSignal: AbortSignal },
): Promise<TargetGroup[]> {
  const pages = paginateDescribeTargetGroups({ client }, { LoadBalancerArn }, call);
  const groups = await undefinedIfNotFound(collectPages(pages, (page) => page.TargetGroups));
  return groups?.filter(({ TargetType }) => TargetType === 'instance') ?? [];
}
