import { z } from 'zod';

/** A wave of an update whose workloads have not been found healthy again. The next update checks them first. */
export const uncheckedWaveSchema = z.object({
  /** The names of the wave's new worker nodes. */
  joined: z.array(z.string()).readonly(),
  /** Which workloads were healthy before the wave: see `WorkloadBaseline`. */
  baseline: z.object({
    newestMs: z.number(),
    unhealthy: z.record(z.string(), z.tuple([z.number(), z.number()]).readonly()),
    unhealthyText: z.string(),
  }),
});
export type UncheckedWave = z.output<typeof uncheckedWaveSchema>;
