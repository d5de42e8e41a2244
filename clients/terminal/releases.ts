/** The releases of a zone's machines, as `zone show` and `zone health` print them. */
import {
  zoneMigrationCommandLine,
  operationsUnsupportedByBorder,
} from '../../domain/zone/state/border-needs.ts';
import type { MachineZonewrightVersion } from '../../domain/zone/state/releases.ts';
import { formatTable } from '../../planning/text/table.ts';

/** Formats a table of the zonewright release on each group of similar machines, then warns of outdated borders. */
export function machineReleaseTableLines(
  zone: string,
  releases: readonly MachineZonewrightVersion[],
): string[] {
  const groups = Map.groupBy(releases, ({ role, release, imageId, agents, activities }) =>
    JSON.stringify([role, release, imageId, agents, activities]),
  );
  const rows = [...groups.values()].flatMap(([first, ...others]) => {
    if (first === undefined) return [];
    const { machine, release, imageId, activities, agents } = first;
    const machines =
      others.length > 2
        ? `${machine} and ${others.length} more`
        : [first, ...others].map((each) => each.machine).join(', ');
    return [
      [
        machines,
        release,
        imageId ?? '',
        String(activities?.length ?? ''),
        agents?.join(' ') ?? 'not recorded',
      ],
    ];
  });
  if (rows.length === 0) return [];
  const head = ['machines', 'zonewright', 'image', 'activities', 'agents'];
  return ['', formatTable(head, rows), ...releases.flatMap((each) => tooOld(zone, each) ?? [])];
}

function tooOld(zone: string, border: MachineZonewrightVersion): string | undefined {
  const refused = border.role === 'border' ? operationsUnsupportedByBorder(border) : [];
  if (refused.length === 0) return undefined;
  return `${border.machine} runs a zonewright version that is too old for ${refused.join(', ')}: run "${zoneMigrationCommandLine(zone)}"`;
}
