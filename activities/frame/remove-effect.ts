import { Context } from '@temporalio/activity';
import { NotYet } from '../../domain/errors.ts';
import { resources, type Kind, type PlanOf, type RefOf } from '../../domain/resources/index.ts';
import type { Found } from '../cloud/found.ts';
import { foreignResource } from './create-effect.ts';
import { contextOf } from './effect-context.ts';
import { idOf, type Effect, type EffectInput, type EffectSettings } from './effect-types.ts';
import { beat } from './heartbeat.ts';
import { surelyNow } from './clock.ts';

/** A request that was under way when this was scheduled has had its time, and what it made would be seen. */
const mayStillLand = ({ requestTimeoutMs = 0, consistencyWindowMs }: EffectSettings): boolean =>
  surelyNow() < Context.current().info.scheduledTimestampMs + requestTimeoutMs + consistencyWindowMs;

/**
 * Removes what a step made. What is known by its id is ours, however somebody changed it since: it is removed, and what
 * cannot be is named. Of the rest only what is as planned, since tags can be planted.
 */
export async function removeAll<K extends Kind>(
  kind: K,
  effect: Effect<PlanOf<K>, RefOf<K>>,
  settings: EffectSettings,
  input: EffectInput<K>,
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
