/**
 * LetIn: gives a user access to a zone for an hour, in a single activity with nothing to undo. It is not an operation:
 * it takes no lock, so that troubleshooting never waits for one, and the signing activity records the grant itself.
 * A client first runs it with `describeActorRequest`, to get the key for which it encrypts its proof.
 */
import {
  accessRequestSchema,
  arnToDescribe,
  type ActorDescription,
  type UserAccessCertificates,
} from '../../domain/access.ts';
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
  if (aws !== undefined) return scheduleActivityWithoutLockLease['actor.describe']({ aws }, ON_PKI_WORKER);
  return scheduleActivityWithoutLockLease['access.grant'](request, {
    ...ON_PKI_WORKER,
    summary: `granting access to ${request.zone}`,
  });
}
