/** Operations as a client sees them: started, listed, described. */
import type { Client, WorkflowExecutionInfo } from '@temporalio/client';
import type { Explanation } from '../../domain/explain.ts';
import { operationOf, type Run } from '../../domain/operations/operation-id.ts';
import { operations } from '../../domain/operations.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import type { OperationOutcome, OperationState } from '../../domain/operations/states.ts';
import { queryMatch } from '../../domain/text/visibility-query.ts';
import { describeWorkflow, LAST_RUN } from './describe.ts';

export interface OperationSummary {
  readonly id: string;
  readonly runId: string;
  /** Identity over all runs: the id and the end of its first run's id, as in tags and records. */
  readonly operation: string;
  readonly type: string;
  readonly zone?: string;
  readonly actor?: string;
  /** `running`, `waiting`, `blocked`, `undoing` as long as it is open; then its outcome. */
  readonly state: string;
  readonly startedAt: string;
  readonly endedAt?: string;
  /** What it said last while open: what it waits for or asks. */
  readonly headline?: string;
  /** All that it said last. */
  readonly said?: Explanation;
}

export interface OperationFilter {
  readonly zone?: string | undefined;
  readonly type?: string | undefined;
  readonly actor?: string | undefined;
  /** Of open ones. */
  readonly state?: OperationState | undefined;
  /** Of those that have ended. */
  readonly outcome?: OperationOutcome | undefined;
  /** Those that were at work at some time from then on, or until then; also those that have ended. */
  readonly since?: Date | undefined;
  readonly until?: Date | undefined;
  /** Closed ones as well. */
  readonly all?: boolean | undefined;
  readonly limit: number;
}

/** Operations known to Temporal, the latest first. */
export async function listOperations(client: Client, filter: OperationFilter): Promise<OperationSummary[]> {
  const { limit: most } = filter;
  const found: OperationSummary[] = [];
  const pageSize = Math.min(most, 1_000);
  for await (const info of client.workflow.list({ query: queryOf(filter), pageSize })) {
    const one = summaryOf(info);
    // The query may match more than these values.
    if (
      (['zone', 'type', 'actor'] as const).some(
        (key) => filter[key] !== undefined && filter[key] !== one[key],
      )
    )
      continue;
    found.push(one);
    if (found.length === most) break;
  }
  return found.toSorted((a, b) => b.startedAt.localeCompare(a.startedAt));
}

/** The search attribute is set by the first workflow task. By its type an operation is found before that, too. */
const IS_OPERATION = `(${SEARCH_ATTRIBUTES.operation} IS NOT NULL OR WorkflowType IN ('${Object.keys(operations).join("', '")}'))`;
const OPEN = "ExecutionStatus = 'Running'";

function queryOf({ zone, type, actor: by, state, outcome, since, until, all }: OperationFilter): string {
  const terms = [IS_OPERATION, LAST_RUN];
  const add = (what: string, value: string | undefined) => {
    if (value !== undefined) terms.push(queryMatch(what, value));
  };
  add(SEARCH_ATTRIBUTES.zone, zone);
  add('WorkflowType', type);
  add(SEARCH_ATTRIBUTES.actor, by);
  if (since !== undefined) terms.push(`(${OPEN} OR CloseTime >= '${since.toISOString()}')`);
  if (until !== undefined) terms.push(`StartTime <= '${until.toISOString()}'`);
  if (state !== undefined) terms.push(`${OPEN} AND ${queryMatch(SEARCH_ATTRIBUTES.state, state)}`);
  else if (outcome !== undefined) terms.push(OUTCOME_TERMS[outcome]);
  else if (all !== true && since === undefined && until === undefined) terms.push(OPEN);
  return terms.join(' AND ');
}

type Facts = Run &
  Pick<WorkflowExecutionInfo, 'type' | 'status' | 'searchAttributes' | 'startTime' | 'memo'> & {
    readonly closeTime?: Date | undefined;
  };

function summaryOf(info: Facts): OperationSummary {
  const attribute = (name: string): string | undefined => {
    const values = info.searchAttributes[name];
    return values === undefined ? undefined : String(values[0]);
  };
  const open = info.status.name === 'RUNNING';
  const said = info.memo?.['explain'] as Explanation | undefined;
  const state = attribute(SEARCH_ATTRIBUTES.state);
  const zone = attribute(SEARCH_ATTRIBUTES.zone);
  const by = attribute(SEARCH_ATTRIBUTES.actor);
  return {
    id: info.workflowId,
    runId: info.runId,
    operation: operationOf(info),
    type: info.type,
    ...(zone === undefined ? {} : { zone }),
    ...(by === undefined ? {} : { actor: by }),
    state: open ? (state ?? 'running') : closedState(info.status.name, state),
    startedAt: said?.startedAt ?? info.startTime.toISOString(),
    ...(open && said !== undefined ? { headline: said.headline, said } : {}),
    ...(info.closeTime === undefined ? {} : { endedAt: info.closeTime.toISOString() }),
  };
}

/** @throws {ClientError} when there is no operation of this name */
export async function describeOperation(client: Client, id: string): Promise<OperationSummary> {
  return summaryOf(await describeWorkflow(client, id));
}

// How Temporal says what we call the state of an operation.

const CLOSED: Readonly<Record<string, OperationOutcome>> = {
  COMPLETED: 'done',
  FAILED: 'failed',
  CANCELLED: 'cancelled',
  TERMINATED: 'terminated',
  TIMED_OUT: 'timed out',
};

/** @param said the state that it said last: what was aborted has failed for Temporal */
const closedState = (status: string, said: string | undefined): string =>
  status === 'FAILED' && said === 'aborted' ? said : (CLOSED[status] ?? status);

/** In a visibility query, what tells operations that have ended so. What was terminated still bears its last state. */
const OUTCOME_TERMS: Readonly<Record<OperationOutcome, string>> = {
  done: "ExecutionStatus = 'Completed'",
  failed: `ExecutionStatus = 'Failed' AND ${SEARCH_ATTRIBUTES.state} != 'aborted'`,
  aborted: `ExecutionStatus = 'Failed' AND ${SEARCH_ATTRIBUTES.state} = 'aborted'`,
  cancelled: "ExecutionStatus = 'Canceled'",
  terminated: "ExecutionStatus = 'Terminated'",
  'timed out': "ExecutionStatus = 'TimedOut'",
};
