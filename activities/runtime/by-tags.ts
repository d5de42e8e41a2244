import type { Filter, Tag } from '@aws-sdk/client-ec2';
import { tagsMatchOwner } from '../../domain/resources/resource.ts';
import {
  toFoundResource,
  missingComponentsField,
  toLeftoverResource,
  ownerTagFilters,
  sweepScopeFilters,
  tagsOf,
  type ComparedProperties,
} from '../cloud/aws/tags.ts';
import type { ResourceHandler, HandlerContext } from './handler-types.ts';
import { readWithDriftCheckCache } from './handler-context.ts';

interface Tagged {
  readonly Tags?: Tag[] | undefined;
}

/** Describes how to list and compare the EC2 resources of one kind. */
interface TagLookup<Resource, Plan, Ref> {
  list(filters: Filter[], signal: AbortSignal): Promise<readonly Resource[]>;
  refOf(resource: Resource): Ref;
  /** Returns the actual and planned values that must match. */
  compare(resource: Resource, plan: Plan): ComparedProperties;
  /** Returns filters that find the resource by its unique name, even without our tags. */
  name?(plan: Plan): Filter[];
  /** Lists the resource's missing components, which the handler's `complete` method would add. */
  lacks?(resource: Resource, plan: Plan): readonly string[];
  isLeaving?(resource: Resource): boolean;
}

/** Implements `describe` and `leftovers` for a kind of EC2 resource that is tagged at creation. */
export const tagLookupMethods = <Resource extends Tagged, Plan, Ref extends { readonly id: string }>(
  lookup: TagLookup<Resource, Plan, Ref>,
): Pick<ResourceHandler<Plan, Ref>, 'describe' | 'leftovers'> => ({
  async describe(plan, context) {
    const { owner, signal } = context;
    const lists = await Promise.all([
      listOwned(lookup, context),
      lookup.name ? lookup.list(lookup.name(plan), signal) : [],
    ]);
    const resources = new Map(lists.flat().map((resource) => [lookup.refOf(resource).id, resource]));
    return [...resources.values()].map((resource) => ({
      ...toFoundResource(owner, resource.Tags, lookup.refOf(resource), lookup.compare(resource, plan)),
      ...missingComponentsField(lookup.lacks?.(resource, plan)),
      ...(lookup.isLeaving?.(resource) ? { leaving: true } : {}),
    }));
  },

  async leftovers(scope, { signal }) {
    const resources = await lookup.list(sweepScopeFilters(scope), signal);
    return resources.map((resource) => toLeftoverResource(lookup.refOf(resource), tagsOf(resource.Tags)));
  },
});

/** Lists the resources that have the step's tags. During a drift check, lists the whole zone once and filters that. */
async function listOwned<Resource extends Tagged>(
  lookup: Pick<TagLookup<Resource, never, unknown>, 'list'>,
  context: HandlerContext,
) {
  const { owner, signal, survey } = context;
  const { zone, environment } = owner;
  if (survey === undefined || zone === undefined) return lookup.list(ownerTagFilters(owner), signal);
  const all = await readWithDriftCheckCache(context, lookup, async () => {
    const resources = await lookup.list(sweepScopeFilters({ zone, environment }), signal);
    return resources.map((resource) => ({ thing: resource, tags: tagsOf(resource.Tags) }));
  });
  return all.filter(({ tags }) => tagsMatchOwner(owner, tags)).map(({ thing: resource }) => resource);
}
