import { whyTrafficBlocksZoneDestroy, type EnvironmentRecord } from '../../environment.ts';
import { ZonewrightError } from '../../errors.ts';
import { canonicalJson, sha256Hex } from '../../hash.ts';
import type { Kind } from '../../resources/index.ts';
import type { ZoneManifest } from '../../zone/state/zone-manifest.ts';

/** A zone that has no manifest, identified by the values of its AWS tags. */
export interface ZoneWithoutManifest {
  readonly zone: string;
  readonly environment: string;
}

/** An AWS resource that has the zone's tags. */
export interface TaggedResource {
  readonly kind: Kind;
  readonly id: string;
  /** The operation that created the resource, according to the resource's tags. */
  readonly operation?: string;
}

/** The tagged resources that a wipe deletes. */
export interface WipePlan {
  readonly count: number;
  /** The resources to delete, truncated so that the list fits into a workflow history. */
  readonly shown: readonly TaggedResource[];
  readonly hash: string;
}

const SHOWN = 150;

export const planWipe = (zone: string, found: readonly TaggedResource[]): WipePlan => {
  const all = found.map(({ kind, id }) => `${kind} ${id}`).toSorted();
  const hash = sha256Hex(canonicalJson({ wipe: zone, all }));
  return { count: found.length, shown: found.slice(0, SHOWN), hash };
};

/**
 * @throws {ZonewrightError} `Conflict` if the zone still has a manifest, or the environment's DNS records point at it
 */
export function assertZoneWipeable(
  zone: string,
  manifest: Pick<ZoneManifest, 'state'> | undefined,
  record: EnvironmentRecord | undefined,
): void {
  const refuse = (why: string) => new ZonewrightError('Conflict', `Cannot wipe zone "${zone}": ${why}`);
  const promoted = whyTrafficBlocksZoneDestroy(zone, record);
  if (promoted !== undefined) throw refuse(promoted);
  if (manifest !== undefined && manifest.state !== 'destroyed')
    throw refuse(
      `it still has a zone manifest that tracks its resources; use "zonewright zone destroy ${zone}" instead`,
    );
}
