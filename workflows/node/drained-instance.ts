/** What the drain of a zone's node asks AWS and the user. */
import type { RemovePlan } from '../../domain/plans/node/remove.ts';
import type { Operation } from '../runtime/operation.ts';
import { createDeclinedFailure } from '../runtime/questions.ts';
import type { DrainedMachine } from './drain.ts';
import { waitForLoadBalancers } from './load-balancers.ts';
import { isMachineRunning } from './machine.ts';
import { askWhetherToTerminate } from './terminate-fallback.ts';

export const drainedInstance = (operation: Operation, plan: RemovePlan): DrainedMachine => ({
  isRunning: () => isMachineRunning(operation, plan),
  waitForLoadBalancers: (dnsNames, deadlineMs) => waitForLoadBalancers(operation, plan, dnsNames, deadlineMs),
  atDeadline: 'you are asked to wait, ignore the disruption budgets, terminate the machine, or abort',

  async ask(because, round, canDelete) {
    const choice = await (canDelete
      ? operation.ask({
          id: `drain-${round}`,
          text: `${because}. Wait again, delete the pods ignoring disruption budgets, terminate the machine with its remaining pods, or abort?`,
          choices: ['wait', 'skip-budgets', 'terminate', 'abort'],
          default: 'abort',
        })
      : askWhetherToTerminate(operation, plan.machine, because));
    if (choice === 'abort') throw createDeclinedFailure(`${plan.machine} was not drained in time`);
    return choice === 'terminate' ? 'leave-pods' : (choice as 'wait' | 'skip-budgets');
  },
});
