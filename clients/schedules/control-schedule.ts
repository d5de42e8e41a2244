import { ScheduleOverlapPolicy, type Client } from '@temporalio/client';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { storedSchedule, type KeptSchedule } from '../../domain/schedules.ts';
import { actor } from '../operations/actor.ts';
import { mustDescribe } from '../operations/read-schedules.ts';
import { reasonSuffix } from '../../domain/text/people.ts';

/**
 * @returns what the zone store is to keep of it
 * @throws {ClientError} refused, when it is paused already, or not paused
 */
export async function setPaused(
  client: Client,
  id: string,
  paused: boolean,
  reason: string,
): Promise<KeptSchedule> {
  const found = await mustDescribe(client, id);
  const { state } = found;
  if (state.paused === paused) {
    const is = paused ? `paused already${reasonSuffix(state.note)}` : 'not paused';
    throw new ClientError(
      EXIT.refused,
      `Cannot ${paused ? 'pause' : 'resume'} schedule "${id}": it is ${is}`,
    );
  }
  const note = `${paused ? 'paused' : 'resumed'} by ${actor()}${reasonSuffix(reason)}`;
  const handle = client.schedule.getHandle(id);
  await (paused ? handle.pause(note) : handle.unpause(note));
  return { ...storedSchedule(found), paused, note };
}

const STARTED_MS = 10_000;

/**
 * Starts its operation now, paused or not.
 *
 * @returns the id of the operation
 * @throws {ClientError} refused, naming the one that is at work
 */
export async function triggerSchedule(client: Client, id: string): Promise<string> {
  const { info } = await mustDescribe(client, id);
  const [running] = info.runningActions;
  if (running) {
    throw new ClientError(
      EXIT.refused,
      `Cannot trigger schedule "${id}": its operation "${running.workflow.workflowId}" is at work`,
    );
  }
  await client.schedule.getHandle(id).trigger(ScheduleOverlapPolicy.SKIP);
  const deadline = Date.now() + STARTED_MS;
  while (Date.now() < deadline) {
    const now = await mustDescribe(client, id);
    const latest = now.info.recentActions.at(-1);
    if (latest && now.info.numActionsTaken > info.numActionsTaken) return latest.action.workflow.workflowId;
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
  throw new ClientError(
    EXIT.failed,
    `Schedule "${id}" was triggered and has started nothing within ${STARTED_MS / 1000} s`,
    { expectation: `an operation; look with "zonewright schedule show ${id}"` },
  );
}

export async function removeSchedule(client: Client, id: string): Promise<void> {
  await mustDescribe(client, id);
  await client.schedule.getHandle(id).delete();
}
