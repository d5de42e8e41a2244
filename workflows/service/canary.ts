import { formatServiceInstanceRange } from '../../domain/services/state/instances.ts';
import type { RollPlan } from '../../domain/plans/service/roll.ts';
import { hashPlanAndRunForQuestionId } from '../runtime/approval.ts';
import type { Operation } from '../runtime/operation.ts';
import { createDeclinedFailure } from '../runtime/questions.ts';
import type { CanaryStep } from '../../domain/plans/service/rollout-settings.ts';

/** Waits for the user's decision or the end of the canary's pause. Returns whether the roll continues. */
export async function askAboutCanary(
  operation: Operation,
  plan: RollPlan,
  { count, percent }: CanaryStep,
): Promise<boolean> {
  const pauseSeconds = plan.canary?.pauseSeconds;
  const text = formatServiceInstanceRange(plan.service, { ...plan.next, count });
  const share = percent === undefined ? '' : ` ${percent}% of the traffic`;
  const question = {
    id: `canary-${hashPlanAndRunForQuestionId(plan.hash)}${percent === undefined ? '' : `-${percent}`}`,
    text: `${text} ${count === 1 ? 'is' : 'are'} serving${share} next to the old instances. Continue the roll?`,
    choices: ['continue', 'roll-back'],
    default: pauseSeconds === undefined ? 'roll-back' : 'continue',
  };
  return (await operation.ask(question, pauseSeconds && pauseSeconds * 1_000)) === 'continue';
}

export const canaryDeclined = ({ service, next }: RollPlan, count: number): Error =>
  createDeclinedFailure(
    `The roll was not continued after the canary ${formatServiceInstanceRange(service, { ...next, count })}`,
  );
