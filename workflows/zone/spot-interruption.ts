/**
 * SpotInterruption: replaces spot nodes that EC2 is about to reclaim, or has reclaimed.
 *
 * 1. Check the interruptions with EC2, because any Temporal client can start this workflow.
 * 2. Drain the nodes, without the zone lock. No undo.
 * 3. Meanwhile, join their replacements in one NodeJoin.
 * 4. Remove each old node with NodeRemove. A node with a data volume gets a NodeReplace instead of 3 and 4.
 *
 * The operations are separate so that the lock is free for the next join while a node drains. Those that fail are repeated
 * without end, with the backoff of the zone watch.
 */
import {
  continueAsNew,
  executeChild,
  ParentClosePolicy,
  sleep,
  upsertSearchAttributes,
} from '@temporalio/workflow';
import { z } from 'zod';
import { HOUR } from '../../domain/durations.ts';
import type { StartInput } from '../../domain/operations.ts';
import { zoneWatchInitiatorName } from '../../domain/operations/definition.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import { launchSettings, repairBackoffMs } from '../../domain/zone/automation/repair-attempts.ts';
import { SPOT_BATCH_SIZE, type InterruptedNode } from '../../domain/zone/automation/spot.ts';
import { scheduleReadOnlyActivity } from '../runtime/activities.ts';
import { isHistoryLong } from '../runtime/continue-as-new.ts';
import { STATE_WRITE_ACTIVITY_OPTIONS } from '../runtime/retries.ts';
import { activityFailureReason } from './watch-checks.ts';
import { parseWatchInput } from './watch-state.ts';
import { drainInterruptedNodes, type SpotZone } from './spot-drain.ts';
import type { NodeResults } from '../../domain/operations/node.ts';

const inputSchema = z.strictObject({
  zone: z.string().min(1),
  instanceIds: z.array(z.string()).max(SPOT_BATCH_SIZE),
  /** This and the next fields are carried over from the previous run: the instances whose replacement has joined. */
  replaced: z.array(z.string()).default([]),
  round: z.number().int().min(0).default(0),
  /** The machines with a data volume. Their slots are empty if the launch of the replacement has failed. */
  slots: z.array(z.string()).default([]),
});
type Progress = z.output<typeof inputSchema>;

export async function spotInterruption(raw: unknown): Promise<void> {
  const progress = parseWatchInput(inputSchema, raw);
  const { zone } = progress;
  upsertSearchAttributes({ [SEARCH_ATTRIBUTES.zone]: [zone] });
  const { environment, bucket, interrupted, emptySlots } = await look(progress);
  const place = { zone, environment, bucket };
  const drains = drainInterruptedNodes(place, interrupted);
  const withVolume = interrupted.filter(({ hasDataVolume }) => hasDataVolume).map(({ machine }) => machine);
  progress.slots = [...new Set([...progress.slots, ...withVolume])];
  for (let [nodes, empty = []] = [interrupted, emptySlots]; nodes.length + empty.length > 0;) {
    for (const machine of empty) await fillSlot(place, machine, progress.round);
    await joinReplacements(place, nodes, progress);
    const removable = nodes.filter(
      (node) => node.hasDataVolume || progress.replaced.includes(node.instanceId),
    );
    await Promise.all(removable.map((node) => drains.get(node)!.then(() => remove(place, node))));
    const left = await look(progress);
    nodes = nodes.filter(({ instanceId }) => left.remaining.includes(instanceId));
    empty = left.emptySlots ?? [];
    if (nodes.length + empty.length === 0) return;
    await sleep(repairBackoffMs(progress.round++));
    if (isHistoryLong()) await continueAsNew(progress);
  }
}

/** Retries forever, even with expired credentials or a wrong IAM policy, because the watch does not report these nodes again. */
async function look(progress: Progress) {
  const { zone, instanceIds, slots } = progress;
  for (;;) {
    const options = { ...STATE_WRITE_ACTIVITY_OPTIONS, summary: 'checking the interrupted nodes' };
    const seen = await scheduleReadOnlyActivity['spot.look']({ zone, instanceIds, slots }, options).catch(
      activityFailureReason,
    );
    if (typeof seen !== 'string') return seen;
    await sleep('20 seconds');
    if (isHistoryLong()) await continueAsNew(progress);
  }
}

async function joinReplacements(
  place: SpotZone,
  nodes: readonly InterruptedNode[],
  { replaced, round }: Progress,
): Promise<void> {
  const lacking = nodes.filter((node) => !node.hasDataVolume && !replaced.includes(node.instanceId));
  if (lacking.length === 0) return;
  // After a failure the replacements join separately, so that a launch that EC2 rejects does not roll back the others.
  for (const batch of round === 0 ? [lacking] : lacking.map((node) => [node])) {
    const interrupted = batch.map(({ machine, instanceId, instanceType, hasNoVolumes }) => ({
      machine,
      instanceId,
      instanceType,
      hasNoVolumes,
    }));
    const input = {
      ...commonInput(place, batch),
      role: 'worker',
      interrupted,
      onFailure: 'roll-back',
      ...launchSettings(round),
    } as const;
    const result = await runChild('NodeJoin', input);
    if (result)
      replaced.push(
        ...batch.map(({ instanceId }) => instanceId).filter((id) => !result.notReplaced?.includes(id)),
      );
  }
}

function remove(place: SpotZone, node: InterruptedNode): Promise<unknown> {
  const { instanceId, terminatesAt, hasDataVolume } = node;
  const input = { ...commonInput(place, [node]), instanceId, terminatesAt, force: true };
  // A rollback of the removal would make the node schedulable again.
  return hasDataVolume
    ? runChild('NodeReplace', { ...input, onFailure: 'roll-back', ...launchSettings(0) })
    : runChild('NodeRemove', { ...input, onFailure: 'keep' });
}

const fillSlot = (place: SpotZone, machine: string, round: number): Promise<unknown> =>
  runChild('NodeReplace', {
    ...commonInput(place, [{ machine }]),
    terminatesAt: new Date().toISOString(),
    force: true,
    onFailure: 'roll-back',
    ...launchSettings(round),
  });

const commonInput = (place: SpotZone, nodes: readonly Pick<InterruptedNode, 'machine'>[]) => ({
  ...place,
  machine: nodes[0]!.machine,
  actor: zoneWatchInitiatorName(place.zone),
  reason: `spot interruption of ${nodes.map(({ machine }) => machine).join(', ')}`,
  whenHeld: 'wait' as const,
  questionDeadlineMs: HOUR,
});

const ID_PREFIXES = { NodeJoin: 'spot-join', NodeRemove: 'spot-remove', NodeReplace: 'spot-replace' };

/** Runs an operation, which records and notifies its own failure. Returns `undefined` if it fails. */
async function runChild<T extends keyof typeof ID_PREFIXES>(
  type: T,
  input: StartInput<T> & ReturnType<typeof commonInput>,
): Promise<Partial<NodeResults[T]> | undefined> {
  const workflowId = `${ID_PREFIXES[type]}-${input.zone}-${input.machine}`;
  const options = { workflowId, args: [input], parentClosePolicy: ParentClosePolicy.ABANDON };
  const result: NodeResults[T] | string = await executeChild(type, options).catch(activityFailureReason);
  return typeof result === 'string' ? undefined : { ...result };
}
