import { Context } from '@temporalio/activity';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import { resources, type Kind, type PlanOf, type RefOf } from '../../domain/resources/index.ts';
import type { Owner } from '../../domain/resources/resource.ts';
import { isAlreadyExists, isNotFound, isRejectedByAws } from '../cloud/aws/errors.ts';
import { createZoneLockCheckCache } from '../cloud/fences.ts';
import type { FoundResource } from '../cloud/aws/found.ts';
import { hasSentMutation } from '../cloud/mutation-guard.ts';
import { guardMutationsWithZoneLock, asReadOnlyActivities } from './wrappers.ts';
import { activityAgeMs, minOfLocalAndTemporalNow, temporalNow } from './clock.ts';
import { createHandlerContext } from './handler-context.ts';
import {
  resourceIdOf,
  type ResourceHandler,
  type HandlerContext,
  type HandlerInput,
  type ResourceHandlers,
  type HandlerSettings,
} from './handler-types.ts';
import { asActivity } from './failures.ts';
import { sendHeartbeat } from './heartbeat.ts';

/** Builds the four activities of a resource kind: `<kind>.create`, `.delete`, `.describe` and `.ready`. */
export function createActivitiesForResourceKind<K extends Kind>(
  kind: K,
  handler: ResourceHandler<PlanOf<K>, RefOf<K>>,
  settings: HandlerSettings,
) {
  const { noun } = resources[kind];
  const planOf = (input: HandlerInput<K>): PlanOf<K> =>
    parse(resources[kind].plan, input.plan, `the plan of step "${input.owner.step}"`) as PlanOf<K>;
  const mutations = {
    [`${kind}.create`]: asActivity(`create ${noun}`, (input: HandlerInput<K>) =>
      createResourceOnce(kind, handler, settings, input, planOf(input)),
    ),
    [`${kind}.delete`]: asActivity(`delete ${noun}`, (input: HandlerInput<K>) =>
      deleteStepResources(kind, handler, settings, input, planOf(input)),
    ),
  };
  const queries = {
    [`${kind}.describe`]: asActivity(`describe ${noun}`, (input: HandlerInput<K>) =>
      handler.describe(planOf(input), createHandlerContext(kind, input.owner)),
    ),
    [`${kind}.ready`]: asActivity(`wait for ${noun}`, async (input: HandlerInput<K>) => {
      if (input.known === undefined || !handler.pending) return;
      const context = createHandlerContext(kind, input.owner);
      const because = await handler.pending(input.known, planOf(input), context);
      if (because !== undefined) throw new NotYet(because, settings.pollMs);
    }),
  };
  return {
    ...guardMutationsWithZoneLock(mutations, settings.permits ?? createZoneLockCheckCache(undefined)),
    ...asReadOnlyActivities(queries),
  };
}

type Activity = (...args: never[]) => Promise<unknown>;
type HandlerActivities<K extends Kind> = {
  readonly [Name in `${K}.${'create' | 'delete' | 'describe' | 'ready'}`]: Activity;
};

/** Builds the activities of several resource handlers. */
export function createActivitiesForResourceKinds<K extends Kind>(
  handlers: Pick<ResourceHandlers, K>,
  settings: HandlerSettings,
): HandlerActivities<K> {
  const all = (Object.keys(handlers) as K[]).map((kind) =>
    createActivitiesForResourceKind(kind, handlers[kind], settings),
  );
  return Object.assign({}, ...all) as HandlerActivities<K>;
}

/** Creates a step's resource exactly once: reuses it if an earlier attempt created it, and creates it otherwise. */
export async function createResourceOnce<K extends Kind>(
  kind: K,
  handler: ResourceHandler<PlanOf<K>, RefOf<K>>,
  settings: HandlerSettings,
  input: HandlerInput<K>,
  plan: PlanOf<K>,
): Promise<RefOf<K>> {
  const context = createHandlerContext(kind, input.owner);
  const find = () => adopt(kind, handler, input, plan, context);
  // A request that was sent takes effect even if the activity is cancelled. Ignore cancellation and wait for the
  // response, so the undo can find the resource. The request timeout bounds the wait.
  const uncancellable = {
    ...context,
    tags: { ...input.tags, ...context.tags },
    signal: new AbortController().signal,
  };
  const created =
    (await findExisting(kind, settings, find)) ??
    (await retryUntilConsistent(
      kind,
      settings,
      () => createNew(handler, plan, uncancellable, find),
      isConsistencyDelay(kind, settings),
    ));
  // All dependencies existed at creation, so "not found" and "already exists" can only be due to eventual consistency.
  const complete = async () => handler.complete?.(created, plan, uncancellable);
  return (await retryUntilConsistent(kind, settings, complete, () => true)) ?? created;
}

