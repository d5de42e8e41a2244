/** The question at a step of a canary. */
import { formatServiceInstanceRange } from '../../domain/services/state/instances.ts';
import type { RollPlan } from '../../domain/plans/service/roll.ts';
import { hashPlanAndRunForQuestionId } from '../runtime/approval.ts';
import type { Operation } from '../runtime/operation.ts';
import { createDeclinedFailure } from '../runtime/questions.ts';
import type { CanaryStep } from '../../domain/plans/service/rollout-settings.ts';
import type { Canary } from './workload.ts';

type CanaryText = Pick<Canary, 'id' | 'name' | 'situation'>;

/** Waits for the user's decision or the end of the canary's pause. Returns whether the roll continues. */
export async function askAboutCanary(
  operation: Operation,
  { id, situation }: CanaryText,
  pauseSeconds: number | undefined,
): Promise<boolean> {
  const question = {
    id: `canary-${id}`,
    text: `${situation}. Continue the roll?`,
    choices: ['continue', 'roll-back'],
    default: pauseSeconds === undefined ? 'roll-back' : 'continue',
  };
  return (await operation.ask(question, pauseSeconds && pauseSeconds * 1_000)) === 'continue';
}

export const canaryDeclined = ({ name }: CanaryText): Error =>
  createDeclinedFailure(`The roll was not continued after the canary ${name}`);

export const canaryName = (pods: string, { percent }: CanaryStep): string =>
  percent === undefined ? pods : `${pods} with ${percent}% of the traffic`;

export function numberedCanaryText({ service, next, hash }: RollPlan, step: CanaryStep): CanaryText {
  const { count, percent } = step;
  const instances = formatServiceInstanceRange(service, { ...next, count });
  const share = percent === undefined ? '' : ` ${percent}% of the traffic`;
  return {
    id: `${hashPlanAndRunForQuestionId(hash)}${percent === undefined ? '' : `-${percent}`}`,
    name: canaryName(instances, step),
    situation: `${instances} ${count === 1 ? 'is' : 'are'} serving${share} next to the old instances`,
  };
}
