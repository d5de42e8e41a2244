/** The local activities of a Temporal worker that runs workflows. */
import type { ApprovalPolicy } from '../domain/approvals/policy.ts';
import { withEquivalentOperations } from '../domain/approvals/permissions.ts';

/**
 * Returns the worker options that register them. Every operation begins with `policy.read`, so that the policy comes
 * from the worker's own context and never from a client.
 */
export const workflowWorkerActivities = (policy?: ApprovalPolicy) => ({
  activities: {
    'policy.read': (): Promise<ApprovalPolicy | null> =>
      Promise.resolve(policy ? withEquivalentOperations(policy) : null),
  },
  enableNonLocalActivities: false,
});
