import { workflowBundle } from '../../../workers/bundle.ts';
import { workflowWorkerActivities } from '../../../workers/workflow-activities.ts';
import { loadWorkflows } from '../simulator/sdk-internals.ts';
import { Simulator } from '../simulator/simulator.ts';
import { Run, type Operation } from './run.ts';
import { activityQueues, scriptedActivities } from './scripted-worker.ts';

/** Stands in for `Server`, at a fraction of its CPU time. Each operation gets its own simulator and its own fake cloud. */
export class SimulatedServer {
  readonly #worker;
  #started = 0;

  private constructor(worker) {
    this.#worker = worker;
  }

  static async open(...zones: readonly string[]): Promise<SimulatedServer> {
    const localActivities = workflowWorkerActivities().activities;
    const createWorkflow = await loadWorkflows(
      (await workflowBundle()).codePath,
      Object.keys(localActivities),
    );
    return new SimulatedServer({ createWorkflow, localActivities, taskQueues: activityQueues(zones) });
  }

  async start(operation: Operation): Promise<Run> {
    const simulator = new Simulator({ ...this.#worker, activities: scriptedActivities(async () => run) });
    const run = new Run(++this.#started, simulator.getHandle, operation);
    simulator.start(operation.type, run.startOptions, () => run.answer());
    run.state = 'open';
    return run;
  }

  /** A simulator holds no process and no connection. */
  async close(): Promise<void> {}
}
