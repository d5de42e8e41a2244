/** Reads what EC2 and a border report about a machine that may be down, and cuts off one that hangs. */
import { ActivityCancellationType } from '@temporalio/workflow';
import type { RemovePlan } from '../../domain/plans/node/remove.ts';
import { isSpotPoolInstance } from '../../domain/plans/node/spot-nodes.ts';
import { HEALTH_CHECK_MS_PER_MACHINE, type ClusterHealth } from '../../domain/zone/state/health.ts';
import type { MachineStates } from '../../domain/zone/state/witnesses.ts';
import { scheduleReadOnlyActivity } from '../runtime/activities.ts';
import type { Operation } from '../runtime/operation.ts';
import { unlessFailing } from './drain.ts';
import type { StateOfMachineToRemove } from './remove-machine.ts';

interface Place {
  readonly bucket: string;
  readonly zone: string;
}

export const readMachineStates = (operation: Operation, { bucket, zone }: Place): Promise<MachineStates> =>
  operation.read['machines.watch']({ bucket, zone, limitMs: 0 }, 'reading the instance states from EC2');

/** A health check takes up to eight seconds if its probes time out. */
const BORDER_ANSWERS_MS = 12_000;

/** Returns `undefined` if no border answers soon. */
export const readHealthUnlessSilent = (
  { zone }: Place,
  { directors = [], machines }: MachineStates,
): Promise<ClusterHealth | undefined> =>
  unlessFailing(
    scheduleReadOnlyActivity['cluster.watch'](
      { directors, limitMs: 0 },
      {
        scheduleToCloseTimeout: BORDER_ANSWERS_MS + machines * HEALTH_CHECK_MS_PER_MACHINE,
        cancellationType: ActivityCancellationType.TRY_CANCEL,
        summary: 'checking the health of the zone from a border',
      },
      zone,
    ),
  );

/** Stops an unresponsive machine, so that its workloads cannot keep running next to their replacements. */
export async function stopMachine(
  operation: Operation,
  { instanceId, machine }: RemovePlan,
  { parts }: Pick<StateOfMachineToRemove, 'parts'>,
): Promise<void> {
  // EC2 cannot stop a one-time spot instance.
  if (parts.some(isSpotPoolInstance))
    return operation.passCommitPoint(`${machine} is terminated`, () =>
      operation.mutate['instance.terminate']({ instanceId }, `terminating ${machine}`),
    );
  await operation.passCommitPoint(`${machine} is stopped`, () =>
    operation.mutate['instance.switch-off']({ instanceId }, `stopping ${machine}`),
  );
  await operation.waitFor['instance.state']({ instanceId, until: 'stopped' }, { what: `${machine} to stop` });
}
