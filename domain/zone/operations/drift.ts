/** How what is there of a zone differs from its manifest. */
import { resources, type Kind } from '../../resources/index.ts';

export interface Difference {
  /** `missing`: in the manifest alone. `stray`: it bears the zone's tags and is in no manifest. */
  readonly change: 'missing' | 'changed' | 'stray';
  readonly kind: Kind;
  readonly step?: string | undefined;
  /** Absent for what was only begun. */
  readonly id?: string | undefined;
  /** A sentence each. */
  readonly how: readonly string[];
}

export interface Drift {
  readonly zone: string;
  /** Parts that AWS was asked about. */
  readonly compared: number;
  /** How many differ; the first of them are named. */
  readonly differing: number;
  readonly differences: readonly Difference[];
}

const MARKS = { missing: '−', changed: '~', stray: '+' };

/** As a diff from the manifest to what is there. */
export function driftText({ zone, compared, differing, differences }: Drift): string {
  if (differing === 0) return `${zone} is as its manifest says: ${compared} parts compared`;
  return [
    `${zone} differs from its manifest in ${differing} of ${compared} parts`,
    ...differences.flatMap(({ change, kind, step, id, how }) => [
      [MARKS[change], step, `(${[resources[kind].noun, id ?? []].flat().join(' ')})`]
        .filter(Boolean)
        .join(' '),
      ...how.map((line) => `    ${line}`),
    ]),
    ...(differing > differences.length ? [`and ${differing - differences.length} more`] : []),
  ].join('\n');
}
