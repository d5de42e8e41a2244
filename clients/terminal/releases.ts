/** The releases of a zone's machines, as `zone show` and `zone health` print them. */
import type { MachineZonewrightVersion } from '../../domain/zone/state/releases.ts';
import { formatTable } from '../../planning/text/table.ts';
import { outdatedZoneText } from '../../domain/zone/state/supported-machines.ts';

/** Formats a table of the zonewright release on each group of similar machines, then warns of outdated machines. */
export function machineReleaseTableLines(
  zone: string,
  releases: readonly MachineZonewrightVersion[],
): string[] {
  const groups = Map.groupBy(releases, ({ role, release, imageId, agents }) =>
    JSON.stringify([role, release, imageId, agents]),
  );
  const rows = [...groups.values()].flatMap(([first, ...others]) => {
    if (first === undefined) return [];
    const { machine, release, imageId, agents } = first;
    const machines =
      others.length > 2
        ? `${machine} and ${others.length} more`
        : [first, ...others].map((each) => each.machine).join(', ');
    return [[machines, release ?? 'unknown', imageId ?? '', agents?.join(' ') ?? 'not recorded']];
  });
  if (rows.length === 0) return [];
  const head = ['machines', 'zonewright', 'image', 'agents'];
  const outdated = outdatedZoneText({ zone, machines: releases });
  return ['', formatTable(head, rows), ...(outdated === undefined ? [] : [outdated])];
}
