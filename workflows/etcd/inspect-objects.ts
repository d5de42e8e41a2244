/** Workflows that let clients ask a zone's border about Kubernetes objects. They change nothing in the zone. */
import { ApplicationFailure } from '@temporalio/workflow';
import { z } from 'zod';
import { restorePlanRefusal } from '../../domain/approvals/decisions.ts';
import { scopeOf } from '../../domain/approvals/scope.ts';
import { HOUR } from '../../domain/durations.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import type { ObjectRestorePlan } from '../../domain/plans/etcd/restore-objects.ts';
import type { UserObjects } from '../../domain/objects/summary.ts';
import { objectRestoreRequest } from '../../domain/operations/objects.ts';
import { scheduleReadOnlyActivity } from '../runtime/activities.ts';
import { identifyStarter, readApprovalPolicy, refuseStart } from '../runtime/proofs.ts';
import { SHORT_ACTIVITY_OPTIONS } from '../runtime/retries.ts';
import { checkSource, withBackupOnBorder, type ObjectRestoreRequest } from './object-source.ts';

/** Fails the workflow on bad input. Temporal would retry any other error as a bug. */
function parseInput<S extends z.ZodType>(schema: S, raw: unknown, type: string): z.output<S> {
  try {
    return parse(schema, raw, `the input of ${type}`);
  } catch (error) {
    throw error instanceof InvalidInput ? ApplicationFailure.nonRetryable(error.message, error.type) : error;
  }
}

const signedRequest = objectRestoreRequest.extend({ proof: z.unknown().optional() });

/** Under an approval policy, only a user who may restore from another zone's backup may have it copied to a zone. */
async function authorizeCopy(request: ObjectRestoreRequest, raw: object): Promise<void> {
  const policy = await readApprovalPolicy();
  if (policy === null) return;
  const refusal = restorePlanRefusal(
    policy,
    scopeOf('RestoreObjects', request),
    await identifyStarter(policy, raw),
  );
  if (refusal !== undefined) throw refuseStart(refusal);
}

/** Computes the plan that RestoreObjects would run. */
export async function planObjectRestore(raw: unknown): Promise<ObjectRestorePlan> {
  const request = parseInput(signedRequest, raw, 'PlanObjectRestore');
  const { zone, sourceZone = zone } = request;
  if (sourceZone !== zone) await authorizeCopy(request, raw as object);
  const options = {
    ...SHORT_ACTIVITY_OPTIONS,
    scheduleToStartTimeout: '1 minute',
    startToCloseTimeout: 2 * HOUR,
    scheduleToCloseTimeout: 2 * HOUR,
    // A user is waiting, and can run the command again.
    retry: { maximumAttempts: 3 },
    summary: `comparing the backup with ${zone}`,
  } as const;
  return withBackupOnBorder(request, await checkSource(request), (backup) =>
    scheduleReadOnlyActivity['objects.plan']({ ...backup, zone }, options, zone),
  );
}

/** Lists the objects that users created in a zone, for the plan of its upgrade. */
export async function inspectUserObjects(raw: unknown): Promise<UserObjects> {
  const { zone } = parseInput(z.strictObject({ zone: z.string().min(1) }), raw, 'ListUserObjects');
  return scheduleReadOnlyActivity['objects.ofUsers'](
    {},
    {
      scheduleToStartTimeout: '15 seconds',
      startToCloseTimeout: '90 seconds',
      retry: { maximumAttempts: 1 },
      summary: `listing the objects that users created in ${zone}`,
    },
    zone,
  );
}
