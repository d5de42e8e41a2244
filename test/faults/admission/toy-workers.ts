/** Starts toy operations that only log their mutations, and killable Temporal workers for them. */
import type { WorkflowHandle } from '@temporalio/client';
import { bundleWorkflowCode } from '@temporalio/worker';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Laboratory } from '../harness/laboratory.ts';
import { TASK_QUEUES } from '../../../domain/queues.ts';
import type { OperationType } from '../../../domain/operations.ts';
import { KillableWorker } from '../harness/worker.ts';

const nothing = (): void => undefined;
const logger = { log: nothing, trace: nothing, debug: nothing, info: nothing, warn: nothing, error: nothing };

/** Short timeouts: waiters and holders are rechecked after about 2 seconds, and no request takes longer. */
const TIMEOUTS = {
  ZONEWRIGHT_POLL_MS: '200',
  ZONEWRIGHT_REQUEST_TIMEOUT_MS: '2000',
  ZONEWRIGHT_LONGEST_REQUEST_MS: '2000',
};

export interface LoggedMutation {
  readonly number: number;
  readonly operation: string;
  /** Process id of the Temporal worker. */
  readonly pid: number;
}

/** Temporal worker processes that share a log of the toy operations' mutations. */
export class ToyWorkers {
  readonly workers: readonly KillableWorker[];
  readonly #log: string;

  private constructor(workers: readonly KillableWorker[], log: string) {
    this.workers = workers;
    this.#log = log;
  }

  static async open(count: number): Promise<ToyWorkers> {
    const folder = mkdtempSync(join(tmpdir(), 'zonewright-admission-'));
    const code = join(folder, 'workflows.js');
    const log = join(folder, 'acts');
    const workflowsPath = join(import.meta.dirname, 'workflows.ts');
    const workflowInterceptorModules = [join(import.meta.dirname, '../harness/impatient.ts')];
    writeFileSync(
      code,
      (await bundleWorkflowCode({ workflowsPath, workflowInterceptorModules, logger })).code,
    );
    writeFileSync(log, '');
    const command = [join(import.meta.dirname, 'worker-process.ts'), code, log];
    const workers = Array.from({ length: count }, () => new KillableWorker('plain', command, TIMEOUTS));
    await Promise.all(workers.map((worker) => worker.start()));
    return new ToyWorkers(workers, log);
  }

  async close(): Promise<void> {
    await Promise.all(this.workers.map((worker) => worker.kill()));
  }

  /** Returns the logged mutations in the order in which they happened. */
  mutations(): LoggedMutation[] {
    const lines = readFileSync(this.#log, 'utf8').split('\n');
    return lines.filter((line) => line !== '').map((line) => JSON.parse(line) as LoggedMutation);
  }
}

/** Starts a toy operation. */
export const startToyOperation = (
  { temporal, context }: Laboratory,
  zone: string,
  name: string,
  { type = 'NodeJoin', ...input }: { readonly type?: OperationType; readonly [key: string]: unknown } = {},
): Promise<WorkflowHandle> =>
  temporal.workflow.start(type, {
    taskQueue: TASK_QUEUES.workflows,
    workflowId: `${zone}-${name}`,
    workflowTaskTimeout: '3 seconds',
    args: [
      {
        actor: 'harness',
        environment: 'dev',
        onFailure: 'roll-back',
        zone,
        bucket: context.store.bucket,
        acts: 3,
        everyMs: 20,
        ...input,
      },
    ],
  });
