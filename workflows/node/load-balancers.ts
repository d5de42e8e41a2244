import { HOUR, MINUTE } from '../../domain/durations.ts';
import type { RemovePlan } from '../../domain/plans/node/remove.ts';
import type { Operation } from '../runtime/operation.ts';
import { waitOrAskToTerminateMachine } from './terminate-fallback.ts';

/** AWS allows a deregistration delay of at most an hour. Like a pod's grace period, it may outlast the drain's deadline. */
const DRAINING_MS = HOUR + 5 * MINUTE;
/** The default delay of five minutes is no reason to notify users. */
const PROGRESS_MS = 10 * MINUTE;

/**
 * Waits until the load balancers of Services have deregistered and drained a node. Asks the user if their controller has
 * not deregistered it within `deadlineMs`.
 */
export async function waitForLoadBalancers(
  operation: Operation,
  { machine, instanceId }: RemovePlan,
  dnsNames: readonly string[],
  deadlineMs: number,
): Promise<void> {
  await waitOrAskToTerminateMachine(operation, machine, async () => {
    const { unchecked } = await operation.waitOrThrow['node.targets'](
      { instanceId, dnsNames, deregistrationMs: deadlineMs },
      {
        what: `load balancers to drain ${machine}`,
        then: 'you are asked to wait, terminate the machine anyway, or abort',
        giveUpMs: deadlineMs + DRAINING_MS,
        progressMs: PROGRESS_MS,
      },
    );
    if (unchecked === undefined) return;
    const summary = `connections can be cut after 60 seconds: ${unchecked}`;
    operation.status.step('unchecked load balancers', { state: 'done', summary });
  });
}
