import { Context } from '@temporalio/activity';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { resources, type Kind, type PlanOf, type RefOf } from '../../domain/resources/index.ts';
import type { Owner } from '../../domain/resources/resource.ts';
import { isAlreadyThere, isNotFound, isRefusal } from '../cloud/cloud-errors.ts';
import type { Found } from '../cloud/found.ts';
import { hasSent } from '../cloud/leave.ts';
import { contextOf } from './effect-context.ts';
import {
  idOf,
  type Effect,
  type EffectContext,
  type EffectInput,
  type EffectSettings,
} from './effect-types.ts';
import { beat } from './heartbeat.ts';
import { ageMs, temporalNow } from './clock.ts';

export async function createOnce<K extends Kind>(
  kind: K,
  effect: Effect<PlanOf<K>, RefOf<K>>,
  settings: EffectSettings,
  input: EffectInput<K>,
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
  { pollMs }: EffectSettings,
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
  (kind: Kind, { consistencyWindowMs }: EffectSettings) =>
  (error: unknown): boolean =>
    (resources[kind].identity === 'name' && isAlreadyThere(error)) || ageMs() < consistencyWindowMs;

async function whatIsThere<T>(kind: Kind, settings: EffectSettings, look: () => Promise<T | undefined>) {
  try {
    return (await look()) ?? (await lateArrival(kind, settings, look));
  } catch (error) {
    // An attempt that could not even look leaves nothing to wait for.
    if (!mayHaveBeenIssued()) saysNothingIsUnderWay();
    throw error;
  }
}

/** An earlier request may still take effect: making another before the window closes makes two. */
async function lateArrival<T>(kind: Kind, settings: EffectSettings, look: () => Promise<T | undefined>) {
  if (resources[kind].identity !== 'tags' || !mayHaveBeenIssued()) return undefined;
  const { currentAttemptScheduledTimestampMs } = Context.current().info;
  return untilClosed(
    currentAttemptScheduledTimestampMs + settings.consistencyWindowMs - temporalNow(),
    settings,
    look,
  );
}

async function createNew<Plan, Ref>(
  effect: Effect<Plan, Ref>,
  plan: Plan,
  context: EffectContext,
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

async function untilClosed<T>(ms: number, settings: EffectSettings, look: () => Promise<T | undefined>) {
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
  effect: Effect<PlanOf<K>, RefOf<K>>,
  input: EffectInput<K>,
  plan: PlanOf<K>,
  context: EffectContext,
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
export function foreignResource(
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
