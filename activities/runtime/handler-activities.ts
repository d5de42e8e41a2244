import { Context } from '@temporalio/activity';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import { resources, type Kind, type PlanOf, type RefOf } from '../../domain/resources/index.ts';
import type { Owner } from '../../domain/resources/resource.ts';
import { isAlreadyThere, isNotFound, isRefusal } from '../cloud/aws/errors.ts';
import { permitsOf } from '../cloud/fences.ts';
import type { Found } from '../cloud/aws/found.ts';
import { hasSent } from '../cloud/mutation-guard.ts';
import { asMutations, asQueries } from './wrappers.ts';
import { ageMs, surelyNow, temporalNow } from './clock.ts';
import { contextOf } from './handler-context.ts';
import {
  idOf,
  type ResourceHandler,
  type HandlerContext,
  type HandlerInput,
  type ResourceHandlers,
  type HandlerSettings,
} from './handler-types.ts';
import { asActivity } from './failures.ts';
import { beat } from './heartbeat.ts';

/** The four activities of a kind: `<kind>.create`, `.delete`, `.describe`, `.ready`. */
export function handlerActivities<K extends Kind>(
  kind: K,
  effect: ResourceHandler<PlanOf<K>, RefOf<K>>,
  settings: HandlerSettings,
) {
  const { noun } = resources[kind];
  const planOf = (input: HandlerInput<K>): PlanOf<K> =>
    parse(resources[kind].plan, input.plan, `the plan of step "${input.owner.step}"`) as PlanOf<K>;
  const acts = {
    [`${kind}.create`]: asActivity(`create ${noun}`, (input: HandlerInput<K>) =>
      createOnce(kind, effect, settings, input, planOf(input)),
    ),
    [`${kind}.delete`]: asActivity(`delete ${noun}`, (input: HandlerInput<K>) =>
      removeAll(kind, effect, settings, input, planOf(input)),
    ),
  };
  const looks = {
    [`${kind}.describe`]: asActivity(`describe ${noun}`, (input: HandlerInput<K>) =>
      effect.describe(planOf(input), contextOf(kind, input.owner)),
    ),
    [`${kind}.ready`]: asActivity(`wait for ${noun}`, async (input: HandlerInput<K>) => {
      if (input.known === undefined || !effect.pending) return;
      const context = contextOf(kind, input.owner);
      const because = await effect.pending(input.known, planOf(input), context);
      if (because !== undefined) throw new NotYet(because, settings.pollMs);
    }),
  };
  return { ...asMutations(acts, settings.permits ?? permitsOf(undefined)), ...asQueries(looks) };
}

type Activity = (...args: never[]) => Promise<unknown>;
type EffectActivities<K extends Kind> = {
  readonly [Name in `${K}.${'create' | 'delete' | 'describe' | 'ready'}`]: Activity;
};

/** The activities of some effects, four of each. */
export function activitiesOf<K extends Kind>(
  effects: Pick<ResourceHandlers, K>,
  settings: HandlerSettings,
): EffectActivities<K> {
  const all = (Object.keys(effects) as K[]).map((kind) => handlerActivities(kind, effects[kind], settings));
  return Object.assign({}, ...all) as EffectActivities<K>;
}

export async function createOnce<K extends Kind>(
  kind: K,
  effect: ResourceHandler<PlanOf<K>, RefOf<K>>,
  settings: HandlerSettings,
  input: HandlerInput<K>,
  plan: PlanOf<K>,
): Promise<RefOf<K>> {
  const context = contextOf(kind, input.owner);
  const look = () => adopt(kind, effect, input, plan, context);
  // A request that was sent takes effect all the same: on an abort its answer is awaited, so that its undo finds what
  // it made. The time-out of requests bounds that.
  const making = {
    ...context,
    tags: { ...input.tags, ...context.tags },
    signal: new AbortController().signal,
  };
  const made =
    (await whatIsThere(kind, settings, look)) ??
    (await agreed(kind, settings, () => createNew(effect, plan, making, look), isSeenSoon(kind, settings)));
  // What it shall be joined to was there when it was made. So whatever AWS does not see, or has done already, is seen in the end.
  const complete = async () => effect.complete?.(made, plan, making);
  return (await agreed(kind, settings, complete, () => true)) ?? made;
}

