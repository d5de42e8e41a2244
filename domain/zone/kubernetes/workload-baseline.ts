import { z } from 'zod';

/** Which workloads were healthy before a drain. A list of all workloads could exceed Temporal's payload limit. */
export const workloadBaselineSchema = z.object({
  /** When the newest workload was created, by the API server's clock. */
  newestMs: z.number(),
  /** The ready and the wanted pods of each unhealthy workload, by a short hash of its name. */
  unhealthy: z.record(z.string(), z.tuple([z.number(), z.number()]).readonly()),
  /** Names the first unhealthy workloads for the user. */
  unhealthyText: z.string(),
  /** The largest workloads of the kinds that operators define, with their ready pods. */
  custom: z
    .array(
      z.object({
        apiVersion: z.string(),
        kind: z.string(),
        namespace: z.string(),
        name: z.string(),
        ready: z.number(),
      }),
    )
    .optional(),
});
export type WorkloadBaseline = z.output<typeof workloadBaselineSchema>;
