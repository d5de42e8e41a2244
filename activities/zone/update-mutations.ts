import {
  CreateTagsCommand,
  DeleteTagsCommand,
  paginateDescribeNetworkInterfaces,
  paginateDescribeVolumes,
  type EC2Client,
} from '@aws-sdk/client-ec2';
import { AddTagsCommand, RemoveTagsCommand } from '@aws-sdk/client-elastic-load-balancing-v2';
import {
  TagInstanceProfileCommand,
  TagRoleCommand,
  UntagInstanceProfileCommand,
  UntagRoleCommand,
} from '@aws-sdk/client-iam';
import { Context } from '@temporalio/activity';
import { ZonewrightError } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import { collectPages } from '../../connections/pagination.ts';
import { chunksOf } from '../../domain/pagination.ts';
import { resources, type Kind, type RefOf } from '../../domain/resources/index.ts';
import type { ResourceUpdate } from '../../domain/zone/state/amend.ts';
import type { ZoneWithoutManifest } from '../../domain/plans/zone/wipe.ts';
import { TAGGED_KINDS, type TagChanges } from '../../domain/zone/spec/tags.ts';
import { manifestKey, type ResourceRef } from '../../domain/zone/state/zone-manifest.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { LoadBalancerPorts } from '../cloud/aws/load-balancer-ports.ts';
import { sweepScopeFilters } from '../cloud/aws/tags.ts';
import { assertMayMutate } from '../cloud/mutation-guard.ts';
import { tagHostedZone } from '../dns/hosted-zone-handlers.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ResourceHandlers } from '../runtime/handler-types.ts';
import { findLeftovers, type AnyResourceHandler } from './sweep-queries.ts';

export const resourceUpdateMutations = (handlers: Partial<ResourceHandlers>) => ({
  /** Updates a resource in place and returns its new ref. */
  'part.amend': asActivity(
    'update the resource',
    async ({ step, kind, ref, plan, former }: ResourceUpdate) => {
      const signal = Context.current().cancellationSignal;
      const handler = handlers[kind] as AnyResourceHandler | undefined;
      const { noun, plan: schema } = resources[kind];
      if (handler?.amend === undefined)
        throw new ZonewrightError(
          'InvalidInput',
          `Cannot change "${step}": a ${noun} cannot be updated in place, only replaced`,
        );
      const read = (one: unknown) => parse(schema, one, `the plan of step "${step}"`);
      return (await handler.amend(ref, read(plan), former.map(read), { signal })) as ResourceRef;
    },
  ),
});

const NON_EC2_KINDS: readonly Kind[] = ['role', 'instance-profile', 'hosted-zone', 'load-balancer'];
/** Resources per EC2 tagging request. The limit is 1,000, but AWS recommends smaller batches. */
export const TAGGING_BATCH_SIZE = 200;

export const tagMutations = (
  { ec2, iam, elb, route53 }: Pick<WorkerAwsClients, 'ec2' | 'iam' | 'elb' | 'route53'>,
  handlers: Partial<ResourceHandlers>,
) => ({
  /** Sets or removes tags on all resources of a zone. Idempotent. */
  'zone.tagged': asActivity(
    'tag the zone',
    async ({ zone, environment, tags }: ZoneWithoutManifest & { readonly tags: TagChanges }) => {
      const abortSignal = Context.current().cancellationSignal;
      await assertMayMutate('CreateTags', manifestKey(zone));
      const scope = { zone, environment };
      const items = await findLeftovers(handlers, { scope, kinds: TAGGED_KINDS }, abortSignal);
      const refsOf = <K extends Kind>(kind: K) =>
        items.filter((item) => item.kind === kind).map(({ leftover }) => leftover.ref as RefOf<K>);
      const Tags = Object.entries(tags).flatMap(([Key, Value]) => (Value === null ? [] : [{ Key, Value }]));
      const TagKeys = Object.keys(tags).filter((key) => tags[key] === null);
      // Never send an empty list, which makes EC2 delete all tags. Remove before adding: IAM tag keys ignore case.
      const change = async (
        client: { send(command: never, options: object): unknown },
        remove: object,
        add: object,
      ) => {
        if (TagKeys.length > 0) await client.send(remove as never, { abortSignal });
        if (Tags.length > 0) await client.send(add as never, { abortSignal });
      };
      const ids = items
        .filter(({ kind }) => !NON_EC2_KINDS.includes(kind))
        .map(({ leftover }) => leftover.id);
      const keys = TagKeys.map((Key) => ({ Key }));
      for (const Resources of chunksOf(
        [...new Set([...ids, ...(await volumeAndInterfaceIds(ec2, scope, abortSignal))])],
        TAGGING_BATCH_SIZE,
      ))
        await change(
          ec2,
          new DeleteTagsCommand({ Resources, Tags: keys }),
          new CreateTagsCommand({ Resources, Tags }),
        );
      for (const { roleName: RoleName } of refsOf('role'))
        await change(
          iam,
          new UntagRoleCommand({ RoleName, TagKeys }),
          new TagRoleCommand({ RoleName, Tags }),
        );
      for (const { profileName: InstanceProfileName } of refsOf('instance-profile'))
        await change(
          iam,
          new UntagInstanceProfileCommand({ InstanceProfileName, TagKeys }),
          new TagInstanceProfileCommand({ InstanceProfileName, Tags }),
        );
      for (const ResourceArns of (await loadBalancerArns(elb, refsOf('load-balancer'), abortSignal)).map(
        (arn) => [arn],
      ))
        await change(
          elb,
          new RemoveTagsCommand({ ResourceArns, TagKeys }),
          new AddTagsCommand({ ResourceArns, Tags }),
        );
      for (const { id } of refsOf('hosted-zone')) await tagHostedZone(route53, id, tags, abortSignal);
    },
  ),
});

/** Lists the zone's volumes and network interfaces, including those created and deleted with an instance. */
async function volumeAndInterfaceIds(
  client: EC2Client,
  scope: ZoneWithoutManifest,
  abortSignal: AbortSignal,
): Promise<string[]> {
  const Filters = sweepScopeFilters(scope);
  const volumes = await collectPages(
    paginateDescribeVolumes({ client }, { Filters }, { abortSignal }),
    (page) => page.Volumes,
  );
  const interfaces = await collectPages(
    paginateDescribeNetworkInterfaces({ client }, { Filters }, { abortSignal }),
    (page) => page.NetworkInterfaces,
  );
  return [
    ...volumes.flatMap(({ VolumeId }) => VolumeId ?? []),
    ...interfaces.flatMap(({ NetworkInterfaceId }) => NetworkInterfaceId ?? []),
  ];
}

/** Returns the ARNs of the load balancers and of their target groups and listeners. */
async function loadBalancerArns(
  elb: WorkerAwsClients['elb'],
  refs: readonly RefOf<'load-balancer'>[],
  signal: AbortSignal,
): Promise<string[]> {
  const arns = refs.filter(({ dnsName }) => dnsName !== '').map(({ id }) => id);
  const ports = await Promise.all(arns.map((arn) => new LoadBalancerPorts(elb, arn, signal).list()));
  return [...arns, ...ports.flat().flatMap(({ group, listener = [] }) => [group, listener].flat())];
}
