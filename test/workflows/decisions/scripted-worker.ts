/** The activities of the decision tables, which are the same on a Temporal server and in the simulator. */
import { Context } from '@temporalio/activity';
import { ApplicationFailure } from '@temporalio/client';
import type { LockRequest } from '../../../domain/lock/leases.ts';
import {
  LOCK_MANAGER_MESSAGES,
  type LockReply,
  type ReconcileLockResult,
} from '../../../domain/lock/messages.ts';
import { TASK_QUEUES, zoneQueue } from '../../../domain/queues.ts';
import { QUIET_CAUSE_WATCH } from '../quiet-cause-watch.ts';
import { Cloud } from './cloud.ts';
import type { Run } from './run.ts';

/** What the lock manager finds: another operation holds the lock. */
const HELD: ReconcileLockResult = {
  fence: { zone: 'any', epoch: 1, number: 1, operation: 'other.01234567' },
  heldBy: { workflowId: 'other', type: 'NodeJoin', since: '2026-01-01T00:00:00.000Z' },
  holders: 1,
  admitted: [],
  gone: [],
};

export function activityQueues(zones: readonly string[]): string[] {
  const { workflows: _hostsNoActivities, ...queues } = TASK_QUEUES;
  return [...Object.values(queues), ...zones.map(zoneQueue)];
}

/** @param runOf returns the operation under test that a workflow belongs to */
export function scriptedActivities(runOf: (workflowId: string, runId: string) => Promise<Run>) {
  const currentRun = () => {
    const { workflowId, runId } = Context.current().info.workflowExecution;
    return runOf(workflowId, runId);
  };
  const perform = (activity: string) => async (input: unknown) => {
    const run = await currentRun();
    run.checkBorderActivity(Context.current().info);
    return run.cloud.perform(activity, input);
  };
  return {
    ...Object.fromEntries(Cloud.activities.map((name) => [name, perform(name)])),
    ...QUIET_CAUSE_WATCH,
    'keeper.ask': async (request: LockRequest) => grantLock(await currentRun(), request),
    'keeper.release': async () => {},
    'keeper.yield': async () => {},
    'keeper.allowScaleUps': async () => {
      Object.assign((await currentRun()).cloud.world.scaleUps, { areAllowed: true, wereAllowed: true });
    },
    'keeper.stopScaleUps': async () => {
      const { scaleUps } = (await currentRun()).cloud.world;
      scaleUps.areAllowed = false;
      return scaleUps.haveRun;
    },
    'keeper.waitForRepair': async () => true,
    'keeper.settle': async () => HELD,
    'keeper.watch': async () => {
      throw ApplicationFailure.create({ type: 'NotYet', message: 'held', nextRetryDelay: '30 days' });
    },
  };
}

/** Grants every lock request at once. */
async function grantLock(run: Run, { operation, workflowId, zone }: LockRequest): Promise<never> {
  const answer: LockReply = {
    kind: 'granted',
    operation,
    fence: { zone, epoch: 1, number: 1, operation },
    ...(run.mayBeRevived && workflowId === run.handle.workflowId && { mayBeRevived: true }),
  };
  await run.handleOf(workflowId).signal(LOCK_MANAGER_MESSAGES.answer, answer);
  throw ApplicationFailure.create({ type: 'NotYet', message: 'asked', nextRetryDelay: '1 minute' });
}
