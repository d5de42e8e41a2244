import { leadsTo, type EnvironmentRecord } from '../../environment.ts';
import { ZonewrightError } from '../../errors.ts';
import { canonicalJson, sha256Hex } from '../../hash.ts';
import type { Kind } from '../../resources/index.ts';
import type { ZoneManifest } from '../state/manifest.ts';

/** Where tags are looked for. */
export interface LostZone {
  readonly zone: string;
  readonly environment: string;
}

/** Something that bears the tags of a zone. */
export interface Tagged {
  readonly kind: Kind;
  readonly id: string;
  /** Operation that made it, as its tags say. */
  readonly operation?: string;
}

/** All that bears the tags of a zone, as a person approves its removal. */
export interface WipePlan {
  readonly count: number;
  /** As many as a history may carry. */
  readonly shown: readonly Tagged[];
  readonly hash: string;
}

const SHOWN = 150;

export const planWipe = (zone: string, found: readonly Tagged[]): WipePlan => {
  const all = found.map(({ kind, id }) => `${kind} ${id}`).toSorted();
  const hash = sha256Hex(canonicalJson({ wipe: zone, all }));
  return { count: found.length, shown: found.slice(0, SHOWN), hash };
};

/** @throws {ZonewrightError} `Conflict` for a zone that its manifest knows, or that names of the environment lead to */
export function mustBeLost(
  zone: string,
  manifest: Pick<ZoneManifest, 'state'> | undefined,
  record: EnvironmentRecord | undefined,
): void {
  const refuse = (why: string) => new ZonewrightError('Conflict', `Cannot wipe zone "${zone}": ${why}`);
  const promoted = leadsTo(zone, record);
  if (promoted !== undefined) throw refuse(promoted);
  if (manifest !== undefined && manifest.state !== 'destroyed')
    throw refuse(
      `its manifest is there, by which "zonewright zone destroy ${zone}" takes away what is its own`,
    );
}