/** Neither what an earlier step made nor what an earlier attempt made is seen everywhere at once. */
async function agreed<T>(
  kind: Kind,
  { pollMs }: HandlerSettings,
  run: () => Promise<T>,
  isWaitedFor: (error: unknown) => boolean,
): Promise<T> {
  try {
    return await run();
  } catch (error) {
    if (!(isNotFound(error) || isAlreadyThere(error)) || !isWaitedFor(error)) throw error;
    const why = `the cloud agrees with itself about ${resources[kind].noun}: ${(error as Error).message}`;
    throw new NotYet(`waiting until ${why}`, pollMs);
  }
}

/** What has a name and is there already will be described, and then it is ours or somebody else's; the rest has its window. */
const isSeenSoon =
  (kind: Kind, { consistencyWindowMs }: HandlerSettings) =>
  (error: unknown): boolean =>
    (resources[kind].identity === 'name' && isAlreadyThere(error)) || ageMs() < consistencyWindowMs;

async function whatIsThere<T>(kind: Kind, settings: HandlerSettings, look: () => Promise<T | undefined>) {
  try {
    return (await look()) ?? (await lateArrival(kind, settings, look));
  } catch (error) {
    // An attempt that could not even look leaves nothing to wait for.
    if (!mayHaveBeenIssued()) saysNothingIsUnderWay();
    throw error;
  }
}

/** An earlier request may still take effect: making another before the window closes makes two. */
async function lateArrival<T>(kind: Kind, settings: HandlerSettings, look: () => Promise<T | undefined>) {
  if (resources[kind].identity !== 'tags' || !mayHaveBeenIssued()) return undefined;
  const { currentAttemptScheduledTimestampMs } = Context.current().info;
  return untilClosed(
    currentAttemptScheduledTimestampMs + settings.consistencyWindowMs - temporalNow(),
    settings,
    look,
  );
}

async function createNew<Plan, Ref>(
  effect: ResourceHandler<Plan, Ref>,
  plan: Plan,
  context: HandlerContext,
  look: () => Promise<Ref | undefined>,
): Promise<Ref> {
  try {
    return await effect.create(plan, context);
  } catch (error) {
    if (isRefusal(error) || !hasSent()) saysNothingIsUnderWay();
    if (!isAlreadyThere(error)) throw error;
    // An attempt before this one was answered by nobody and took effect all the same; what is another's throws here.
    const made = await look();
    if (made !== undefined) return made;
    throw error;
  }
}

/** Tells the next attempt that no request of this one or of those before it may still take effect. */
const saysNothingIsUnderWay = (): void => beat({ clearAfter: Context.current().info.attempt });

/**
 * True when an earlier attempt may have sent the request without learning its answer. Only the last attempt can say that
 * none has: one that died may not have come to say anything.
 */
function mayHaveBeenIssued(): boolean {
  const { attempt, heartbeatDetails } = Context.current().info;
  const { clearAfter } = (heartbeatDetails ?? {}) as { readonly clearAfter?: number };
  return attempt > 1 && clearAfter !== attempt - 1;
}

async function untilClosed<T>(ms: number, settings: HandlerSettings, look: () => Promise<T | undefined>) {
  const end = Date.now() + ms;
  while (Date.now() < end) {
    await Context.current().sleep(Math.min(settings.pollMs, Math.max(1, end - Date.now())));
    const found = await look();
    if (found !== undefined) return found;
  }
  return undefined;
}

