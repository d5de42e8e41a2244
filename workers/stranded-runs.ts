/**
 * Moves the open runs of a worker version that has no workers left to the current version, if both are of one release. Each
 * history is replayed first, because a run that this code cannot replay would stay stuck here even if its old workers returned.
 */
import { ScheduleNotFoundError, ScheduleOverlapPolicy, type Client } from '@temporalio/client';
import { Worker, type ReplayWorkerOptions } from '@temporalio/worker';
import { openRunsQuery, releaseOfWorkerVersion } from '../connections/deployments.ts';
import { versionsWithoutWorkers } from '../connections/pollers.ts';
import { pinRunToVersion } from '../connections/version-changes.ts';
import { MINUTE } from '../domain/durations.ts';
import { TASK_QUEUES } from '../domain/queues.ts';
import { isSameRelease } from '../domain/release.ts';
import { isDisposable, scheduleOfRun } from '../planning/runs/upgrade-rule.ts';
import { writeLog } from './log.ts';

/** How soon a run that cannot move is tried, and reported, again. */
const RETRY_MS = 10 * MINUTE;
/** Without this the SDK replays in the main thread, where it would hold up the heartbeats of this process's activities. */
const IN_OWN_THREAD = { debugMode: false };

interface StrandedRun {
  readonly workflowId: string;
  readonly runId: string;
  readonly version: string;
}

export class StrandedRuns {
  readonly #client: Client;
  readonly #version: string;
  readonly #replay: () => ReplayWorkerOptions;
  /** When a run was last refused, by run id. */
  readonly #refusedAt = new Map<string, number>();
  readonly #requiredChecks: number;
  /** By version, how many checks in a row have found no worker. */
  #missedChecks = new Map<string, number>();

  /**
   * @param version this worker's version
   * @param replay returns this worker's workflow bundle and data converter
   * @param requiredChecks how many checks in a row must find a version without workers before its runs are moved
   */
  constructor(client: Client, version: string, replay: () => ReplayWorkerOptions, requiredChecks: number) {
    this.#client = client;
    this.#version = version;
    this.#replay = replay;
    this.#requiredChecks = requiredChecks;
  }

  /** Moves each stranded run that replays to this worker's version, which must be the current one. */
  async takeOver(): Promise<void> {
    const runs = await this.#list();
    for (const run of runs.values()) {
      if (isSameRelease(releaseOfWorkerVersion(run.version), releaseOfWorkerVersion(this.#version))) continue;
      runs.delete(run.workflowId);
      await this.#endIfDisposable(run);
    }
    if (runs.size === 0) return;
    const options = { ...this.#replay(), ...IN_OWN_THREAD };
    const replays = Worker.runReplayHistories(options, this.#histories(runs.values()));
    for await (const { workflowId, error } of replays) {
      const run = runs.get(workflowId);
      if (run === undefined) continue;
      if (error === undefined) await this.#move(run);
      else this.#refuse(run, error.message);
    }
  }

  /** Returns the runs by workflow id. */
  async #list(): Promise<Map<string, StrandedRun>> {
    const runs = new Map<string, StrandedRun>();
    const unserved = await versionsWithoutWorkers(this.#client, TASK_QUEUES.workflows);
    this.#missedChecks = new Map(
      unserved.map(({ version }) => [version, (this.#missedChecks.get(version) ?? 0) + 1]),
    );
    for (const [version, missed] of this.#missedChecks) {
      if (version === this.#version || missed < this.#requiredChecks) continue;
      for await (const { workflowId, runId } of this.#client.workflow.list({ query: openRunsQuery(version) }))
        if (performance.now() - (this.#refusedAt.get(runId) ?? -Infinity) > RETRY_MS)
          runs.set(workflowId, { workflowId, runId, version });
    }
    return runs;
  }

  async *#histories(runs: Iterable<StrandedRun>) {
    for (const { workflowId, runId } of runs)
      yield { workflowId, history: await this.#client.workflow.getHandle(workflowId, runId).fetchHistory() };
  }

  async #move({ workflowId, runId, version }: StrandedRun): Promise<void> {
    if (!(await pinRunToVersion(this.#client, { workflowId, runId }, this.#version))) return;
    const message = `moved an open operation from version ${version}, which has no workers, to ${this.#version}`;
    writeLog({ level: 'INFO', message, operation: workflowId, run: runId });
  }

  /** A scheduled backup would otherwise keep its schedule from starting the next one. */
  async #endIfDisposable(run: StrandedRun): Promise<void> {
    const handle = this.#client.workflow.getHandle(run.workflowId, run.runId);
    const described = await handle.describe();
    if (described.status.name !== 'RUNNING') return;
    if (!isDisposable(described)) return this.#refuse(run, 'it began on another release');
    const schedule = scheduleOfRun(described);
    // Triggered first, so that no backup is lost if this process dies in between.
    if (schedule !== undefined) await this.#startAfterOpenRun(schedule);
    const message = `terminated a run of version ${run.version}, which has no workers; it starts again on this release`;
    await handle.terminate(message);
    writeLog({ level: 'INFO', message, operation: run.workflowId, run: run.runId });
  }

  async #startAfterOpenRun(schedule: string): Promise<void> {
    try {
      await this.#client.schedule.getHandle(schedule).trigger(ScheduleOverlapPolicy.BUFFER_ONE);
    } catch (error) {
      if (!(error instanceof ScheduleNotFoundError)) throw error;
    }
  }

  #refuse({ workflowId, runId, version }: StrandedRun, error: string): void {
    this.#refusedAt.set(runId, performance.now());
    const message = `version ${this.#version} cannot continue an open operation; start a Temporal worker of version ${version} to finish it, or run "zonewright op abort ${workflowId} --terminate"`;
    writeLog({ level: 'ERROR', message, operation: workflowId, run: runId, error });
  }
}
