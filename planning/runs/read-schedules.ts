import { ScheduleNotFoundError, type Client, type ScheduleDescription } from '@temporalio/client';
import { ClientError } from '../../connections/errors.ts';
import {
  pickCadence,
  storedSchedule,
  type ScheduledRun,
  type StoredSchedule,
  type ScheduleDetails,
  type ScheduleSummary,
} from '../../domain/schedules.ts';
import { UnknownOperation } from './describe.ts';
import { describeOperation } from './operations.ts';
import { waitForOperationEnd } from './outcome.ts';

/** The memo that marks a Temporal schedule as zonewright's. */
interface ScheduleMemo {
  readonly zonewright: Pick<StoredSchedule, 'type' | 'zone' | 'everyMs'>;
}

/** Lists zonewright's schedules, sorted by id. Their recent runs have no outcomes: see `withRunOutcomes`. */
export async function listSchedules(client: Client): Promise<ScheduleSummary[]> {
  const found: ScheduleSummary[] = [];
  for await (const { scheduleId, memo } of client.schedule.list()) {
    if (!isOurs(memo)) continue;
    // The list is eventually consistent, so describe each schedule to see recent changes.
    const described = await describe(client, scheduleId);
    if (described) found.push(summaryOf(described));
  }
  return found.toSorted((a, b) => a.id.localeCompare(b.id));
}

/** The states that count as failures. A user ended an aborted or cancelled operation. */
const FAILED: readonly string[] = ['failed', 'terminated', 'timed out'];

/** Adds the state of each recent run, and the error of each failed one. */
export const withRunOutcomes = async <S extends ScheduleSummary>(
  client: Client,
  schedule: S,
): Promise<S> => ({
  ...schedule,
  recent: await Promise.all(schedule.recent.map((run) => withOutcome(client, run))),
});

async function withOutcome(client: Client, run: ScheduledRun): Promise<ScheduledRun> {
  try {
    const { id, runId, state } = await describeOperation(client, run.operation);
    if (!FAILED.includes(state)) return { ...run, state };
    const { failure } = await waitForOperationEnd(client, id, runId);
    return { ...run, state, error: failure?.message ?? state };
  } catch (error) {
    if (error instanceof UnknownOperation) return run;
    throw error;
  }
}

const isOurs = (memo: unknown): memo is ScheduleMemo =>
  typeof memo === 'object' && memo !== null && 'zonewright' in memo;

async function describe(client: Client, id: string): Promise<ScheduleDescription | undefined> {
  try {
    return await client.schedule.getHandle(id).describe();
  } catch (error) {
    if (error instanceof ScheduleNotFoundError) return undefined;
    throw error;
  }
}

/** @throws {ClientError} if the schedule does not exist or zonewright did not create it */
export async function describeSchedule(client: Client, id: string): Promise<ScheduleDescription> {
  const found = await describe(client, id);
  if (found && isOurs(found.memo)) return found;
  const known = (await listSchedules(client)).map((one) => one.id);
  throw new ClientError('usage', `Cannot find schedule "${id}"`, {
    expectation:
      known.length > 0
        ? `one of ${known.join(', ')}`
        : 'an existing schedule; create one with "zonewright etcd backup --every"',
  });
}

function summaryOf(described: ScheduleDescription): ScheduleSummary {
  const { id, type, zone, paused, note, ...cadence } = storedSchedule(described);
  const { state, info } = described;
  return {
    id,
    type,
    zone,
    ...pickCadence(cadence),
    paused,
    note,
    next: state.paused ? null : (info.nextActionTimes[0]?.toISOString() ?? null),
    recent: info.recentActions
      .map(({ takenAt, action: { workflow } }) => ({
        operation: workflow.workflowId,
        at: takenAt.toISOString(),
      }))
      .toReversed(),
  };
}

export async function getScheduleDetails(client: Client, id: string): Promise<ScheduleDetails> {
  const found = await describeSchedule(client, id);
  const { info, action } = found;
  return {
    ...summaryOf(found),
    input: action.args?.[0],
    taken: info.numActionsTaken,
    skipped: info.numActionsSkippedOverlap,
    missed: info.numActionsMissedCatchupWindow,
    running: info.runningActions.map(({ workflow }) => workflow.workflowId),
    createdAt: info.createdAt.toISOString(),
  };
}
