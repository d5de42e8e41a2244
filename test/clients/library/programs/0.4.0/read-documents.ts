/** A program that reads typed documents, and so relies on the forms that their fields have in this release. */
import type { ServicesFile, ZoneFile } from 'zonewright';

export const poolSizes = (zone: ZoneFile): (number | string)[] => zone.workers.map((pool) => pool.count);

export const taintKeys = (zone: ZoneFile) =>
  zone.workers.flatMap((pool) => pool.taints?.map((one) => one.key));

export const firstPort = (zone: ZoneFile): number | string | undefined => zone.network?.egress?.[0]?.port;

export function canarySteps(services: ServicesFile): readonly (number | string)[] | undefined {
  const canary = services['web']?.strategy?.canary;
  return canary ? canary.traffic_percent : undefined;
}
