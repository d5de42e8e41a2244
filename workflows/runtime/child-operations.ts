/** Operations that are parts of another: each has its own lease, undo, questions and record. */
import {
  ApplicationFailure,
  executeChild,
  ParentClosePolicy,
  TemporalFailure,
  workflowInfo,
} from '@temporalio/workflow';
import type { FailureType } from '../../domain/errors.ts';
import type { Part } from '../../domain/operations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { clusterMadeBy } from './cluster-resources.ts';
import { failureType } from './failure-types.ts';
import type { Operation } from './operation.ts';
import type { Stuck } from './questions.ts';

/** Says which operation takes a part back, should this one fail from now on. */
export const undoneBy = ({ undos }: Operation, { what: step }: Part, by: Part): void =>
  undos.addPart({ step, by });

/** Does a part as a step. What fails is asked about there first, and here once it was given up. */
export async function doPart(operation: Operation, part: Part): Promise<void> {
  const { what } = part;
  await operation.gate();
  await operation.orDecide(what, () => operation.asStep(what, () => start(operation, part), part.id));
}

/** Takes back what parts did, the last first. Where one cannot be taken back, those before it stay: it may need them. */
export async function takeBackParts(operation: Operation): Promise<Stuck[]> {
  const { status, undos } = operation;
  const parts = undos.parts.toReversed();
  for (const [at, { step, by }] of parts.entries()) {
    status.step(step, { state: 'undoing' });
    try {
      if (by.type === 'DestroyZone') await mustHoldNothing(by.input.zone);
      await start(operation, by);
      status.step(step, { state: 'undone' });
    } catch (error) {
      if (!(error instanceof TemporalFailure)) throw error;
      // Somebody else has led the names elsewhere. A zone that they may still lead to is not destroyed.
      if (by.type === 'PromoteZone' && failureType(error) === 'Conflict') continue;
      const because = reasonOf(error);
      for (const left of parts.slice(at)) status.step(left.step, { state: 'left', error: because });
      return parts.slice(at).map((left) => ({ step: left.step, because }));
    }
  }
  return [];
}

/** What was written into a zone since it serves is nobody's to take back. */
async function mustHoldNothing(zone: string): Promise<void> {
  const made = await clusterMadeBy(zone);
  if (made !== undefined && made.kept === undefined) return;
  const why = made === undefined ? 'nobody there says what its volumes hold' : `it has volumes: ${made.kept}`;
  const type: FailureType = 'GateFailed';
  throw ApplicationFailure.nonRetryable(
    `${zone} stays: ${why}; "zonewright zone destroy ${zone}" ends it`,
    type,
  );
}

async function start({ status, input }: Operation, { type, id, what, input: own }: Part): Promise<void> {
  const { actor, actorName, reason, environment, questionDeadlineMs, onFailure } = input;
  const { workflowId } = workflowInfo();
  const asked = { actor, actorName, environment, questionDeadlineMs, onFailure };
  try {
    await status.during({ what: `${id} to ${what}` }, () =>
      executeChild(type, {
        workflowId: id,
        args: [{ ...asked, reason: `for ${workflowId}${reason === '' ? '' : `: ${reason}`}`, ...own }],
        // Half of one is worse than all of it, also where this operation is terminated.
        parentClosePolicy: ParentClosePolicy.ABANDON,
        staticSummary: `${what}, for ${workflowId}`,
      }),
    );
  } catch (error) {
    if (!(error instanceof Error) || error.name !== 'WorkflowExecutionAlreadyStartedError') throw error;
    const type_: FailureType = 'Conflict';
    throw ApplicationFailure.nonRetryable(`Cannot ${what}: an operation "${id}" is at work already`, type_);
  }
}
