/**
 * Runs the real workflow bundle in the SDK's own VM, without a Temporal server. A simulator holds one workflow and its
 * children, and has its own clock. It runs timers, retries, cancellations and messages. A failed workflow task, an unknown command
 * and a workflow that can never go on fail the test at once.
 *
 * It never replays a history, its histories have only roughly the true length, and an attempt of an activity takes time only if
 * a test says so. The tests of replay, of history sizes and of the lock therefore do not use it.
 */
import {
  isOwnParent,
  type DescribeParentInput,
  type ParentRecord,
} from '../../../domain/approvals/parents.ts';
import { Clock } from './clock.ts';
import { Handle } from './handle.ts';
import { toPayload } from './payloads.ts';
import { WorkflowRun } from './workflow-run.ts';

/** Ends a workflow that polls or retries for ever. */
const MAX_CLOCK_ADVANCES = 100_000;

export class Simulator {
  /** Has `createWorkflow` from `loadWorkflows`, `activities`, `localActivities`, and the `taskQueues` of the activities. */
  readonly worker;
  readonly #broken = Promise.withResolvers<never>();
  readonly clock = new Clock(this.#broken.reject);
  readonly #runs: WorkflowRun[] = [];

  constructor(worker) {
    this.worker = worker;
  }

  /**
   * Starts a workflow, and lets time pass until it and all its children have closed.
   *
   * @param whenIdle called before each jump of the clock, so that a user can act before any deadline
   */
  start(workflowType: string, { workflowId, taskQueue, args }, whenIdle = async () => {}): Handle {
    this.addRun({ info: { workflowId, workflowType, taskQueue }, input: args.map(toPayload) });
    this.#passTime(whenIdle).catch(this.#broken.reject);
    return this.getHandle(workflowId);
  }

  getHandle = (workflowId: string, runId?: string): Handle => new Handle(this, workflowId, runId);

  addRun(options): WorkflowRun {
    this.#runs.push(new WorkflowRun(this, options));
    return this.#runs.at(-1);
  }

  findRun(workflowId: string, runId?: string): WorkflowRun | undefined {
    return this.#runs.findLast(
      ({ info }) => info.workflowId === workflowId && info.runId === (runId ?? info.runId),
    );
  }

  /** Stands in for the local activity that asks Temporal. `startChild` accepts only children that outlive their parent. */
  describeParent = ({ workflowId, runId, child }: DescribeParentInput): ParentRecord => {
    const { workflowType: type, taskQueue } = this.findRun(workflowId, runId).info;
    return { isOwn: isOwnParent({ type, taskQueue }, this.findRun(child).info), terminatesChild: false };
  };

  get runs(): readonly WorkflowRun[] {
    return this.#runs;
  }

  /** Calls every unanswered activity again. */
  wake(): void {
    for (const run of this.#runs) for (const activity of run.activities.values()) activity.wake();
  }

  findActivity(taskQueue: string, name: string) {
    const { activities, taskQueues } = this.worker;
    if (taskQueues.includes(taskQueue) && name in activities) return activities[name];
    throw new Error(`No worker serves the activity "${name}" on the task queue "${taskQueue}"`);
  }

  /** Fails where a real workflow would be stuck, such as after a failed workflow task. */
  unlessBroken<T>(result: Promise<T>): Promise<T> {
    return Promise.race([result, this.#broken.promise]);
  }

  async #passTime(whenIdle): Promise<void> {
    for (let advances = 0; advances < MAX_CLOCK_ADVANCES; advances++) {
      await this.clock.untilIdle();
      const open = this.#runs.findLast(({ isOpen }) => isOpen);
      if (open === undefined) return;
      const before = this.clock.now;
      await whenIdle();
      await this.clock.untilIdle();
      const hasRunWorkflowTask = this.clock.now > before;
      if (!hasRunWorkflowTask && !this.clock.advance())
        throw new Error(
          `"${open.info.workflowId}" waits for ever: it has no timer, no activity and no child`,
        );
    }
    throw new Error(
      `"${this.#runs[0].info.workflowId}" has not ended after ${MAX_CLOCK_ADVANCES} timers and retries`,
    );
  }
}
