/** The real zone watch, with stubs for the operations that it starts. */
import { ApplicationFailure, condition, defineSignal, setHandler } from '@temporalio/workflow';
import type { StartInput } from '../../domain/operations.ts';
import { WITHDRAW_SIGNAL } from '../../domain/automatic-repair.ts';

export { zoneWatch as ZoneWatch } from '../../workflows/zone/zone-watch.ts';

export async function NodeReplace({ machine, doubt }: StartInput<'NodeReplace'>): Promise<string> {
  let isWithdrawn = false;
  setHandler(defineSignal(WITHDRAW_SIGNAL), () => void (isWithdrawn = true));
  await condition(() => machine !== 'director-0' && (doubt === undefined || isWithdrawn));
  if (machine === 'border-0')
    throw ApplicationFailure.nonRetryable('InsufficientInstanceCapacity: none', 'CloudRefused');
  return isWithdrawn ? 'withdrawn' : 'done';
}

export async function EtcdRestore({ zone }: StartInput<'EtcdRestore'>): Promise<void> {
  if (zone === 'zone10') throw ApplicationFailure.nonRetryable('it has no proven backup', 'InvalidInput');
}

export async function CheckDrift(): Promise<void> {}
