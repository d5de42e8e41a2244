/** The local activities of a Temporal worker that runs workflows. */
import { Context } from '@temporalio/activity';
import { isGrpcServiceError } from '@temporalio/client';
import protos from '@temporalio/proto';
import { status } from '@grpc/grpc-js';
import type { ApprovalPolicy } from '../domain/approvals/policy.ts';
import { withEquivalentOperations } from '../domain/approvals/permissions.ts';
import type { AccessUsers } from '../domain/access.ts';
import { isOwnParent, type DescribeParentInput, type ParentRecord } from '../domain/approvals/parents.ts';

const { PARENT_CLOSE_POLICY_ABANDON, PARENT_CLOSE_POLICY_REQUEST_CANCEL } =
  protos.temporal.api.enums.v1.ParentClosePolicy;

const identitiesOf = (people: AccessUsers): Record<string, string> =>
  Object.fromEntries(Object.entries(people).map(([name, { aws }]) => [name, aws]));

const administratorsOf = (people: AccessUsers): string[] =>
  Object.keys(people).filter((name) => people[name]?.may === 'cluster-admin');

/** Stands for a parent in another namespace, or one that Temporal has deleted. */
const UNKNOWN_PARENT: ParentRecord = { isOwn: false, terminatesChild: false };

/** It decodes no payload, because a team's workflow may have its own codec. */
async function describeParent({
  namespace,
  child,
  ...execution
}: DescribeParentInput): Promise<ParentRecord> {
  const { client, info } = Context.current();
  if (namespace !== client.options.namespace) return UNKNOWN_PARENT;
  try {
    const { workflowExecutionInfo, executionConfig, pendingChildren } =
      await client.workflowService.describeWorkflowExecution({ namespace, execution });
    const type = workflowExecutionInfo?.type?.name ?? '';
    return {
      isOwn: isOwnParent({ type, taskQueue: executionConfig?.taskQueue?.name ?? '' }, info),
      terminatesChild: pendingChildren.some(
        ({ workflowId, parentClosePolicy: policy }) =>
          workflowId === child &&
          policy !== PARENT_CLOSE_POLICY_ABANDON &&
          policy !== PARENT_CLOSE_POLICY_REQUEST_CANCEL,
      ),
    };
  } catch (error) {
    if (isGrpcServiceError(error) && error.code === status.NOT_FOUND) return UNKNOWN_PARENT;
    throw error;
  }
}

/**
 * Returns the worker options that register them. Every operation begins with `policy.read`, so that the policy comes
 * from the worker's own context and never from a client.
 */
export const workflowWorkerActivities = (policy?: ApprovalPolicy, people: AccessUsers = {}) => ({
  activities: {
    'policy.read': (): Promise<ApprovalPolicy | null> =>
      Promise.resolve(
        policy
          ? {
              ...withEquivalentOperations(policy),
              identities: identitiesOf(people),
              administrators: administratorsOf(people),
            }
          : null,
      ),
    'parent.describe': describeParent,
  },
  enableNonLocalActivities: false,
});
