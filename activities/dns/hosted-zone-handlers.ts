import {
  ChangeTagsForResourceCommand,
  CreateHostedZoneCommand,
  CreateReusableDelegationSetCommand,
  DeleteHostedZoneCommand,
  GetHostedZoneCommand,
  ListHostedZonesByNameCommand,
  ListReusableDelegationSetsCommand,
  paginateListHostedZones,
  type DelegationSet,
  type HostedZone,
  type ListHostedZonesByNameCommandInput,
  type Route53Client,
  type VPCRegion,
} from '@aws-sdk/client-route-53';
import { allPages, collectPages } from '../../connections/pagination.ts';
import { chunksOf } from '../../domain/pagination.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import type { Owner } from '../../domain/resources/resource.ts';
import type { TagChanges } from '../../domain/zone/spec/tags.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { ignoreNotFound, undefinedIfNotFound } from '../cloud/aws/errors.ts';
import { deleteHostedZoneRecords } from '../cloud/aws/record-sets.ts';
import {
  describeDifferences,
  isInSweepScope,
  toLeftoverResource,
  requireAwsResponseField,
} from '../cloud/aws/tags.ts';
import type { ResourceHandler } from '../runtime/handler-types.ts';
import { parentDomain } from '../../domain/network/dns.ts';
import { drawnDelegationSets } from '../../domain/zone/dns/delegation.ts';

type Ref = RefOf<'hosted-zone'>;

/**
 * Handler for Route 53 hosted zones. Names are not unique, so the step's token is used as the caller reference.
 * Route 53 cannot tag a hosted zone at creation, so the owner is also written to the comment, where sweeps read it.
 */
export function hostedZoneHandler({
  route53,
}: Pick<WorkerAwsClients, 'route53'>): ResourceHandler<PlanOf<'hosted-zone'>, Ref> {
  const details = async (Id: string, signal: AbortSignal) =>
    undefinedIfNotFound(route53.send(new GetHostedZoneCommand({ Id }), { abortSignal: signal }));
  return {
    async describe(plan, { token, signal }) {
      const named = await zonesNamed(route53, `${plan.domain}.`, signal);
      const answers = await Promise.all(
        named.map(({ Id }) => details(requireAwsResponseField(Id, 'Id'), signal)),
      );
      return answers.flatMap((answer) => {
        const { HostedZone: zone, DelegationSet: set, VPCs = [] } = answer ?? {};
        // Each VPC can have its own private hosted zone with this name.
        const isHere = plan.vpc
          ? VPCs.some(({ VPCId }) => VPCId === plan.vpc?.id)
          : !zone?.Config?.PrivateZone;
        if (!zone || !(isHere || zone.CallerReference === token)) return [];
        const setId = set?.Id?.split('/').at(-1);
        return {
          ref: { id: idOf(zone), nameServers: serversOf(set?.NameServers) },
          owned: zone.CallerReference === token,
          attempt: 0,
          mismatch: describeDifferences({ 'delegation set': [setId, plan.delegationSetId] }),
        };
      });
    },

    async create(plan, { owner, token, signal }) {
      const command = new CreateHostedZoneCommand({
        Name: plan.domain,
        CallerReference: token,
        DelegationSetId: plan.delegationSetId,
        VPC: plan.vpc && { VPCId: plan.vpc.id, VPCRegion: plan.vpc.region as VPCRegion },
        HostedZoneConfig: { Comment: ownerComment(owner), ...(plan.vpc && { PrivateZone: true }) },
      });
      const { HostedZone, DelegationSet } = await route53.send(command, { abortSignal: signal });
      return {
        id: idOf(requireAwsResponseField(HostedZone, 'HostedZone')),
        nameServers: serversOf(DelegationSet?.NameServers),
      };
    },

    async complete(ref, _plan, { tags, signal }) {
      await tagHostedZone(route53, ref.id, tags, signal);
      return ref;
    },

    /** Deletes all records first, because Route 53 only deletes empty hosted zones. */
    async remove(ref, _plan, { signal }) {
      await ignoreNotFound(deleteHostedZoneRecords(route53, ref.id, signal));
      await ignoreNotFound(
        route53.send(new DeleteHostedZoneCommand({ Id: ref.id }), { abortSignal: signal }),
      );
    },

    async leftovers(scope, { signal }) {
      const pages = paginateListHostedZones({ client: route53 }, {}, { abortSignal: signal });
      const zones = await collectPages(pages, (page) => page.HostedZones);
      return zones
        .map((zone) => ({ zone, tags: tagsInComment(zone.Config?.Comment) }))
        .filter(({ tags }) => isInSweepScope(scope, tags))
        .map(({ zone, tags }) => toLeftoverResource({ id: idOf(zone), nameServers: [] }, tags));
    },
  };
}

/** Lists the hosted zones with this name. Route 53 returns them sorted by name, starting at the requested one. */
async function zonesNamed(route53: Route53Client, name: string, signal: AbortSignal): Promise<HostedZone[]> {
  const zones = await allPages<HostedZone, ListHostedZonesByNameCommandInput>(
    async (from = { DNSName: name }) => {
      const page = await route53.send(new ListHostedZonesByNameCommand(from), { abortSignal: signal });
      const { NextDNSName: DNSName, NextHostedZoneId: HostedZoneId } = page;
      const hasMore = page.IsTruncated === true && DNSName === name;
      return { items: page.HostedZones ?? [], next: hasMore ? { DNSName, HostedZoneId } : undefined };
    },
  );
  return zones.filter(({ Name }) => Name === name);
}

