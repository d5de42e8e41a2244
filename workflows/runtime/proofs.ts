/** Reads the approval policy, and has proofs verified by the pki worker. */
import {
  ActivityCancellationType,
  ActivityFailure,
  isCancellation,
  scheduleLocalActivity,
  workflowInfo,
  type ActivityOptions,
} from '@temporalio/workflow';
import { actorOfSigner, type Identity } from '../../domain/approvals/decisions.ts';
import type { ApprovalPolicy } from '../../domain/approvals/policy.ts';
import { startSubject, type VerifyActorInput } from '../../domain/approvals/proof.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { scheduleActivityWithoutLockLease } from './activities.ts';
import { createDeclinedFailure } from './questions.ts';
import { SHORT_ACTIVITY_OPTIONS } from './retries.ts';

/** Returns the policy in the context of the worker that runs this workflow, or `null` if it has none. */
export const readApprovalPolicy = (): Promise<ApprovalPolicy | null> =>
  scheduleLocalActivity('policy.read', [], {
    startToCloseTimeout: '1 minute',
    summary: 'reading the approval policy',
  });

/** Nothing has to be undone after a check, so an abort does not wait for it. */
export const CHECK_ACTIVITY_OPTIONS: ActivityOptions = {
  ...SHORT_ACTIVITY_OPTIONS,
  cancellationType: ActivityCancellationType.TRY_CANCEL,
};

/** How long to wait for the pki worker. A control that needs no proof, such as an abort, must not wait long. */
const TIMEOUTS = { start: '5 minutes', control: '15 seconds', optional: '2 seconds' } as const;

/** Returns the actor behind a proof, or why there is none. */
export async function identifySigner(
  policy: ApprovalPolicy,
  request: VerifyActorInput,
  purpose: keyof typeof TIMEOUTS,
): Promise<Identity> {
  if (request.proof === undefined)
    return {
      refusal:
        'the approval policy requires a signed request; use the CLI (see "zonewright context login"), the library or Slack',
    };
  try {
    const signer = await scheduleActivityWithoutLockLease['actor.verify'](request, {
      ...CHECK_ACTIVITY_OPTIONS,
      scheduleToCloseTimeout: TIMEOUTS[purpose],
      taskQueue: TASK_QUEUES.pki,
      summary: 'verifying a signed request',
    });
    return signer.verified ? actorOfSigner(policy, signer) : { refusal: signer.reason };
  } catch (error) {
    if (!(error instanceof ActivityFailure) || isCancellation(error)) throw error;
    return {
      refusal: `the pki worker did not verify the signed request within ${TIMEOUTS[purpose]}: ${reasonOf(error)}`,
    };
  }
}

/**
 * Returns the actor who signed this workflow's input.
 *
 * @param raw the input as it was sent
 * @throws {ApplicationFailure} `Declined` if it has no valid proof
 */
export async function identifyStarter(policy: ApprovalPolicy, raw: object): Promise<string> {
  const { workflowId, workflowType: type } = workflowInfo();
  const { proof } = raw as { readonly proof?: unknown };
  const request = { proof, subject: startSubject({ workflowId, type }, raw), message: 'start' };
  const identity = await identifySigner(policy, request, 'start');
  if ('refusal' in identity) throw refuseStart(identity.refusal);
  return identity.actor;
}

export const refuseStart = (reason: string) =>
  createDeclinedFailure(`Cannot start "${workflowInfo().workflowId}": ${reason}`);
