/** Lists and describes operations through Temporal's visibility API. */
import type { Client, WorkflowExecutionInfo } from '@temporalio/client';
import type { RecordedActor } from '../../domain/approvals/actors.ts';
import type { Explanation } from '../../domain/explain.ts';
import { operationIdOfRun, type WorkflowRunInfo } from '../../domain/operations/operation-id.ts';
import { OPERATION_TRAITS } from '../../domain/operations/traits.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import type { OperationOutcome, OperationState } from '../../domain/operations/states.ts';
import { visibilityEqualsCondition } from '../../domain/text/visibility-query.ts';
import { describeWorkflow, EXCLUDE_CONTINUED_AS_NEW_FILTER } from './describe.ts';

export interface OperationSummary {
  readonly id: string;
  readonly runId: string;
  /** The operation's id in tags and records: the workflow id plus the last 8 characters of its first run id. */
  readonly operation: string;
  readonly type: string;
  readonly zone?: string;
  readonly actor?: string;
  /** Why the operation was started. Absent if no reason was given. */
  readonly reason?: string;
  /** Whether the operation verified the identity of `actor`, who started it. */
  readonly verified?: boolean;
  /** Who approved the plan. Absent until then, and if the operation needs no approval. */
  readonly approvedBy?: RecordedActor;
  /** `running`, `waiting`, `blocked` or `undoing` while the operation is open; afterwards its outcome. */
  readonly state: string;
  readonly startedAt: string;
  readonly endedAt?: string;
  /** One-line status of an open operation, such as what it is waiting for or asking. */
  readonly headline?: string;
  /** The full status of an open operation, from its memo. */
  readonly said?: Explanation;
  /** Why a failed operation has failed, in short. */
  readonly failure?: string;
}

export interface OperationFilter {
  readonly zone?: string | undefined;
  readonly type?: string | undefined;
  readonly actor?: string | undefined;
  /** Only open operations in this state. */
  readonly state?: OperationState | undefined;
  /** Only finished operations with this outcome. */
  readonly outcome?: OperationOutcome | undefined;
  /** Only operations that were running at some point between `since` and `until`. Includes finished ones. */
  readonly since?: Date | undefined;
  readonly until?: Date | undefined;
  /** Include finished operations. */
  readonly all?: boolean | undefined;
  readonly limit: number;
}

/** Lists the operations that Temporal still has, newest first. */
export async function listOperations(client: Client, filter: OperationFilter): Promise<OperationSummary[]> {
  const { limit } = filter;
  const found: OperationSummary[] = [];
  let matched = 0;
  const pageSize = Math.min(limit, 1_000);
  for await (const info of client.workflow.list({ query: queryOf(filter), pageSize })) {
    const one = summaryOf(info);
    // The visibility query can match more broadly, so compare the exact values here.
    if (
      (['zone', 'type', 'actor'] as const).some(
        (key) => filter[key] !== undefined && filter[key] !== one[key],
      )
    )
      continue;
    found.push(one);
    if (++matched === limit) break;
  }
  return found.toSorted((a, b) => b.startedAt.localeCompare(a.startedAt));
}

/** Visibility query term for all operations. It also matches by type, as new workflows lack the search attribute. */
const IS_OPERATION = `(${SEARCH_ATTRIBUTES.operation} IS NOT NULL OR WorkflowType IN ('${Object.keys(OPERATION_TRAITS).join("', '")}'))`;
const OPEN = "ExecutionStatus = 'Running'";

export const OPEN_OPERATIONS_QUERY = `${IS_OPERATION} AND ${OPEN}`;

