import type { WorkloadBaseline } from '../../domain/zone/kubernetes/workload-baseline.ts';

/** Long enough for every kubelet to report, and for a pod that crashes right after its start. */
const STEADY_MS = 12_000;
/** Long enough for Kubernetes to mark a silent node as not ready, which takes up to 55 seconds. */
const WITHOUT_LEASES_MS = 60_000;

/** The input of `workloads.healthy` in a zone. A short timeout leaves no time for the period. */
export const steadily = (baseline: WorkloadBaseline, timeoutMs: number) => ({
  ...baseline,
  steadyMs: timeoutMs >= 2 * STEADY_MS ? STEADY_MS : 0,
  ...(timeoutMs >= 2 * WITHOUT_LEASES_MS && { withoutLeasesMs: WITHOUT_LEASES_MS }),
});
