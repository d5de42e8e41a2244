import type { WorkloadBaseline } from '../../domain/zone/kubernetes/workload-baseline.ts';
import type { Operation } from '../runtime/operation.ts';

/** Long enough for every kubelet to report, and for a pod that crashes right after its start. */
const STEADY_MS = 12_000;
/** The timeout of the second wait, after the user's timeout was too short for the period. */
const CONFIRMATION_MS = 120_000;

/** The input of `workloads.healthy` in a zone. A short timeout leaves no time for the period. */
export const steadily = (baseline: WorkloadBaseline, timeoutMs: number) => ({
  ...baseline,
  steadyMs: timeoutMs >= 2 * STEADY_MS ? STEADY_MS : 0,
});

/**
 * Asks the user unless the workloads are healthy in time. If that time was too short to notice a dead node, they must then stay
 * healthy for the full period.
 */
export function waitForSteadyWorkloads(
  operation: Operation,
  baseline: WorkloadBaseline,
  waiting: { readonly what: string; readonly giveUpMs: number; readonly zone: string },
): Promise<unknown> {
  const wait = (giveUpMs: number) =>
    operation.waitFor['workloads.healthy'](steadily(baseline, giveUpMs), {
      ...waiting,
      giveUpMs,
      cancelsAtOnce: true,
    });
  return operation.skippable('these workloads', async () => {
    if ((await wait(waiting.giveUpMs)) === 'unconfirmed') await wait(CONFIRMATION_MS);
  });
}
