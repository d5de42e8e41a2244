/** Restarts a machine for the zone watch. It keeps its disks and addresses, and EC2 usually starts it on other hardware. */
import { ApplicationFailure, sleep } from '@temporalio/workflow';
import { MINUTE } from '../../domain/durations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import type { NodeReplaceResult } from '../../domain/operations/node.ts';
import type { AutomaticRepair } from '../../domain/automatic-repair.ts';
import { requireOutput } from '../../domain/plan.ts';
import type { RemovePlan } from '../../domain/plans/node/remove.ts';
import { isSpotPoolInstance } from '../../domain/plans/node/spot-nodes.ts';
import { findSuspects } from '../../domain/zone/state/down-machines.ts';
import { canListNodes } from '../../domain/zone/state/health.ts';
import { resourceRefsByStep } from '../../domain/zone/state/zone-manifest.ts';
import { instanceStep } from '../../domain/zone/steps/machine-steps.ts';
import { isTimeout } from '../runtime/failure-types.ts';
import type { Operation } from '../runtime/operation.ts';
import { readHealthUnlessSilent, readMachineStates } from './down-machine.ts';
import type { StateOfMachineToRemove } from './remove-machine.ts';

interface Input {
  readonly bucket: string;
  readonly zone: string;
  readonly repair: AutomaticRepair;
}

/** How long a machine gets to come up, unless EC2's status checks fail before. */
const BOOT_MS = 5 * MINUTE;
const MIN_BOOT_MS = 20_000;
/** EC2 gives a hung system minutes to shut down before it cuts the power. */
const STOP_MS = 10 * MINUTE;

export async function restartMachine(
  operation: Operation,
  input: Input,
  plan: RemovePlan,
  old: StateOfMachineToRemove,
): Promise<NodeReplaceResult> {
  const { machine } = plan;
  const result = sameMachineResult(plan, old);
  await operation.stops.replaceWithoutStop(`${machine} is restarted`, () =>
    old.parts.some(isSpotPoolInstance) ? reboot(operation, plan) : stopAndStart(operation, input, plan, old),
  );
  if (!input.repair.isUnchecked)
    await operation.status.whileWaiting({ what: `${machine} to work again` }, () =>
      waitUntilUp(operation, input, plan),
    );
  return { ...result, restarted: true };
}

export function sameMachineResult(
  { zone, machine, instanceId }: RemovePlan,
  { parts }: StateOfMachineToRemove,
): NodeReplaceResult {
  const same = { zone, machine, instanceId };
  const privateIp = requireOutput(resourceRefsByStep(parts), instanceStep(machine), 'privateIp');
  return { zone, joined: { ...same, privateIp }, removed: { ...same, removed: 0, evicted: 0 } };
}

/** EC2 cannot stop a one-time spot instance. */
const reboot = (operation: Operation, { machine, instanceId }: RemovePlan): Promise<void> =>
  operation.passCommitPoint(`${machine} is rebooted`, () =>
    operation.mutate['instances.reboot']({ instanceIds: [instanceId] }, `rebooting ${machine}`),
  );

async function stopAndStart(
  operation: Operation,
  { repair }: Input,
  { machine, instanceId }: RemovePlan,
  { alive }: StateOfMachineToRemove,
): Promise<void> {
  const waitUntil = (until: 'stopped' | 'running', what: string) =>
    operation.waitOrThrow['instance.state'](
      { instanceId, until },
      { what, giveUpMs: STOP_MS, then: 'the restart fails' },
    ).catch((error: unknown) => {
      throw isTimeout(error) ? notBack(machine, reasonOf(error)) : error;
    });
  // A machine that works gets the time to shut down its pods.
  const stop = { instanceId, ...(repair.isRetirement && { isGraceful: true }) };
  if (alive)
    await operation.passCommitPoint(`${machine} was stopped for its restart`, () =>
      operation.mutate['instance.switch-off'](stop, `stopping ${machine}`),
    );
  await waitUntil('stopped', `${machine} to stop`);
  await operation.mutate['instance.switch-on']({ instanceId }, `starting ${machine}`);
  await waitUntil('running', `${machine} to start`);
}

/**
 * Waits until no source in the zone misses the machine. Its status in Kubernetes alone may be from before the restart.
 *
 * @throws {ApplicationFailure} `MachineFailed`, after which the watch takes the next step
 */
async function waitUntilUp(
  operation: Operation,
  input: Input,
  { machine, role, instanceId }: RemovePlan,
): Promise<void> {
  const startedAt = Date.now();
  const seen = { ...(await readMachineStates(operation, input)), off: [], impaired: [], unregistered: [] };
  for (let delayMs = 2_000; ; delayMs = Math.min(MIN_BOOT_MS, 1.3 * delayMs)) {
    const health = await readHealthUnlessSilent(input, seen);
    const isChecked =
      role === 'border' || (health !== undefined && (role === 'director' || canListNodes(health)));
    const suspect = findSuspects(seen, health, [instanceId]).find((one) => one.instanceId === instanceId);
    if (isChecked && suspect === undefined) return;
    if (await isOutOfTime(operation, input, instanceId, Date.now() - startedAt)) {
      if (!isChecked)
        throw ApplicationFailure.nonRetryable(
          `Cannot check ${machine} after its restart: the zone does not answer`,
          'GaveUp',
        );
      throw notBack(machine, `it is silent according to ${suspect?.witnesses?.join(' and ')}`);
    }
    await sleep(delayMs, { summary: 'delay before the next check' });
    await operation.waitIfPaused();
  }
}

async function isOutOfTime(
  operation: Operation,
  input: Input,
  instanceId: string,
  waitedMs: number,
): Promise<boolean> {
  if (waitedMs >= BOOT_MS) return true;
  if (waitedMs < Math.max(MIN_BOOT_MS, input.repair.afterMs)) return false;
  return (await readMachineStates(operation, input)).impaired?.includes(instanceId) === true;
}

const notBack = (machine: string, because: string): ApplicationFailure =>
  ApplicationFailure.nonRetryable(
    `${machine} has not come back from its restart: ${because}`,
    'MachineFailed',
  );