/** What this step made before, if anything; of several, one stays and the others are deleted. */
async function adopt<K extends Kind>(
  kind: K,
  effect: ResourceHandler<PlanOf<K>, RefOf<K>>,
  input: HandlerInput<K>,
  plan: PlanOf<K>,
  context: HandlerContext,
): Promise<RefOf<K> | undefined> {
  const found = (await effect.describe(plan, context)).filter((one) => one.leaving !== true);
  const foreign = found.filter((one) => !one.owned || one.mismatch.length > 0);
  if (foreign.length > 0) throw foreignResource('adopt', kind, foreign, input.owner);
  const [first, ...others] = found.toSorted((a, b) => rank(a, input.known) - rank(b, input.known));
  for (const other of others) await effect.remove(other.ref, plan, context);
  return first?.ref;
}

const rank = <R>(found: Found<R>, known: R | undefined): number =>
  known !== undefined && idOf(found.ref) === idOf(known) ? -1 : found.attempt;

/** What cannot be taken for ours, with the reasons. */
function foreignResource(
  verb: 'adopt' | 'delete',
  kind: Kind,
  found: readonly Found<unknown>[],
  owner: Owner,
): ZonewrightError {
  const named = found.map(({ ref, owned, mismatch }) => {
    const why = mismatch.length > 0 ? mismatch.join(', ') : owned ? '' : 'it was not made by this operation';
    return `"${idOf(ref)}" (${why})`;
  });
  return new ZonewrightError(
    'ForeignResource',
    `Cannot ${verb} ${resources[kind].noun} for step "${owner.step}": ${named.join('; ')}`,
    { details: { kind, step: owner.step, ids: found.map((one) => idOf(one.ref)) } },
  );
}

/** A request that was under way when this was scheduled has had its time, and what it made would be seen. */
const mayStillLand = ({ requestTimeoutMs = 0, consistencyWindowMs }: HandlerSettings): boolean =>
  surelyNow() < Context.current().info.scheduledTimestampMs + requestTimeoutMs + consistencyWindowMs;

/**
 * Removes what a step made. What is known by its id is ours, however somebody changed it since: it is removed, and what
 * cannot be is named. Of the rest only what is as planned, since tags can be planted.
 */
export async function removeAll<K extends Kind>(
  kind: K,
  effect: ResourceHandler<PlanOf<K>, RefOf<K>>,
  settings: HandlerSettings,
  input: HandlerInput<K>,
  plan: PlanOf<K>,
): Promise<void> {
  if (effect.shared) return;
  const context = contextOf(kind, input.owner);
  const isKnown = ({ ref }: Found<RefOf<K>>) => input.known !== undefined && idOf(ref) === idOf(input.known);
  const look = async () => {
    const found = await effect.describe(plan, context);
    return found.filter((one) =>
      isKnown(one) ? one.owned || one.mismatch.length > 0 : one.owned && one.mismatch.length === 0,
    );
  };
  const mine = await look();
  const staying = mine.filter(({ leaving, stalled }) => !leaving || stalled).map(({ ref }) => ref);
  // Without our tags it is not found by them, and is there all the same. What has a name only is another's then.
  const isHidden = input.known && resources[kind].identity !== 'name' && mine.length === 0;
  for (const ref of isHidden && input.known ? [input.known] : staying) {
    beat();
    await effect.remove(ref, plan, context);
  }
  const left = staying.length === 0 ? mine : await look();
  const others = left.filter((one) => !one.owned);
  if (others.length > 0 && effect.leftovers !== 'with its parent')
    throw foreignResource('delete', kind, others, input.owner);
  const ours = left.filter((one) => one.owned);
  if (ours.length > 0)
    throw new NotYet(
      `waiting until ${resources[kind].noun} ${ours.map((one) => `"${idOf(one.ref)}"`).join(', ')} is gone`,
      settings.pollMs,
    );
  if (input.mayAppear === true && mayStillLand(settings))
    throw new NotYet(
      `waiting until ${resources[kind].noun} of step "${input.owner.step}" can no longer appear`,
      settings.pollMs,
    );
}
