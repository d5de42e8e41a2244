import { WorkflowFailedError, WorkflowNotFoundError } from '@temporalio/client';
import { randomUUID } from 'node:crypto';
import { fromFailure, fromPayload, toPayload } from './payloads.ts';

/** The part of the client's `WorkflowHandle` that tests use. Without a run id, it follows the latest run. */
export class Handle {
  readonly workflowId: string;
  readonly #runId: string | undefined;
  readonly #simulator;

  constructor(simulator, workflowId: string, runId?: string) {
    this.#simulator = simulator;
    this.workflowId = workflowId;
    this.#runId = runId;
  }

  async result() {
    const { completed, failure } = await this.#simulator.unlessBroken(this.#run().outcome.promise);
    if (completed) return fromPayload(completed.result);
    throw new WorkflowFailedError('Workflow execution failed', fromFailure(failure), 'RETRY_POLICY_NOT_SET');
  }

  async signal(name: string, ...args) {
    this.#openRun().signal(name, args.map(toPayload));
  }

  async cancel() {
    this.#run().cancel();
  }

  async query(queryType: string, ...args) {
    const run = this.#run();
    const queryId = randomUUID();
    run.query({ queryId, queryType, arguments: args.map(toPayload) });
    return this.#responseTo(run, queryId);
  }

  async executeUpdate(name: string, { args = [] } = {}) {
    const run = this.#openRun();
    const id = randomUUID();
    run.deliver({
      doUpdate: { id, protocolInstanceId: id, name, input: args.map(toPayload), runValidator: true },
    });
    return this.#responseTo(run, id);
  }

  async fetchHistory() {
    return { events: [...this.#run().events] };
  }

  async describe() {
    const { info, status, events, memo, activities, children } = this.#run();
    return {
      runId: info.runId,
      status: { name: status },
      historyLength: events.length,
      memo: Object.fromEntries(Object.entries(memo).map(([name, value]) => [name, fromPayload(value)])),
      raw: {
        pendingActivities: [...activities.values()].map((activity) => activity.describe()),
        pendingChildren: [...children.values()].map((workflowId) => ({ workflowId })),
      },
    };
  }

  #responseTo(run, id: string) {
    const response = Promise.withResolvers();
    run.requests.set(id, response);
    return this.#simulator.unlessBroken(response.promise).finally(() => run.requests.delete(id));
  }

  #run() {
    const run = this.#simulator.findRun(this.workflowId, this.#runId);
    if (run) return run;
    throw new WorkflowNotFoundError('workflow not found', this.workflowId, this.#runId);
  }

  #openRun() {
    if (this.#run().isOpen) return this.#run();
    throw new WorkflowNotFoundError('workflow execution already completed', this.workflowId, this.#runId);
  }
}
