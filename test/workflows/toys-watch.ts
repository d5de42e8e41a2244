/** The real zone watch, with stubs for the operations that it starts. */
import { ApplicationFailure, condition, defineSignal, setHandler } from '@temporalio/workflow';
import type { StartInput } from '../../domain/operations.ts';

export { zoneWatch as ZoneWatch } from '../../workflows/zone/zone-watch.ts';

export async function NodeReplace({ machine }: StartInput<'NodeReplace'>): Promise<void> {
  let mayEnd = machine !== 'director-0';
  setHandler(defineSignal('end'), () => void (mayEnd = true));
  await condition(() => mayEnd);
  if (machine === 'border-0') throw ApplicationFailure.nonRetryable('no capacity', 'Conflict');
}

export async function EtcdRestore({ zone }: StartInput<'EtcdRestore'>): Promise<void> {
  if (zone === 'zone10') throw ApplicationFailure.nonRetryable('it has no proven backup', 'InvalidInput');
}

export async function CheckDrift(): Promise<void> {}