function queryOf({ zone, type, actor: by, state, outcome, since, until, all }: OperationFilter): string {
  const terms = [IS_OPERATION, EXCLUDE_CONTINUED_AS_NEW_FILTER];
  const add = (what: string, value: string | undefined) => {
    if (value !== undefined) terms.push(visibilityEqualsCondition(what, value));
  };
  add(SEARCH_ATTRIBUTES.zone, zone);
  add('WorkflowType', type);
  add(SEARCH_ATTRIBUTES.actor, by);
  if (since !== undefined) terms.push(`(${OPEN} OR CloseTime >= '${since.toISOString()}')`);
  if (until !== undefined) terms.push(`StartTime <= '${until.toISOString()}'`);
  if (state !== undefined)
    terms.push(`${OPEN} AND ${visibilityEqualsCondition(SEARCH_ATTRIBUTES.state, state)}`);
  else if (outcome !== undefined) terms.push(OUTCOME_TERMS[outcome]);
  else if (all !== true && since === undefined && until === undefined) terms.push(OPEN);
  return terms.join(' AND ');
}

type WorkflowSummaryInfo = WorkflowRunInfo &
  Pick<WorkflowExecutionInfo, 'type' | 'status' | 'searchAttributes' | 'startTime' | 'memo'> & {
    readonly closeTime?: Date | undefined;
  };

export function summaryOf(info: WorkflowSummaryInfo): OperationSummary {
  const attribute = (name: string): string | undefined => {
    const values = info.searchAttributes[name];
    return values === undefined ? undefined : String(values[0]);
  };
  const open = info.status.name === 'RUNNING';
  const reported = info.memo?.['explain'] as Explanation | undefined;
  const state = attribute(SEARCH_ATTRIBUTES.state);
  const zone = attribute(SEARCH_ATTRIBUTES.zone);
  const verified = reported?.verified === true;
  // The client that starts an operation sets the search attribute, so it can differ from the verified name.
  const by = verified ? reported.actor : attribute(SEARCH_ATTRIBUTES.actor);
  return {
    id: info.workflowId,
    runId: info.runId,
    operation: operationIdOfRun(info),
    type: info.type,
    ...(zone === undefined ? {} : { zone }),
    ...(by === undefined ? {} : { actor: by }),
    ...(reported?.reason ? { reason: reported.reason } : {}),
    verified,
    ...(reported?.approvedBy === undefined ? {} : { approvedBy: reported.approvedBy }),
    state: open ? (state ?? 'running') : closedState(info.status.name, state),
    startedAt: reported?.startedAt ?? info.startTime.toISOString(),
    ...(open && reported !== undefined ? { headline: reported.headline, said: reported } : {}),
    ...(!open && reported?.state === 'failed' ? { failure: reported.headline } : {}),
    ...(info.closeTime === undefined ? {} : { endedAt: info.closeTime.toISOString() }),
  };
}

/** @throws {ClientError} when there is no operation of this name */
export async function describeOperation(client: Client, id: string): Promise<OperationSummary> {
  return summaryOf(await describeWorkflow(client, id));
}

const CLOSED: Readonly<Record<string, OperationOutcome>> = {
  COMPLETED: 'done',
  FAILED: 'failed',
  CANCELLED: 'cancelled',
  TERMINATED: 'terminated',
  TIMED_OUT: 'timed out',
};

/** Maps a closed workflow's status to an outcome. Only `reported`, its last state, tells an abort from a failure. */
const closedState = (status: string, reported: string | undefined): string =>
  status === 'FAILED' && reported === 'aborted' ? reported : (CLOSED[status] ?? status);

/** Visibility query for each outcome. Uses the execution status, because a terminated operation keeps its last state. */
const OUTCOME_TERMS: Readonly<Record<OperationOutcome, string>> = {
  done: "ExecutionStatus = 'Completed'",
  failed: `ExecutionStatus = 'Failed' AND ${SEARCH_ATTRIBUTES.state} != 'aborted'`,
  aborted: `ExecutionStatus = 'Failed' AND ${SEARCH_ATTRIBUTES.state} = 'aborted'`,
  cancelled: "ExecutionStatus = 'Canceled'",
  terminated: "ExecutionStatus = 'Terminated'",
  'timed out': "ExecutionStatus = 'TimedOut'",
};
