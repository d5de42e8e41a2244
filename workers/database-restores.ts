/**
 * Notices that Temporal's database was restored, and tells the operations that came back with it. A termination leaves
 * no trace outside that database, so a user may have terminated any of them after the backup.
 */
import type { S3Client } from '@aws-sdk/client-s3';
import {
  ScheduleNotFoundError,
  WorkflowNotFoundError,
  type Client,
  type WorkflowExecutionInfo,
} from '@temporalio/client';
import { setTimeout as sleep } from 'node:timers/promises';
import pMap from 'p-map';
import { isLostWriteRace } from '../domain/store/conditional-writes.ts';
import {
  deleteVersionUnlessLocked,
  etagWriteCondition,
  putObject,
  readObject,
  type S3ObjectLocation,
  type StoredObject,
} from '../activities/cloud/store/objects.ts';
import { timeOfFinalRecord } from '../activities/cloud/store/final-records.ts';
import { getNamespaceId } from '../activities/lock/temporal-namespace.ts';
import { MINUTE } from '../domain/durations.ts';
import { operationIdOfRun } from '../domain/operations/operation-id.ts';
import { BOUNDED_CONCURRENCY } from '../domain/pagination.ts';
import {
  ALREADY_ENDED_SIGNAL,
  RESTORE_MARKER_SCHEDULE,
  RESTORED_SIGNAL,
  restoreMarkerKey,
  restoreMarkerSchema,
  type RestoreMarker,
} from '../domain/operations/restore-marker.ts';
import { SEARCH_ATTRIBUTES } from '../domain/operations/search-attributes.ts';
import { parseStoredJsonText } from '../domain/store/formats.ts';
import { writeLog } from './log.ts';
import { timeOfScheduleDeletion } from './schedule-copies.ts';

const INTERVAL_MS = 10_000;
/** Temporal may have just started, and a restore may have brought back many operations. */
const CHECK_TIMEOUT_MS = MINUTE;
/** A worker that stalled for two intervals would lower Temporal's count, which looks like a restore. */
const WRITE_TIMEOUT_MS = INTERVAL_MS / 2;
const LAST_CHECK_TIMEOUT_MS = 3_000;

const IS_OPERATION = `${SEARCH_ATTRIBUTES.operation} IS NOT NULL`;
const IS_RUNNING = "ExecutionStatus = 'Running'";

/** Several `keeper` workers can each run one. */
export class RestoreDetector {
  readonly #s3: S3Client;
  readonly #temporal: Client;
  readonly #bucket: string;
  #checkedAt = 0;

  constructor(s3: S3Client, temporal: Client, bucket: string) {
    this.#s3 = s3;
    this.#temporal = temporal;
    this.#bucket = bucket;
  }

  /** Checks until `ended` aborts, and then once more, because workers are stopped for a restore. */
  async run(ended: AbortSignal): Promise<void> {
    while (await sleep(INTERVAL_MS, true, { signal: ended }).catch(() => false))
      await this.check(AbortSignal.any([ended, AbortSignal.timeout(CHECK_TIMEOUT_MS)]), INTERVAL_MS / 2);
    await this.check(AbortSignal.timeout(LAST_CHECK_TIMEOUT_MS));
  }

