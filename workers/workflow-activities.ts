/** The local activities of a Temporal worker that runs workflows. */
import type { ApprovalPolicy } from '../domain/approvals/policy.ts';
import { withEquivalentOperations } from '../domain/approvals/permissions.ts';
import type { AccessUsers } from '../domain/access.ts';

const identitiesOf = (people: AccessUsers): Record<string, string> =>
  Object.fromEntries(Object.entries(people).map(([name, { aws }]) => [name, aws]));

/**
 * Returns the worker options that register them. Every operation begins with `policy.read`, so that the policy comes
 * from the worker's own context and never from a client.
 */
export const workflowWorkerActivities = (policy?: ApprovalPolicy, people: AccessUsers = {}) => ({
  activities: {
    'policy.read': (): Promise<ApprovalPolicy | null> =>
      Promise.resolve(
        policy ? { ...withEquivalentOperations(policy), identities: identitiesOf(people) } : null,
      ),
  },
  enableNonLocalActivities: false,
});
