/**
 * Keeps the zone store's copies of the schedules in step with Temporal, whose UI can pause, resume, edit and delete them. The
 * alarm for overdue backups reads the copies, and so does every recovery of a schedule.
 */
import { DeleteObjectCommand, type S3Client } from '@aws-sdk/client-s3';
import { WorkflowNotFoundError, type Client } from '@temporalio/client';
import { setTimeout as sleep } from 'node:timers/promises';
import { etagWriteCondition, putObject, readObject } from '../activities/cloud/store/objects.ts';
import { listScheduleKeys } from '../activities/cloud/store/schedules.ts';
import { readLockRecord } from '../activities/cloud/store/locks.ts';
import { getNamespaceId } from '../activities/lock/temporal-namespace.ts';
import { findSchedule } from '../connections/state/schedules.ts';
import { MINUTE } from '../domain/durations.ts';
import { reasonOf } from '../domain/failures/failure.ts';
import { isEqualJson } from '../domain/hash.ts';
import { pickCadence, storedScheduleSchema, type StoredSchedule } from '../domain/schedules.ts';
import { parseStoredJsonText } from '../domain/store/formats.ts';
import { writeLog } from './log.ts';

/** A look at Temporal's list costs one request. The copies are read if it has changed, and otherwise once in a while. */
const INTERVAL_MS = 10_000;
const FULL_PASS_MS = 10 * MINUTE;

/**
 * Returns when a user deleted the schedule, or `undefined` if Temporal has no trace of that, as after a loss of its data.
 * Temporal runs each schedule as a workflow, and deletes a schedule by terminating that workflow.
 */
export async function timeOfScheduleDeletion(temporal: Client, id: string): Promise<Date | undefined> {
  try {
    const { status, closeTime } = await temporal.workflow
      .getHandle(`temporal-sys-scheduler:${id}`)
      .describe();
    return status.name === 'TERMINATED' ? closeTime : undefined;
  } catch (error) {
    if (error instanceof WorkflowNotFoundError) return undefined;
    throw error;
  }
}

/** Several `aws` workers can each run one. */
export class ScheduleCopies {
  readonly #s3: S3Client;
  readonly #temporal: Client;
  readonly #bucket: string;
  readonly #startedAt = new Date();
  /** Each schedule as this process first saw it. */
  readonly #firstSeen = new Map<string, StoredSchedule>();
  #synced = { list: '', at: 0 };

  constructor(s3: S3Client, temporal: Client, bucket: string) {
    this.#s3 = s3;
    this.#temporal = temporal;
    this.#bucket = bucket;
  }

  async run(ended: AbortSignal): Promise<void> {
    for (
      let ms = 0;
      await sleep(ms, true, { signal: ended, ref: false }).catch(() => false);
      ms = INTERVAL_MS
    ) {
      const signal = AbortSignal.any([ended, AbortSignal.timeout(MINUTE)]);
      try {
        await this.#temporal.withAbortSignal(signal, () => this.#syncIfChanged(signal));
      } catch (error) {
        if (!ended.aborted) warn('cannot compare the schedules with their copies in the zone store', error);
      }
    }
  }

  async #syncIfChanged(signal: AbortSignal): Promise<void> {
    const listed: string[] = [];
    for await (const { scheduleId, memo, spec, state } of this.#temporal.schedule.list())
      if (memo?.['zonewright'] !== undefined) listed.push(JSON.stringify([scheduleId, spec, state]));
    const list = listed.toSorted().join();
    if (list === this.#synced.list && Date.now() - this.#synced.at < FULL_PASS_MS) return;
    const failures: unknown[] = [];
    for (const key of await listScheduleKeys(this.#s3, this.#bucket, signal))
      await this.#sync(key, signal).catch((error: unknown) => failures.push(error));
    // After a failure, the next full pass is due in a minute.
    this.#synced = { list, at: Date.now() - (failures.length > 0 ? FULL_PASS_MS - MINUTE : 0) };
    if (failures.length > 0) throw failures[0];
  }

  async #isManagedElsewhere(zone: string, signal: AbortSignal): Promise<boolean> {
    const { namespace } = (await readLockRecord(this.#s3, this.#bucket, zone, signal)).holding;
    return namespace !== undefined && namespace !== (await getNamespaceId(this.#temporal));
  }

  /** The copy is read first, and written only if it is unchanged, so that a command's newer copy stays. */
  async #sync(key: string, signal: AbortSignal): Promise<void> {
    const name = { bucket: this.#bucket, key };
    const stored = await readObject(this.#s3, name, signal);
    if (stored === undefined) return;
    const copy = parseStoredJsonText(storedScheduleSchema, stored.text, `schedule "${key}"`);
    if (await this.#isManagedElsewhere(copy.zone, signal)) return;
    const live = await findSchedule(this.#temporal.schedule, copy.id);
    if (live === undefined) {
      // A schedule that Temporal has lost keeps its copy, and so does one that a move to another Temporal had deleted.
      const deletedAt = await timeOfScheduleDeletion(this.#temporal, copy.id);
      if (deletedAt === undefined || deletedAt <= stored.modifiedAt || deletedAt <= this.#startedAt) return;
      await this.#s3.send(new DeleteObjectCommand({ Bucket: name.bucket, Key: key }), {
        abortSignal: signal,
      });
      return writeLog({
        level: 'WARN',
        message: `schedule ${copy.id} was deleted in Temporal, so its copy is deleted too`,
      });
    }
    if (!this.#firstSeen.has(copy.id)) this.#firstSeen.set(copy.id, live);
    // Temporal may have been restored before this process started. An older state must not turn the alarm off.
    const mayBeOlder = stored.modifiedAt < this.#startedAt && isEqualJson(this.#firstSeen.get(copy.id), live);
    const wanted = mayBeOlder ? { ...copy, paused: copy.paused && live.paused } : withStateOf(live, copy);
    if (isEqualJson(wanted, copy)) return;
    await putObject(this.#s3, name, JSON.stringify(wanted), etagWriteCondition(stored.etag), { signal });
    writeLog({
      level: 'INFO',
      message: `schedule ${copy.id} was changed in Temporal, so its copy is changed too`,
    });
  }
}

/** The type and the input stay, because the approval policy trusts the copy and not Temporal. */
function withStateOf(live: StoredSchedule, copy: StoredSchedule): StoredSchedule {
  const { cron: _cron, timeZone: _timeZone, ...rest } = copy;
  return { ...rest, ...pickCadence(live), paused: live.paused, note: live.note };
}

const warn = (message: string, error: unknown): void =>
  writeLog({ level: 'WARN', message, error: reasonOf(error) });
