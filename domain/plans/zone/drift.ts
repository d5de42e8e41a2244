/** Drift: differences between a zone's manifest and its resources in AWS. */
import { resources } from '../../resources/index.ts';
import type { Drift } from '../../operations/zone.ts';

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
