/** Drift: differences between a zone's manifest and its resources in AWS. */
import { resources, type Kind } from '../../resources/index.ts';

export interface ResourceDrift {
  /** `missing`: in the manifest but not in AWS. `stray`: has the zone's tags but is not in the manifest. */
  readonly change: 'missing' | 'changed' | 'stray';
  readonly kind: Kind;
  readonly step?: string | undefined;
  /** Absent if the creation of the resource never finished. */
  readonly id?: string | undefined;
  /** How the resource differs from the manifest, one sentence per difference. */
  readonly how: readonly string[];
}

export interface Drift {
  readonly zone: string;
  /** Number of resources that were compared with AWS. */
  readonly compared: number;
  /** Number of resources that differ. `differences` may list only the first ones. */
  readonly differing: number;
  readonly differences: readonly ResourceDrift[];
  /** The schedules and the watch that the zone file asks for and Temporal lacks. Absent if none is missing. */
  readonly warnings?: readonly string[];
}

const MARKS = { missing: '−', changed: '~', stray: '+' };

export const driftText = (drift: Drift): string =>
  [resourcesText(drift), ...(drift.warnings ?? []).map((text) => `warning: ${text}`)].join('\n');

/** Renders the drift as a diff from the manifest to AWS. */
function resourcesText({ zone, compared, differing, differences }: Drift): string {
  if (differing === 0) return `${zone} matches its zone manifest: ${compared} resources compared`;
  return [
    `${zone} differs from its zone manifest in ${differing} of ${compared} resources`,
    ...differences.flatMap(({ change, kind, step, id, how }) => [
      [MARKS[change], step, `(${[resources[kind].noun, id ?? []].flat().join(' ')})`]
        .filter(Boolean)
        .join(' '),
      ...how.map((line) => `    ${line}`),
    ]),
    ...(differing > differences.length ? [`and ${differing - differences.length} more`] : []),
  ].join('\n');
}