/** Turns eventual-consistency errors into `NotYet`. Newly created resources are not visible everywhere at once. */
async function retryUntilConsistent<T>(
  kind: Kind,
  { pollMs }: HandlerSettings,
  run: () => Promise<T>,
  isWaitedFor: (error: unknown) => boolean,
): Promise<T> {
  try {
    return await run();
  } catch (error) {
    if (!(isNotFound(error) || isAlreadyExists(error)) || !isWaitedFor(error)) throw error;
    const why = `${resources[kind].noun}: ${(error as Error).message}`;
    throw new NotYet(`waiting for AWS eventual consistency on ${why}`, pollMs);
  }
}

/**
 * Returns a test for whether an error is due to AWS's eventual consistency. "Already exists" always is for a uniquely
 * named resource, because `describe` will eventually show who owns it. Other errors are only for a limited time.
 */
const isConsistencyDelay =
  (kind: Kind, { consistencyWindowMs }: HandlerSettings) =>
  (error: unknown): boolean =>
    (resources[kind].identity === 'name' && isAlreadyExists(error)) || activityAgeMs() < consistencyWindowMs;

async function findExisting<T>(kind: Kind, settings: HandlerSettings, find: () => Promise<T | undefined>) {
  try {
    return (await find()) ?? (await awaitInFlightCreate(kind, settings, find));
  } catch (error) {
    // This attempt failed before sending a create request, so the next one has nothing to wait for.
    if (!mayHaveBeenIssued()) reportNoRequestInFlight();
    throw error;
  }
}

/** Polls for a resource that an earlier attempt's request might still create, so that no duplicate is created. */
async function awaitInFlightCreate<T>(
  kind: Kind,
  settings: HandlerSettings,
  find: () => Promise<T | undefined>,
) {
  if (resources[kind].identity !== 'tags' || !mayHaveBeenIssued()) return undefined;
  const { currentAttemptScheduledTimestampMs } = Context.current().info;
  return pollForWindow(
    currentAttemptScheduledTimestampMs + settings.consistencyWindowMs - temporalNow(),
    settings,
    find,
  );
}

async function createNew<Plan, Ref>(
  handler: ResourceHandler<Plan, Ref>,
  plan: Plan,
  context: HandlerContext,
  find: () => Promise<Ref | undefined>,
): Promise<Ref> {
  try {
    return await handler.create(plan, context);
  } catch (error) {
    if (isRejectedByAws(error) || !hasSentMutation()) reportNoRequestInFlight();
    if (!isAlreadyExists(error)) throw error;
    // An earlier attempt may have succeeded without getting a response. This throws if the resource is foreign.
    const created = await find();
    if (created !== undefined) return created;
    throw error;
  }
}

/** Tells the next attempt, through the heartbeat details, that no request so far can still take effect. */
const reportNoRequestInFlight = (): void => sendHeartbeat({ clearAfter: Context.current().info.attempt });

/**
 * Returns true if an earlier attempt may have sent a create request without getting the response. Only the
 * immediately preceding attempt can rule that out, because an attempt that crashed may have reported nothing.
 */
function mayHaveBeenIssued(): boolean {
  const { attempt, heartbeatDetails } = Context.current().info;
  const { clearAfter } = (heartbeatDetails ?? {}) as { readonly clearAfter?: number };
  return attempt > 1 && clearAfter !== attempt - 1;
}

async function pollForWindow<T>(ms: number, settings: HandlerSettings, find: () => Promise<T | undefined>) {
  const end = Date.now() + ms;
  while (Date.now() < end) {
    await Context.current().sleep(Math.min(settings.pollMs, Math.max(1, end - Date.now())));
    const found = await find();
    if (found !== undefined) return found;
  }
  return undefined;
}

