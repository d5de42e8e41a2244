import type { Filter, Tag } from '@aws-sdk/client-ec2';
import { ownsByTags } from '../../domain/resources/resource.ts';
import {
  foundByTags,
  lacking,
  leftoverOf,
  ownerFilters,
  scopeFilters,
  tagsOf,
  type Compared,
} from '../cloud/aws/tags.ts';
import type { ResourceHandler, HandlerContext } from './handler-types.ts';
import { surveyed } from './handler-context.ts';

interface Tagged {
  readonly Tags?: Tag[] | undefined;
}

/** How EC2 is asked for things of a kind, and what is read in its answer. */
interface Look<Thing, Plan, Ref> {
  list(filters: Filter[], signal: AbortSignal): Promise<readonly Thing[]>;
  refOf(thing: Thing): Ref;
  /** What must be as planned. */
  compare(thing: Thing, plan: Plan): Compared;
  /** Filters by which it is found also without our tags: its natural name. */
  name?(plan: Plan): Filter[];
  /** What `complete` would add. */
  lacks?(thing: Thing, plan: Plan): readonly string[];
  isLeaving?(thing: Thing): boolean;
}

/** Looks for what EC2 tags at creation: what one step made, and what an operation or a zone left. */
export const byTags = <Thing extends Tagged, Plan, Ref extends { readonly id: string }>(
  look: Look<Thing, Plan, Ref>,
): Pick<ResourceHandler<Plan, Ref>, 'describe' | 'leftovers'> => ({
  async describe(plan, context) {
    const { owner, signal } = context;
    const lists = await Promise.all([
      ofOwner(look, context),
      look.name ? look.list(look.name(plan), signal) : [],
    ]);
    const things = new Map(lists.flat().map((thing) => [look.refOf(thing).id, thing]));
    return [...things.values()].map((thing) => ({
      ...foundByTags(owner, thing.Tags, look.refOf(thing), look.compare(thing, plan)),
      ...lacking(look.lacks?.(thing, plan)),
      ...(look.isLeaving?.(thing) ? { leaving: true } : {}),
    }));
  },

  async leftovers(scope, { signal }) {
    const things = await look.list(scopeFilters(scope), signal);
    return things.map((thing) => leftoverOf(look.refOf(thing), tagsOf(thing.Tags)));
  },
});

/** In a survey all of the zone are asked for at once. */
async function ofOwner<Thing extends Tagged>(
  look: Pick<Look<Thing, never, unknown>, 'list'>,
  context: HandlerContext,
) {
  const { owner, signal, survey } = context;
  const { zone, environment } = owner;
  if (survey === undefined || zone === undefined) return look.list(ownerFilters(owner), signal);
  const all = await surveyed(context, look, async () => {
    const things = await look.list(scopeFilters({ zone, environment }), signal);
    return things.map((thing) => ({ thing, tags: tagsOf(thing.Tags) }));
  });
  return all.filter(({ tags }) => ownsByTags(owner, tags)).map(({ thing }) => thing);
}
