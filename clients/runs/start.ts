import { setTimeout as sleep } from 'node:timers/promises';
import { WorkflowExecutionAlreadyStartedError, type Client, type WorkflowHandle } from '@temporalio/client';
import { ClientError } from '../../connections/errors.ts';
import { trySign } from '../../connections/proofs.ts';
import { startSubject, WANTS_PROOFS_MEMO } from '../../domain/approvals/proof.ts';
import { operations } from '../../domain/operations.ts';
import { STARTERS_PLAN_MEMO } from '../../domain/operations/definition.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { escapeMarkdown } from '../../domain/text/markdown.ts';
import { formatUserIdentity, reasonSuffix, withRedactedReason } from '../../domain/text/actors.ts';
import { planTextForApprover, type DescribedPlan } from '../../planning/plan-text.ts';
import type { OperationRequest } from '../../planning/request.ts';
import { findUnderAnotherId, refuseDuplicate } from '../../planning/running-operation.ts';
import { controlOperation } from './controls.ts';
import type { Requester } from './start-options.ts';
import { lockScopeOf } from '../../domain/lock/scope.ts';
import { INTENT_MEMO } from '../../domain/operations/service-ids.ts';
import { findDuplicateApply } from '../../planning/services/open-releases.ts';

/** Temporal's list can lack a workflow that has just started. */
const LIST_DELAY_MS = 1_000;

/** A longer plan is not passed on to the approver, because the memo is part of every list of operations. */
const LONGEST_PLAN_IN_MEMO = 30_000;

export type StartFunction = (
  client: Client,
  requester: Requester,
  requestId?: string,
) => Promise<WorkflowHandle>;

/**
 * The part of a request that is needed to start the operation. A command that has work to do around the start brings its own
 * `start`.
 */
export interface StartableRequest
  extends
    DescribedPlan,
    Pick<OperationRequest, 'type' | 'id' | 'otherIds' | 'hash' | 'provide' | 'supersedes'> {
  readonly input: object;
  readonly start?: StartFunction;
}

/**
 * Uploads what the operation needs and starts it. A superseded operation is aborted afterwards, so that a crash in between
 * does not lose the new operation.
 *
 * @param requestId idempotency key, to recognize a request that is delivered twice
 */
export async function startOperation(
  client: Client,
  request: StartableRequest,
  requester: Requester,
  requestId?: string,
  report?: (line: string) => void,
): Promise<WorkflowHandle> {
  const { type, id, supersedes } = request;
  if (supersedes && 'approvedPlan' in requester)
    throw new ClientError(
      'usage',
      `Cannot supersede "${supersedes.id}" with a roll that is not approved yet`,
      {
        expectation: '--queue with --ask, or --supersede without --ask',
      },
    );
  // No lock keeps two such operations apart, and Temporal refuses a duplicate only by its workflow id.
  if (operations[type].conflicts === 'nothing')
    refuseDuplicate(id, await findUnderAnotherId(client, request));
  await request.provide?.();
  const handle = await startUnderFreeId(client, request, requester, requestId);
  try {
    const abort = { actor: requester.actor, reason: `superseded by ${id}` };
    if (supersedes) await controlOperation(client, supersedes.operation, 'abort', abort);
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    // The superseded operation has ended, or passed its commit point. The new operation still runs after it.
    report?.(error.message);
  }
  return handle;
}

/** @throws {ClientError} if the same operation is already running, unless its type reuses the running workflow */
async function startUnderFreeId(
  client: Client,
  request: StartableRequest,
  requester: Requester,
  requestId?: string,
): Promise<WorkflowHandle> {
  for (const id of workflowIdsOf(request)) {
    // Checked for each id, because another client may just have taken the previous id.
    const duplicate = request.otherIds && (await findDuplicateApply(client, request));
    if (duplicate) throw alreadyRunning(duplicate.workflowId);
    const handle = await startWorkflow(client, { ...request, id }, requester, requestId);
    if (handle === undefined) continue;
    // A later apply can find this one as its duplicate only in Temporal's list.
    if (id !== request.id) await sleep(LIST_DELAY_MS);
    return handle;
  }
  throw alreadyRunning(request.id);
}

export const workflowIdsOf = ({ id, otherIds = [] }: StartableRequest): string[] => [id, ...otherIds];

const alreadyRunning = (id: string): ClientError =>
  new ClientError('refused', `Cannot start "${id}": an operation with this id is already running`, {
    expectation: `no running operation with this id; inspect it with "zonewright op show ${id}"`,
  });

/**
 * Starts an operation's workflow. Starting it approves the plan, unless `--ask` defers the approval. Under an
 * approval policy, the input is signed with the user's AWS identity.
 *
 * @returns `undefined` if the id is in use
 */
async function startWorkflow(
  client: Client,
  start: StartableRequest,
  requester: Requester,
  requestId?: string,
): Promise<WorkflowHandle | undefined> {
  const { type, id, hash, input } = start;
  const { approval, again, summary, conflicts } = operations[type];
  if (!approval && 'approvedPlan' in requester) {
    throw new ClientError('usage', `Cannot use --ask with "${id}": ${type} needs no approval`);
  }
  const unsigned = {
    ...input,
    ...(approval ? { approvedPlan: hash } : {}),
    ...withRedactedReason(requester),
  };
  const { proof } = await trySign(client, startSubject({ workflowId: id, type }, unsigned));
  const mayAsk = approval && (proof !== undefined || 'approvedPlan' in requester);
  const plan = mayAsk ? planTextForApprover(start) : undefined;
  const memo = {
    ...(plan === undefined || plan.length > LONGEST_PLAN_IN_MEMO ? {} : { [STARTERS_PLAN_MEMO]: plan }),
    ...(requestId === undefined ? {} : { request: requestId }),
    ...(conflicts === 'services' && { [INTENT_MEMO]: { locks: lockScopeOf(input) } }),
    // The operation sets this too, but a control can be sent before a worker has run it.
    ...(proof === undefined ? {} : { [WANTS_PROOFS_MEMO]: true }),
  };
  try {
    return await client.workflow.start(type, {
      taskQueue: TASK_QUEUES.workflows,
      workflowId: id,
      // Set these at the start, so that `op list --zone` and `--actor` find the operation before a worker runs it.
      searchAttributes: {
        [SEARCH_ATTRIBUTES.actor]: [requester.actor],
        ...('zone' in input && typeof input.zone === 'string' && { [SEARCH_ATTRIBUTES.zone]: [input.zone] }),
      },
      workflowIdConflictPolicy: again === 'shares' ? 'USE_EXISTING' : 'FAIL',
      // Shown in the Temporal UI next to the history.
      staticSummary: summary,
      staticDetails: detailsOf(requester),
      ...(Object.keys(memo).length === 0 ? {} : { memo }),
      args: [proof === undefined ? unsigned : { ...unsigned, proof }],
    });
  } catch (error) {
    if (!(error instanceof WorkflowExecutionAlreadyStartedError)) throw error;
    return undefined;
  }
}

/** Who started the operation and why, as Markdown. */
const detailsOf = (requester: Requester): string =>
  escapeMarkdown(`started by ${formatUserIdentity(requester)}${reasonSuffix(requester.reason)}`);
