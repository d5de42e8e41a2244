/**
 * LetIn: gives a user access to a zone for an hour, in a single activity with nothing to undo. It is not an operation:
 * it takes no lock, so that troubleshooting never waits for one, and the signing activity records the grant itself.
 * A client first runs it with `describeActorRequest`, to get the key for which it encrypts its proof.
 */
import { ApplicationFailure, type ActivityFailure } from '@temporalio/workflow';
import {
  accessRequestSchema,
  arnToDescribe,
  type ActorDescription,
  type UserAccessCertificates,
} from '../../domain/access.ts';
import { UNREGISTERED_ACTIVITY } from '../../domain/failures/failure.ts';
import { parse } from '../../domain/input/parse.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { scheduleActivityWithoutLockLease } from '../runtime/activities.ts';

const ON_PKI_WORKER = {
  taskQueue: TASK_QUEUES.pki,
  startToCloseTimeout: '15 seconds',
  scheduleToCloseTimeout: '18 seconds',
} as const;

export async function grantAccess(raw: unknown): Promise<UserAccessCertificates | ActorDescription> {
  const request = parse(accessRequestSchema, raw, 'the input of LetIn');
  const aws = arnToDescribe(request);
  if (aws !== undefined) return describeActor(aws);
  return scheduleActivityWithoutLockLease['access.grant'](request, {
    ...ON_PKI_WORKER,
    summary: `granting access to ${request.zone}`,
  });
}

/** @throws {ApplicationFailure} `GateFailed` if the pki workers run 0.2.0, as a workflow worker of 0.2.0 does */
async function describeActor(aws: string): Promise<ActorDescription> {
  try {
    return await scheduleActivityWithoutLockLease['actor.describe'](
      { aws },
      { ...ON_PKI_WORKER, retry: { nonRetryableErrorTypes: [UNREGISTERED_ACTIVITY] } },
    );
  } catch (error) {
    const { cause } = error as ActivityFailure;
    if (!(cause instanceof ApplicationFailure) || cause.type !== UNREGISTERED_ACTIVITY) throw error;
    throw ApplicationFailure.nonRetryable('The pki workers run an older release', 'GateFailed');
  }
}
