/**
 * LetIn: gives a user access to a zone for an hour, in a single activity with nothing to undo. It is not an operation:
 * it takes no lock, so that troubleshooting never waits for one, and the signing activity records the grant itself.
 */
import { accessRequestSchema, type UserAccessCertificates } from '../../domain/access.ts';
import { parse } from '../../domain/input/parse.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { scheduleActivityWithoutLockLease } from '../runtime/activities.ts';

export async function grantAccess(raw: unknown): Promise<UserAccessCertificates> {
  const request = parse(accessRequestSchema, raw, 'the input of LetIn');
  return scheduleActivityWithoutLockLease['access.grant'](request, {
    taskQueue: TASK_QUEUES.pki,
    startToCloseTimeout: '15 seconds',
    scheduleToCloseTimeout: '18 seconds',
    summary: `granting access to ${request.zone}`,
  });
}
