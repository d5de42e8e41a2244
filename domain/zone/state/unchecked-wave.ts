import { z } from 'zod';
import { workloadBaselineSchema } from '../kubernetes/workload-baseline.ts';

/** A wave of an update whose workloads have not been found healthy again. The next update checks them first. */
export const uncheckedWaveSchema = z.object({
  /** The names of the wave's new worker nodes. */
  joined: z.array(z.string()).readonly(),
  /** Which workloads were healthy before the wave. */
  baseline: workloadBaselineSchema,
});
export type UncheckedWave = z.output<typeof uncheckedWaveSchema>;
