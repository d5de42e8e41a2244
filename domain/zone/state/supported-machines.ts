/** zonewright supports the machines and images of this release and of the previous one. */
import { isOlderRelease, PREVIOUS_RELEASE, ZONEWRIGHT_VERSION } from '../../release.ts';

export interface MachineRelease {
  readonly machine: string;
  readonly role: string;
  /** Null for a host outside EC2. */
  readonly imageId: string | null;
  /** Null if it is unknown. */
  readonly release: string | null;
}

/** The releases that a zone runs, and the release that its next machine would run. */
export interface ZoneReleases {
  readonly zone: string;
  /** Includes stopped and lost machines, because the zone manifest lists them until they are replaced. */
  readonly machines: readonly MachineRelease[];
  readonly imageId: string;
  /** Undefined if the image has no zonewright tags, like a copy. Its machines then report their release. */
  readonly imageRelease: string | undefined;
}

/** Whether a machine or an image of this release is unsupported. An unknown release is. */
export const isTooOld = (release: string | null): boolean =>
  release === null || isOlderRelease(release, PREVIOUS_RELEASE);

export const tooOldMachines = (machines: readonly MachineRelease[]): MachineRelease[] =>
  machines.filter(({ release }) => isTooOld(release));

/** Names a few of the machines with their releases, such as `border-0 (0.6.0), worker-0 (unknown) and 3 more`. */
function machinesText(machines: readonly MachineRelease[]): string {
  const named = machines.slice(0, 5).map(({ machine, release }) => `${machine} (${release ?? 'unknown'})`);
  const others = machines.length - named.length;
  return `${named.join(', ')}${others > 0 ? ` and ${others} more` : ''}`;
}

/** Says which of a zone's machines are too old, whether its image is, and what to do. Undefined if all are supported. */
export function tooOldText({ zone, machines, imageId, imageRelease }: ZoneReleases): string | undefined {
  const old = tooOldMachines(machines);
  const hasOldImage = imageRelease !== undefined && isTooOld(imageRelease);
  if (old.length === 0 && !hasOldImage) return undefined;
  const names = [
    ...(old.length > 0 ? [machinesText(old)] : []),
    ...(hasOldImage ? [`the image ${imageId} (${imageRelease})`] : []),
  ];
  const hosts = old.some((machine) => machine.imageId === null)
    ? '. Remove each old host outside EC2, and join it again'
    : '';
  return `zonewright ${ZONEWRIGHT_VERSION} supports only machines and images of ${PREVIOUS_RELEASE} or later, but ${zone} has ${names.join(', and ')}. With zonewright ${PREVIOUS_RELEASE}, run "zonewright migrate ${zone}" and then "zonewright zone update FILE --image"${hosts}`;
}
