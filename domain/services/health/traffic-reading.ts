/** What the routers do with a service's old and new version. The border reports it to clients in heartbeat details. */
import { z } from 'zod';
import { requestCountSchema } from '../../discovery/values.ts';

const versionSchema = z.object({
  /** The instances that are registered in service discovery, including those on standby. */
  instances: z.number(),
  /** The sum of the instances' HAProxy weights. */
  weight: z.number(),
  /** Since the roll began. Absent if the routers do not count this roll's requests. */
  count: requestCountSchema.optional(),
  /** The requests since the first reading with the current weights. */
  recentRequests: z.number(),
});
export type VersionTraffic = z.output<typeof versionSchema>;

export const trafficReadingSchema = z.object({
  service: z.string(),
  /** In epoch milliseconds. */
  at: z.number(),
  old: versionSchema,
  next: versionSchema,
});
export type TrafficReading = z.output<typeof trafficReadingSchema>;
