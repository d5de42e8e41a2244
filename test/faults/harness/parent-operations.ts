/** Kills the workers during operations that consist of child operations. */
import type { Client, WorkflowHandle } from '@temporalio/client';
import type { Explanation } from '../../../domain/explain.ts';
import type { OperationType } from '../../../domain/operations.ts';
import { drawPoints, isExhaustive } from '../../sampling.ts';
import { killAt } from './kills.ts';
import type { Workers } from './workers.ts';

/** The children that each of these operations runs in `test/zone/disturbed-parents.test.ts`, in order. */
export const PARENT_OPERATIONS = {
  RecoveryDrill: ['CreateZone', 'RestoreObjects', 'ApplyServices', 'DestroyZone'],
  RecoverZone: ['CreateZone', 'RestoreObjects', 'ApplyServices'],
  UpgradeZone: [
    'CreateZone',
    'ApplyServices',
    'EtcdBackupRestore',
    'RestoreObjects',
    'PromoteZone',
    'DestroyZone',
  ],
} as const satisfies Partial<Record<OperationType, readonly OperationType[]>>;

/** More events than any of these operations has. */
const LAST_EVENT = 1_000;
const SAMPLED_EVENTS_PER_KILL = 15;

/**
 * Kills and restarts all workers at points of a running operation's own history, until it ends. An exhaustive run kills
 * them after every event, except during a repeated health check.
 *
 * @returns the events after which the workers were killed
 */
export async function killUntilEnd(
  temporal: Client,
  workers: Workers,
  workflowId: string,
): Promise<number[]> {
  const count = isExhaustive ? LAST_EVENT : Math.floor(LAST_EVENT / SAMPLED_EVENTS_PER_KILL);
  const handle = temporal.workflow.getHandle(workflowId);
  const points = drawPoints(workflowId, count, 1, LAST_EVENT);
  const { disturb, killed } = killAt(temporal, workers, [points], oncePerHealthWait(handle));
  await disturb([handle], new AbortController().signal);
  return killed().map(({ event }) => event);
}

/**
 * Allows one kill in each wait for a zone's health. A kill fails the check, and the repeated check adds new kill points,
 * so the zone would otherwise never count as healthy.
 */
function oncePerHealthWait(handle: WorkflowHandle): () => Promise<boolean> {
  let previous = '';
  return async () => {
    const { memo } = await handle.describe();
    const headline = (memo?.['explain'] as Explanation | undefined)?.headline ?? '';
    const isRepeat = headline === previous && headline.includes('to be healthy');
    previous = headline;
    return !isRepeat;
  };
}

/** Returns the types of the child operations that an operation started, and of those that completed. */
export async function childOperationsOf(
  temporal: Client,
  workflowId: string,
): Promise<{ readonly started: string[]; readonly completed: string[] }> {
  const events = (await temporal.workflow.getHandle(workflowId).fetchHistory()).events ?? [];
  return {
    started: events.flatMap(
      (event) => event.childWorkflowExecutionStartedEventAttributes?.workflowType?.name ?? [],
    ),
    completed: events.flatMap(
      (event) => event.childWorkflowExecutionCompletedEventAttributes?.workflowType?.name ?? [],
    ),
  };
}
