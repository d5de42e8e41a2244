import { WorkflowExecutionAlreadyStartedError, type Client, type WorkflowHandle } from '@temporalio/client';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { operations, type OperationType } from '../../domain/operations.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import { QUEUES } from '../../domain/queues.ts';
import { escapeMarkdown } from '../../domain/text/markdown.ts';
import { personName, reasonSuffix, withRedactedReason } from '../../domain/text/people.ts';
import type { Asker } from './start-options.ts';

interface Start {
  readonly type: OperationType;
  readonly id: string;
  readonly hash: string;
  readonly input: object;
}

/**
 * Starts an operation. Who asks for it approves its plan by doing so, unless they leave that to others.
 *
 * @throws {ClientError} refused, when one of this id is running that is not shared
 */
export async function startWorkflow(
  client: Client,
  { type, id, hash, input }: Start,
  asker: Asker,
  wish?: string,
): Promise<WorkflowHandle> {
  const { approval, again, summary } = operations[type];
  if (!approval && 'approvedPlan' in asker) {
    throw new ClientError(EXIT.usage, `Cannot let "${id}" ask: ${type} needs no approval`);
  }
  try {
    return await client.workflow.start(type, {
      taskQueue: QUEUES.workflows,
      workflowId: id,
      // So that `op list --zone` and `--actor` find it before a worker has picked it up.
      searchAttributes: {
        [SEARCH_ATTRIBUTES.actor]: [asker.actor],
        ...('zone' in input && typeof input.zone === 'string' && { [SEARCH_ATTRIBUTES.zone]: [input.zone] }),
      },
      workflowIdConflictPolicy: again === 'shares' ? 'USE_EXISTING' : 'FAIL',
      // What the Temporal UI shows of it beside its history.
      staticSummary: summary,
      staticDetails: detailsOf(asker),
      ...(wish === undefined ? {} : { memo: { request: wish } }),
      args: [{ ...input, ...(approval ? { approvedPlan: hash } : {}), ...withRedactedReason(asker) }],
    });
  } catch (error) {
    if (!(error instanceof WorkflowExecutionAlreadyStartedError)) throw error;
    throw new ClientError(EXIT.refused, `Cannot start "${id}": an operation of this id is running`, {
      expectation: `none; look at it with "zonewright op show ${id}"`,
    });
  }
}

/** Who asked and why, as Markdown. */
const detailsOf = (asker: Asker): string =>
  escapeMarkdown(`started by ${personName(asker)}${reasonSuffix(asker.reason)}`);
