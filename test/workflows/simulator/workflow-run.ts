import { randomUUID } from 'node:crypto';
import { COMMANDS } from './commands.ts';

/** One run of a workflow: its history, what it waits for, and its workflow tasks. */
export class WorkflowRun {
  readonly simulator;
  readonly clock;
  readonly info;
  readonly memo;
  /** Resolves when the last run of this workflow has closed. */
  readonly outcome;
  readonly events = [];
  /** These three are keyed by the sequence number of their command. */
  readonly activities = new Map();
  readonly timers = new Map();
  readonly children = new Map();
  /** The open queries and updates, by their id. */
  readonly requests = new Map();
  status = 'RUNNING';
  readonly #jobs = [];
  #activate;
  #lastTask = Promise.resolve();

  constructor(simulator, { info, input, memo, outcome = Promise.withResolvers() }) {
    const runId = (simulator.worker.newRunId ?? randomUUID)();
    this.simulator = simulator;
    this.clock = simulator.clock;
    this.info = { firstExecutionRunId: runId, ...info, runId };
    this.memo = { ...memo };
    this.outcome = outcome;
    const { workflowId, workflowType, continuedFromExecutionRunId = '' } = info;
    this.record('workflowExecutionStarted', {
      input: { payloads: input },
      continuedExecutionRunId: continuedFromExecutionRunId,
    });
    this.deliver({
      initializeWorkflow: { workflowId, workflowType, arguments: input, memo: { fields: memo } },
    });
  }

  get isOpen(): boolean {
    return this.status === 'RUNNING';
  }

  /** Appends an event to the history. */
  record(type: string, attributes = {}): void {
    if (this.isOpen)
      this.events.push({ eventId: this.events.length + 1, [`${type}EventAttributes`]: attributes });
  }

  /** Hands a job to the next workflow task. */
  deliver(job): void {
    if (this.isOpen && this.#jobs.push(job) === 1) this.#enqueue(() => this.#runWorkflowTask());
  }

  signal(signalName: string, input): void {
    this.record('workflowExecutionSignaled', { signalName });
    this.deliver({ signalWorkflow: { signalName, input } });
  }

  cancel(): void {
    this.record('workflowExecutionCancelRequested');
    this.deliver({ cancelWorkflow: {} });
  }

  /** A query is answered after the pending workflow task, and also by a closed run. */
  query(queryWorkflow): void {
    this.#enqueue(() => this.#runJobs([{ queryWorkflow }]));
  }

  close(status: string, event: string, attributes): void {
    // Temporal would repeat the workflow task with that message, which takes a replay.
    if (
      this.#jobs.some(
        (job) =>
          job.doUpdate ?? (status === 'CONTINUED_AS_NEW' && (job.signalWorkflow ?? job.cancelWorkflow)),
      )
    )
      throw new Error(
        `The simulator cannot deliver a message that reached "${this.info.workflowId}" while it closed`,
      );
    this.record(event, attributes);
    this.status = status;
    for (const cancelTimer of this.timers.values()) cancelTimer();
    this.activities.clear();
    this.children.clear();
  }

  #enqueue(task): void {
    const previous = this.#lastTask;
    this.#lastTask = this.clock.run(() => previous.then(task));
  }

  async #runWorkflowTask(): Promise<void> {
    if (!this.isOpen) return;
    this.#activate ??= await this.simulator.worker.createWorkflow(this.info, this.clock.now);
    for (const stage of ['Scheduled', 'Started', 'Completed']) this.record(`workflowTask${stage}`);
    // No two workflow tasks start at the same time.
    this.clock.now += 1;
    await this.#runJobs(this.#jobs.splice(0));
  }

  async #runJobs(jobs): Promise<void> {
    const commands = await this.#activate({
      jobs,
      now: this.clock.now,
      historyLength: this.events.length - 1,
    });
    // The SDK's core moves a command that closes the run to the end.
    const closes = ([name]) => Number(/^(complete|fail|cancel|continueAsNew)WorkflowExecution$/.test(name));
    for (const [name, command] of commands.toSorted((a, b) => closes(a) - closes(b))) {
      if (!(name in COMMANDS))
        throw new Error(`The simulator lacks the command "${name}"; add it to commands.ts`);
      COMMANDS[name](this, command);
    }
  }
}
