/** zonewright supports the machines and images of this release and of the previous one. */
import { InvalidInput, ZonewrightError } from '../../errors.ts';
import { imageEncryptionProblem } from '../../image/encryption-support.ts';
import type { OperationType } from '../../operations.ts';
import { zonewrightVersionOfImage, type Tags } from './releases.ts';
import { isOlderRelease, PREVIOUS_RELEASE, ZONEWRIGHT_VERSION } from '../../release.ts';

/** The fixes of a release, such as 0.8.1, count as that release. */
const THIS_RELEASE = ZONEWRIGHT_VERSION.replace(/^(\d+\.\d+)\..*/, '$1.0');

export interface MachineRelease {
  readonly machine: string;
  readonly role: string;
  /** Null for a host outside EC2. */
  readonly imageId: string | null;
  /** Null if it is unknown. */
  readonly release: string | null;
}

/** The releases that a zone runs, and the release that its next machine would run. */
export interface ZoneReleases<Machine extends MachineRelease = MachineRelease> {
  readonly zone: string;
  /** Includes stopped and lost machines, because the zone manifest lists them until they are replaced. */
  readonly machines: readonly Machine[];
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

export const zoneMigrationCommandLine = (zone: string): string => `zonewright migrate ${zone}`;

const SUPPORTED = `zonewright ${ZONEWRIGHT_VERSION} supports only machines and images of ${PREVIOUS_RELEASE} or later`;

type ZoneMachines = Pick<ZoneReleases, 'zone' | 'machines'> & Partial<ZoneReleases>;

/** Says which of a zone's machines are too old, and whether its image is. Undefined if all are supported. */
function tooOldProblem({ zone, machines, imageId, imageRelease }: ZoneMachines): string | undefined {
  const old = tooOldMachines(machines);
  const names = [
    ...(old.length > 0 ? [machinesText(old)] : []),
    ...(imageRelease !== undefined && isTooOld(imageRelease)
      ? [`the image ${imageId} (${imageRelease})`]
      : []),
  ];
  return names.length === 0 ? undefined : `${SUPPORTED}, but ${zone} has ${names.join(', and ')}`;
}

function replacementCommands({ zone, machines }: ZoneMachines): string {
  const commands = `"${zoneMigrationCommandLine(zone)}" and then "zonewright zone update FILE --image"`;
  const hasOldHost = tooOldMachines(machines).some(({ imageId }) => imageId === null);
  return hasOldHost ? `${commands}. Remove each old host outside EC2, and join it again` : commands;
}

/** Says what must be replaced before an upgrade to this release, and how. Undefined if the zone is ready. */
export function tooOldText(releases: ZoneReleases): string | undefined {
  const problem = tooOldProblem(releases);
  return problem && `${problem}. With zonewright ${PREVIOUS_RELEASE}, run ${replacementCommands(releases)}`;
}

/** These operations back up, migrate or destroy a zone, or need none of its machines. They run whatever the zone has. */
const UNCHECKED_OPERATIONS: readonly OperationType[] = [
  'AdoptZone',
  'BakeAmi',
  'CheckDrift',
  'CleanUp',
  'CreateZone',
  'DestroyZone',
  'EtcdBackupRestore',
  'MigrateZone',
  'NodeRoll',
  'PromoteZone',
  'ProveBackup',
  'RecoverZone',
  'RecoveryDrill',
  'WipeZone',
];

/** These operations scale and repair a zone, and so they also run under a border of the previous release. */
const REPAIRS: readonly OperationType[] = [
  'EtcdRestore',
  'MaintainEtcd',
  'NodeJoin',
  'NodeRemove',
  'NodeReplace',
  'RestoreObjects',
];

/** These operations rid a zone of directors and worker nodes that are too old, once `migrate` has replaced its borders. */
const REPLACEMENTS: readonly OperationType[] = [
  'EtcdRestore',
  'NodeJoin',
  'NodeRemove',
  'NodeReplace',
  'UpdateZone',
];

/** Such an operation may call only those activities of a border that the previous release has too. */
export const runsUnderPreviousBorder = (type: OperationType): boolean =>
  UNCHECKED_OPERATIONS.includes(type) || REPAIRS.includes(type);

/** Which of a zone's machines must be supported for an operation to start. */
export function machinesToCheck(type: OperationType): 'none' | 'borders' | 'all' {
  if (UNCHECKED_OPERATIONS.includes(type)) return 'none';
  return REPLACEMENTS.includes(type) ? 'borders' : 'all';
}

/** All borders poll the same task queue, so a single one decides what the zone can do. */
function previousBorderProblem({ zone, machines }: ZoneMachines): string | undefined {
  const border = machines.find(
    ({ role, release }) => role === 'border' && release !== null && isOlderRelease(release, THIS_RELEASE),
  );
  return (
    border &&
    `${border.machine} runs zonewright ${border.release}, so ${zone} can only be backed up, scaled and repaired. Run "${zoneMigrationCommandLine(zone)}"`
  );
}

function unsupportedProblem(releases: ZoneMachines): string | undefined {
  const problem = tooOldProblem(releases);
  return problem && `${problem}. Run ${replacementCommands(releases)}`;
}

/** Says why some operations are refused in a zone, and what to do. Undefined if none is. */
export const outdatedZoneText = (releases: ZoneMachines): string | undefined =>
  unsupportedProblem(releases) ?? previousBorderProblem(releases);

/**
 * @param releases has the machines that `machinesToCheck` names for the operation
 * @throws {ZonewrightError} `Conflict` if a machine or the zone's image is too old for the operation
 */
export function assertReleasesAllow(type: OperationType, releases: ZoneReleases): void {
  const { zone } = releases;
  const problem = runsUnderPreviousBorder(type) ? unsupportedProblem(releases) : outdatedZoneText(releases);
  if (problem === undefined) return;
  throw new ZonewrightError('Conflict', `Cannot run ${type} on zone "${zone}": ${problem}`, {
    details: { zone },
  });
}

function olderImageProblem(imageId: string, tags: Tags, oldest: string): string | undefined {
  const release = zonewrightVersionOfImage(tags);
  if (release === undefined || !isOlderRelease(release, oldest)) return undefined;
  return `an image of zonewright ${oldest} or later: ${imageId} was baked by ${release}. Name a recipe instead, such as builtin:zone, or bake one with "zonewright image bake"`;
}

/** Returns the "expected" text of a validation error if an image's tags show that it is too old. */
export const tooOldImageProblem = (imageId: string, tags: Tags): string | undefined =>
  olderImageProblem(imageId, tags, PREVIOUS_RELEASE);

/**
 * A recovery, a drill and a blue-green upgrade start services in their new zone, which needs a border of this release.
 * Returns the "expected" text of a validation error if an image's tags show an older one.
 */
export const imageWithoutServicesProblem = (imageId: string, tags: Tags = {}): string | undefined =>
  olderImageProblem(imageId, tags, THIS_RELEASE);

/** @throws {InvalidInput} if an operation could not start services in a new zone with this image */
export function assertImageStartsServices(zone: string, imageId: string, tags: Tags | undefined): void {
  const expected = imageWithoutServicesProblem(imageId, tags);
  if (expected !== undefined)
    throw new InvalidInput(`zone "${zone}"`, [{ path: 'image', value: imageId, expected }]);
}

/** @throws {InvalidInput} if a machine that boots one of the images could not join the zone */
export function assertImagesSupported(
  zone: string,
  images: ReadonlyMap<string, Tags>,
  encryptsSecrets: boolean,
): void {
  const issues = [...images].flatMap(([id, tags]) => {
    const expected =
      tooOldImageProblem(id, tags) ?? (encryptsSecrets ? imageEncryptionProblem(id, tags) : undefined);
    return expected === undefined ? [] : [{ path: 'image', value: id, expected }];
  });
  if (issues.length > 0) throw new InvalidInput(`zone "${zone}"`, issues);
}