  /**
   * Compares the two counts, and raises them. A failure is logged, and the next check repeats the work.
   *
   * @param minAgeMs leaves a count that another worker has raised more recently than this
   */
  async check(signal = AbortSignal.timeout(CHECK_TIMEOUT_MS), minAgeMs = 0): Promise<void> {
    const startedAt = Date.now();
    try {
      await this.#temporal.withAbortSignal(signal, async () => {
        if (!(await this.#hasHadOpenOperation())) return;
        await this.#compareAndRaise(signal, minAgeMs);
        if (this.#checkedAt === 0) await this.#tellEndedOperations(signal);
      });
      this.#checkedAt = startedAt;
    } catch (error) {
      const message = "cannot check whether Temporal's database was restored";
      writeLog({ level: 'WARN', message, error: String(error) });
    }
  }

  /** A backup without an open operation can bring none back, so an idle control plane writes nothing. */
  async #hasHadOpenOperation(): Promise<boolean> {
    // The margin covers the delay of Temporal's visibility store.
    const since = new Date(Math.max(0, this.#checkedAt - MINUTE)).toISOString();
    const query = `${IS_OPERATION} AND (${IS_RUNNING} OR (ExecutionStatus = 'Terminated' AND CloseTime > '${since}'))`;
    return (await this.#temporal.workflow.count(query)).count > 0;
  }

  async #compareAndRaise(signal: AbortSignal, minAgeMs: number): Promise<void> {
    const name = { bucket: this.#bucket, key: restoreMarkerKey(await getNamespaceId(this.#temporal)) };
    // Read in the reverse order of the writes, so that another worker's write in between is not taken for a restore.
    const stored = await readObject(this.#s3, name, signal);
    const marker = stored && parseStoredJsonText(restoreMarkerSchema, stored.text, `"${name.key}"`);
    const inTemporal = await this.#countInTemporal();
    if (marker && (await this.#isBehind(inTemporal, marker))) await this.#tellOperations(marker, signal);
    else if (marker && Math.abs(Date.now() - Date.parse(marker.at)) < minAgeMs) return;
    const count = Math.max(inTemporal ?? 0, marker?.count ?? 0) + 1;
    await this.#temporal.withDeadline(Date.now() + WRITE_TIMEOUT_MS, () =>
      this.#writeToTemporal(count, inTemporal === undefined),
    );
    await this.#writeToStore(name, { format: 1, count, at: new Date().toISOString() }, stored, signal);
  }

  /** Returns `undefined` if the schedule is missing. */
  async #countInTemporal(): Promise<number | undefined> {
    try {
      const { action } = await this.#temporal.schedule.getHandle(RESTORE_MARKER_SCHEDULE).describe();
      return Number(/^count-(\d+)$/.exec(action.workflowId ?? '')?.[1] ?? 0);
    } catch (error) {
      if (error instanceof ScheduleNotFoundError) return undefined;
      throw error;
    }
  }

  async #writeToTemporal(count: number, isNew: boolean): Promise<void> {
    const note =
      "Never runs. zonewright detects a restore of Temporal's database by the count in the workflow id.";
    const schedule = {
      spec: {},
      // The timeout ends a run that a user has triggered.
      action: {
        type: 'startWorkflow',
        workflowType: 'None',
        taskQueue: 'none',
        workflowId: `count-${count}`,
        workflowExecutionTimeout: '1 second',
      },
      state: { paused: true, note },
    } as const;
    if (isNew) await this.#temporal.schedule.create({ scheduleId: RESTORE_MARKER_SCHEDULE, ...schedule });
    else await this.#temporal.schedule.getHandle(RESTORE_MARKER_SCHEDULE).update(() => schedule);
  }

  /** True if Temporal has lost the count that the zone store has, and no user has deleted it. */
  async #isBehind(inTemporal: number | undefined, marker: RestoreMarker): Promise<boolean> {
    if (inTemporal !== undefined) return inTemporal < marker.count;
    const deletedAt = await timeOfScheduleDeletion(this.#temporal, RESTORE_MARKER_SCHEDULE);
    return deletedAt === undefined || deletedAt.getTime() < Date.parse(marker.at);
  }

  async #writeToStore(
    name: S3ObjectLocation,
    marker: RestoreMarker,
    previous: StoredObject | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    try {
      await putObject(this.#s3, name, JSON.stringify(marker), etagWriteCondition(previous?.etag), { signal });
    } catch (error) {
      if (isLostWriteRace(error)) return;
      throw error;
    }
    if (previous && previous.versionId !== 'null')
      await deleteVersionUnlessLocked(this.#s3, name, previous.versionId, signal);
  }

  /** The backup is older than the marker, so an operation that started after the marker is not from the backup. */
  #tellOperations({ at }: RestoreMarker, signal: AbortSignal): Promise<void> {
    return this.#forOpenOperations(
      `${IS_OPERATION} AND ${IS_RUNNING} AND StartTime <= '${at}'`,
      async (run) => {
        if (await this.#tellIfEnded(run, signal)) return;
        await this.#temporal.workflow.getHandle(run.workflowId).signal(RESTORED_SIGNAL);
        const message = "this operation comes from a restored backup of Temporal's database";
        writeLog({ level: 'WARN', message, operation: run.workflowId });
      },
    );
  }

  /** The count does not rise when an operation ends normally, so the restore of a backup from just before is not noticed. */
  #tellEndedOperations(signal: AbortSignal): Promise<void> {
    return this.#forOpenOperations(`${IS_OPERATION} AND ${IS_RUNNING}`, (run) =>
      this.#tellIfEnded(run, signal),
    );
  }

  async #tellIfEnded({ workflowId }: WorkflowExecutionInfo, signal: AbortSignal): Promise<boolean> {
    const run = await this.#temporal.workflow.getHandle(workflowId).describe();
    const operation = operationIdOfRun(run);
    if (!(await timeOfFinalRecord(this.#s3, this.#bucket, operation, signal))) return false;
    await this.#temporal.workflow.getHandle(workflowId, run.runId).signal(ALREADY_ENDED_SIGNAL, operation);
    return true;
  }

  async #forOpenOperations(
    query: string,
    tell: (run: WorkflowExecutionInfo) => Promise<unknown>,
  ): Promise<void> {
    const tellIfOpen = (run: WorkflowExecutionInfo) =>
      tell(run).catch((error: unknown) => {
        if (!(error instanceof WorkflowNotFoundError)) throw error;
      });
    await pMap(this.#temporal.workflow.list({ query }), tellIfOpen, BOUNDED_CONCURRENCY);
  }
}