/** Returns the resource that this step created earlier, if any. If there are duplicates, deletes all but one. */
async function adopt<K extends Kind>(
  kind: K,
  handler: ResourceHandler<PlanOf<K>, RefOf<K>>,
  input: HandlerInput<K>,
  plan: PlanOf<K>,
  context: HandlerContext,
): Promise<RefOf<K> | undefined> {
  const found = (await handler.describe(plan, context)).filter((one) => one.leaving !== true);
  const foreign = found.filter((one) => !one.owned || one.mismatch.length > 0);
  if (foreign.length > 0) throw foreignResource('adopt', kind, foreign, input.owner);
  const [first, ...others] = found.toSorted((a, b) => rank(a, input.known) - rank(b, input.known));
  for (const other of others) await handler.remove(other.ref, plan, context);
  return first?.ref;
}

const rank = <R>(found: FoundResource<R>, known: R | undefined): number =>
  known !== undefined && resourceIdOf(found.ref) === resourceIdOf(known) ? -1 : found.attempt;

/** Builds the error for resources that this step does not own, with the reason for each. */
function foreignResource(
  verb: 'adopt' | 'delete',
  kind: Kind,
  found: readonly FoundResource<unknown>[],
  owner: Owner,
): ZonewrightError {
  const named = found.map(({ ref, owned, mismatch }) => {
    const why =
      mismatch.length > 0 ? mismatch.join(', ') : owned ? '' : 'it was not created by this operation';
    return `"${resourceIdOf(ref)}" (${why})`;
  });
  return new ZonewrightError(
    'ForeignResource',
    `Cannot ${verb} ${resources[kind].noun} for step "${owner.step}": ${named.join('; ')}`,
    { details: { kind, step: owner.step, ids: found.map((one) => resourceIdOf(one.ref)) } },
  );
}

/** True while a create request that was in flight when this activity was scheduled could still produce a resource. */
const mayStillAppear = ({ requestTimeoutMs = 0, consistencyWindowMs }: HandlerSettings): boolean =>
  minOfLocalAndTemporalNow() <
  Context.current().info.scheduledTimestampMs + requestTimeoutMs + consistencyWindowMs;

/**
 * Deletes the resources that a step created. The one whose id the step returned is deleted even if it has been modified
 * since. Any other resource with the step's tags is deleted only if it matches the plan, because tags can be forged.
 */
export async function deleteStepResources<K extends Kind>(
  kind: K,
  handler: ResourceHandler<PlanOf<K>, RefOf<K>>,
  settings: HandlerSettings,
  input: HandlerInput<K>,
  plan: PlanOf<K>,
): Promise<void> {
  if (handler.shared) return;
  const context = createHandlerContext(kind, input.owner);
  const isKnown = ({ ref }: FoundResource<RefOf<K>>) =>
    input.known !== undefined && resourceIdOf(ref) === resourceIdOf(input.known);
  const find = async () => {
    const found = await handler.describe(plan, context);
    return found.filter((one) =>
      isKnown(one) ? one.owned || one.mismatch.length > 0 : one.owned && one.mismatch.length === 0,
    );
  };
  const mine = await find();
  const staying = mine.filter(({ leaving, stalled }) => !leaving || stalled).map(({ ref }) => ref);
  // A resource that lost its tags is not found but may still exist, so delete it by id.
  // That is unsafe if it is only identified by name, which another owner may have taken.
  const isHidden = input.known && resources[kind].identity !== 'name' && mine.length === 0;
  for (const ref of isHidden && input.known ? [input.known] : staying) {
    sendHeartbeat();
    await handler.remove(ref, plan, context);
  }
  const left = staying.length === 0 ? mine : await find();
  const others = left.filter((one) => !one.owned);
  if (others.length > 0 && handler.leftovers !== 'with its parent')
    throw foreignResource('delete', kind, others, input.owner);
  const ours = left.filter((one) => one.owned);
  if (ours.length > 0)
    throw new NotYet(
      `waiting until ${resources[kind].noun} ${ours.map((one) => `"${resourceIdOf(one.ref)}"`).join(', ')} is gone`,
      settings.pollMs,
    );
  if (input.mayAppear === true && mayStillAppear(settings))
    throw new NotYet(
      `waiting for in-flight requests that may still create ${resources[kind].noun} of step "${input.owner.step}"`,
      settings.pollMs,
    );
}
