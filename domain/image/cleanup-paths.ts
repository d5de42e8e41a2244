/** Where a machine unpacks a recipe and runs its install script. Not in /run, which Debian mounts with noexec. */
export const INSTALL_FOLDER = '/var/lib/zonewright-install';

/**
 * Shell globs of the files to delete before creating an image, so that its machines share no host keys or other
 * identity.
 */
export const CLEANED_PATHS = [
  '/etc/ssh/ssh_host_*',
  '/root/.ssh/authorized_keys',
  '/home/*/.ssh/authorized_keys',
  '/root/.bash_history',
  '/home/*/.bash_history',
  '/var/lib/apt/lists/*[Pp]ackages*',
  '/var/lib/apt/lists/*InRelease',
  '/var/lib/cloud/instance',
  '/var/lib/cloud/instances',
  '/var/lib/dhcp/*.leases',
  '/var/log/journal/*',
  '/var/log/cloud-init*.log',
  '/var/lib/systemd/random-seed',
  '/etc/zonewright/machine.json',
  INSTALL_FOLDER,
];

/** Paths that the builder overwrites, or that each boot recreates. A folder includes its contents. */
const RECREATED = [
  '/etc/machine-id',
  '/etc/hostname',
  '/var/lib/dbus/machine-id',
  '/etc/zonewright/image.json',
  '/dev',
  '/proc',
  '/run',
  '/sys',
  '/tmp',
  '/var/lock',
  '/var/run',
];

const REMOVED = new RegExp(`^(${[...CLEANED_PATHS, ...RECREATED].map(asExpression).join('|')})(/|$)`);

function asExpression(pattern: string): string {
  return pattern.replaceAll('.', '\\.').replaceAll('*', '[^/]*');
}

/** True if a file that a recipe puts at this path still exists on a machine booted from the image. */
export const pathSurvivesImageCleanup = (path: string): boolean => !REMOVED.test(path);
