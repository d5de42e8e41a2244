/** Remembers a wave until its workloads are healthy, so that repeating a stopped update does not break more of them. */
import { MINUTE } from '../../domain/durations.ts';
import type { InputOf } from '../../domain/operations.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import type { UncheckedWave } from '../../domain/zone/state/unchecked-wave.ts';
import { waitForSteadyWorkloads } from '../shared/steady-workloads.ts';
import type { Operation } from '../runtime/operation.ts';
import { readPlanSection } from '../runtime/plan.ts';

type Input = InputOf<'UpdateZone'>;

/** Writes the wave to the zone manifest or, without `wave`, removes it. */
export const recordUncheckedWave = (
  operation: Operation,
  { bucket, zone }: Input,
  wave?: UncheckedWave,
): Promise<void> =>
  operation.mutate['manifest.wave'](
    {
      bucket,
      key: manifestKey(zone),
      operation: operation.id,
      at: new Date().toISOString(),
      ...(wave && { wave }),
    },
    wave ? 'recording which workloads are healthy' : 'recording that the workloads are checked',
  );

/** The workloads have had since the earlier update to recover, so the user is asked soon. */
const RECHECK_MS = MINUTE / 2;

/** Asks the user if a workload has not recovered from the last wave of an earlier update. */
export async function checkEarlierWave(
  operation: Operation,
  { zone, healthTimeoutMs = RECHECK_MS }: Input,
): Promise<void> {
  const { baseline } = await readPlanSection(operation, 'UpdateZone', 'uncheckedWave');
  const giveUpMs = Math.min(healthTimeoutMs, RECHECK_MS);
  const what = 'the workloads to recover from the earlier update';
  await waitForSteadyWorkloads(operation, baseline, { what, giveUpMs, zone });
}
