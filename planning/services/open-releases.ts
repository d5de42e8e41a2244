/** Finds the open applies and rolls that change the same services as a new apply. */
import type { Client } from '@temporalio/client';
import { RELEASE_TYPES } from '../../domain/approvals/scope.ts';
import { lockScopeOf, scopesConflict, type LockScope, type LockScopeInput } from '../../domain/lock/scope.ts';
import { STANDARD_ID_MEMO } from '../../domain/operations/hand-written-inputs.ts';
import { operationIdOfRun } from '../../domain/operations/operation-id.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import { baseIdOf, intentIn } from '../../domain/operations/service-ids.ts';
import { visibilityEqualsCondition } from '../../domain/text/visibility-query.ts';
import { describeIfRunning, type RunningOperation } from '../running-operation.ts';

export interface OpenRelease extends RunningOperation {
  readonly standardId: string;
  readonly locks: LockScope;
}

interface Apply {
  readonly id: string;
  readonly otherIds?: readonly string[];
  readonly input: object;
}

/** @param except a workflow id to ignore */
export async function findOverlappingReleases(
  client: Client,
  { id, otherIds = [], input }: Apply,
  except?: string,
): Promise<OpenRelease[]> {
  // Temporal's list can lack a workflow that has just started, and show a workflow that has just ended.
  const ids = new Set([id, ...otherIds]);
  const { zone = '' }: LockScopeInput = input;
  const query = `${visibilityEqualsCondition(SEARCH_ATTRIBUTES.zone, zone)} AND ExecutionStatus = 'Running'`;
  for await (const { type, workflowId } of client.workflow.list({ query }))
    if (RELEASE_TYPES.includes(type)) ids.add(workflowId);
  const runs = await Promise.all(
    [...ids].filter((one) => one !== except).map((one) => describeIfRunning(client, one)),
  );
  return runs
    .filter((run) => run !== undefined)
    .map((run) => ({
      workflowId: run.workflowId,
      operation: operationIdOfRun(run),
      standardId: (run.memo?.[STANDARD_ID_MEMO] as string | undefined) ?? baseIdOf(run.workflowId),
      locks: intentIn(run.memo).locks,
    }))
    .filter(({ locks }) => scopesConflict(locks, lockScopeOf(input)));
}

/** Finds an open apply with the same standard id and a service in common. A queued apply may follow one such apply. */
export async function findDuplicateApply(
  client: Client,
  apply: Apply,
  except?: string,
): Promise<OpenRelease | undefined> {
  const open = await findOverlappingReleases(client, apply, except);
  return open.filter(({ standardId }) => standardId === apply.id)['queued' in apply.input ? 1 : 0];
}
