import { z } from 'zod';

/**
 * `environment.json` in the zone store: the zone that the environment's DNS records point at. Fields are never
 * repurposed.
 */
export const environmentRecordSchema = z.object({
  format: z.literal(1),
  /** The zone that was promoted last; absent if the records point at no zone. */
  promoted: z.string().min(1).optional(),
  /** The percentage of DNS traffic per zone, if the records point at several. */
  shares: z.record(z.string(), z.number()).optional(),
  /** The promotion that is in progress. The environment's DNS records might already point at its zone. */
  promotion: z.object({ zone: z.string().min(1), operation: z.string().min(1) }).optional(),
  updatedAt: z.iso.datetime(),
});
export type EnvironmentRecord = z.output<typeof environmentRecordSchema>;

export const ENVIRONMENT_KEY = 'environment.json';

/** Why a zone cannot be destroyed while the environment's DNS records point at it; `undefined` if they do not. */
export function whyTrafficBlocksZoneDestroy(
  zone: string,
  record: EnvironmentRecord | undefined,
): string | undefined {
  if (record?.promoted === zone) return "it is the promoted zone: the environment's DNS records point at it";
  const share = record?.shares?.[zone];
  if (share !== undefined) return `the environment's DNS records send ${share} % of traffic to it`;
  if (record?.promotion?.zone !== zone) return undefined;
  return `the environment's DNS records may point at this zone, because operation "${record.promotion.operation}" began to promote it`;
}