/**
 * Encodes the owner as a hosted zone comment. It is cut at 256 characters, so the keys that cleanup needs are first.
 */
const ownerComment = ({ operation, zone, environment, step }: Owner): string =>
  Object.entries({ operation, zone, environment, step })
    .filter(([, value]) => value !== undefined)
    .map(([key, value]) => `zonewright:${key}=${value}`)
    .join(' ')
    .slice(0, 256);

const tagsInComment = (comment = ''): Record<string, string> =>
  Object.fromEntries(
    comment.split(' ').map((pair) => [pair.split('=')[0] ?? '', pair.split('=').slice(1).join('=')]),
  );

const idOf = (zone: HostedZone): string => requireAwsResponseField(zone.Id, 'Id').split('/').at(-1) ?? '';
const serversOf = (names: readonly string[] = []): string[] =>
  names.map((name) => name.replace(/\.$/, '')).toSorted();

/**
 * Sets or removes tags, in batches of ten (the API limit).
 * https://docs.aws.amazon.com/Route53/latest/APIReference/API_ChangeTagsForResource.html
 */
export async function tagHostedZone(
  route53: WorkerAwsClients['route53'],
  ResourceId: string,
  tags: TagChanges,
  abortSignal: AbortSignal,
): Promise<void> {
  for (const batch of chunksOf(Object.entries(tags), 10)) {
    const AddTags = batch.flatMap(([Key, Value]) => (Value === null ? [] : [{ Key, Value }]));
    const RemoveTagKeys = batch.flatMap(([key, value]) => (value === null ? [key] : []));
    const command = new ChangeTagsForResourceCommand({
      ResourceType: 'hostedzone',
      ResourceId,
      ...(AddTags.length === 0 ? {} : { AddTags }),
      ...(RemoveTagKeys.length === 0 ? {} : { RemoveTagKeys }),
    });
    await route53.send(command, { abortSignal });
  }
}

/** Handler for the account's reusable delegation set, which all zones share. */
export const delegationSetHandler = ({
  route53,
}: Pick<WorkerAwsClients, 'route53'>): ResourceHandler<
  PlanOf<'delegation-set'>,
  RefOf<'delegation-set'>
> => ({
  shared: true,

  async describe({ callerReference }, { owner, signal }) {
    const [set] = await listDrawnSets(route53, callerReference, signal);
    if (set === undefined || (await overlapsParent(route53, set, owner.environment, signal))) return [];
    return [{ ref: refOf(set), owned: true, attempt: 0, mismatch: [] }];
  },

  async create({ callerReference }, { owner, signal }) {
    for (let draw = (await listDrawnSets(route53, callerReference, signal)).length + 1; ; draw++) {
      const CallerReference = draw === 1 ? callerReference : `${callerReference}-${draw}`;
      const created = await route53.send(new CreateReusableDelegationSetCommand({ CallerReference }), {
        abortSignal: signal,
      });
      const set = requireAwsResponseField(created.DelegationSet, 'DelegationSet');
      if (draw >= MAX_DRAWS || !(await overlapsParent(route53, set, owner.environment, signal)))
        return refOf(set);
    }
  },

  /** Does nothing: parent domains delegate to the set's name servers, and a new set would get different ones. */
  async remove() {},

  /** The delegation set is shared by all zones in the account, so it is never reported as left behind. */
  leftovers: () => Promise.resolve([]),
});

/** Returns a delegation set's name servers and its id, without the optional prefix `/delegationset/`. */
const refOf = (set: DelegationSet): RefOf<'delegation-set'> => ({
  id: requireAwsResponseField(set.Id, 'Id').split('/').at(-1) ?? '',
  nameServers: (set.NameServers ?? []).map((name) => name.replace(/\.$/, '')).toSorted(),
});

const MAX_DRAWS = 10;

async function listDrawnSets(
  route53: Route53Client,
  reference: string,
  abortSignal: AbortSignal,
): Promise<DelegationSet[]> {
  const sets = await allPages(async (Marker) => {
    const page = await route53.send(new ListReusableDelegationSetsCommand(Marker ? { Marker } : {}), {
      abortSignal,
    });
    return { items: page.DelegationSets ?? [], next: page.IsTruncated ? page.NextMarker : undefined };
  });
  return drawnDelegationSets(sets, reference);
}

/** Route 53 refuses a hosted zone that shares a name server with the hosted zone of a parent domain. */
async function overlapsParent(
  route53: Route53Client,
  set: DelegationSet,
  domain: string,
  abortSignal: AbortSignal,
): Promise<boolean> {
  for (let name = domain; name.includes('.'); name = parentDomain(name))
    for (const { Id } of await zonesNamed(route53, `${name}.`, abortSignal)) {
      const parent = await undefinedIfNotFound(
        route53.send(new GetHostedZoneCommand({ Id }), { abortSignal }),
      );
      if (serversOf(parent?.DelegationSet?.NameServers).some((one) => refOf(set).nameServers.includes(one)))
        return true;
    }
  return false;
}
