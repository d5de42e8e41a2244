/** Launches a worker node in the first of its availability zones that has capacity. */
import { TemporalFailure } from '@temporalio/workflow';
import type { FailureType } from '../../../domain/errors.ts';
import { isCapacityError } from '../../../domain/failures/capacity.ts';
import { reasonOf } from '../../../domain/failures/failure.ts';
import { dependenciesOf, type PlannedStep, type StepOutputs } from '../../../domain/plan.ts';
import type { JoinPlan } from '../../../domain/plans/node/join.ts';
import { instanceStep } from '../../../domain/zone/steps/machine-steps.ts';
import { failureType } from '../../runtime/failure-types.ts';
import type { Operation } from '../../runtime/operation.ts';
import { applyPlan } from '../../runtime/steps.ts';
import type { ManifestEditor } from '../../shared/zone-manifest.ts';

/** EC2 reports a lack of capacity in its response, or by terminating the pending instance. */
const REFUSALS: readonly FailureType[] = ['CloudRefused', 'MachineFailed'];

export interface Launch {
  readonly refused: readonly string[];
  /** Absent if EC2 has refused every choice, or has terminated the instance. */
  readonly launched?: { readonly join: JoinPlan; readonly refs: StepOutputs };
  readonly refusal?: TemporalFailure | undefined;
}

export async function launchNode(
  operation: Operation,
  ledger: ManifestEditor,
  choices: readonly JoinPlan[],
): Promise<Launch> {
  const refused: string[] = [];
  let refusal: TemporalFailure | undefined;
  for (const join of choices) {
    const steps = launchSteps(join);
    const options = { ledger, refs: new Map(Object.entries(join.uses)), rethrown: REFUSALS };
    try {
      return { refused, launched: { join, refs: await applyPlan(operation, steps, options) } };
    } catch (error) {
      if (!(error instanceof TemporalFailure)) throw error;
      refused.push(...steps.map(({ step }) => step));
      if (isCapacityError(reasonOf(error))) refusal ??= error;
      // Try no other availability zone: a wrong setting, such as the volume's KMS key, would fail there too.
      else if (failureType(error) === 'MachineFailed') return { refused, refusal: error };
      // The failure policy ends the operation, which also stops the other launches.
      else return operation.askOnFailure(instanceStep(join.machine.name), () => Promise.reject(error));
    }
  }
  return { refused, refusal };
}

/** The instance, and what it needs first, such as a data volume. */
function launchSteps({ steps }: JoinPlan): PlannedStep[] {
  const needs = steps.filter(({ kind }) => kind === 'instance').flatMap(dependenciesOf);
  return steps.filter(({ kind, step }) => kind === 'instance' || needs.includes(step));
}
