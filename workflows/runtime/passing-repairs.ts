/**
 * The lock holder's side of a repair that passes it (`domain/lock/precedence.ts`). The holder starts no step until the
 * repair has ended. If the repair succeeds, the holder repeats what has timed out for lack of the machine.
 */
import { CancellationScope, condition, TemporalFailure } from '@temporalio/workflow';
import { DAY } from '../../domain/durations.ts';
import { passingRepairText, type PassingRepair } from '../../domain/lock/messages.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { scheduleActivityWithoutLockLease } from './activities.ts';
import { isTimeout } from './failure-types.ts';
import { pollingOptions } from './retries.ts';
import type { OperationStatus } from './status.ts';

export class PassingRepairs {
  /** The machine that this operation is removing or replacing. Its repair may not pass. */
  machineInHand: string | undefined;
  /** The id of the last question about a timeout. */
  timeoutQuestion: string | undefined;
  /** Set once a repair has preempted the operation. A step that is repeated would only keep that repair waiting. */
  isInTheWay = false;
  readonly #status: OperationStatus;
  readonly #open = new Set<string>();
  #succeeded = 0;

  constructor(status: OperationStatus) {
    this.#status = status;
  }

  get isPassing(): boolean {
    return this.#open.size > 0;
  }

  untilEnded(): Promise<void> {
    return condition(() => !this.isPassing);
  }

  /** Shows the repair as the operation's only wait until the repair has ended. */
  async letPass(repair: PassingRepair): Promise<void> {
    if (this.#open.has(repair.operation)) return;
    this.#open.add(repair.operation);
    const what = passingRepairText(repair);
    const options = {
      ...pollingOptions(30 * DAY),
      taskQueue: TASK_QUEUES.keeper,
      summary: `waiting for ${what}`,
    };
    try {
      const hasSucceeded = await CancellationScope.nonCancellable(() =>
        this.#status.whileWaiting({ what, hidesOthers: true }, () =>
          scheduleActivityWithoutLockLease['keeper.waitForRepair'](repair, options),
        ),
      );
      if (hasSucceeded) this.#continueAfter(repair);
    } catch (error) {
      if (!(error instanceof TemporalFailure)) throw error;
    } finally {
      this.#open.delete(repair.operation);
    }
  }

  /**
   * Call this before a step, and pass the step's error to the function that it returns. That gives `undefined` if no repair
   * has run meanwhile, so that other failures take no extra turn of the event loop. Otherwise it says whether to repeat the step.
   */
  noteStart(): (error: unknown) => Promise<boolean> | undefined {
    const before = this.#succeeded;
    const hasRepaired = (): boolean => this.#succeeded > before && !this.isInTheWay;
    return (error) =>
      (this.isPassing || hasRepaired()) && isTimeout(error) ? this.untilEnded().then(hasRepaired) : undefined;
  }

  /** A step usually times out before its machine's repair begins, so its question is open by now. */
  #continueAfter({ machine, workflowId }: PassingRepair): void {
    this.#succeeded += 1;
    const { id = '', choices = [] } = this.#status.question ?? {};
    if (id !== this.timeoutQuestion && !choices.includes('wait')) return;
    const choice = choices.includes('retry') ? 'retry' : 'wait';
    this.#status.decided({ question: id, choice, actor: workflowId, reason: `${machine} is repaired` });
  }
}
