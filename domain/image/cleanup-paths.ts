/** Where a machine unpacks a recipe and runs its install script. Not in /run, which Debian mounts with noexec. */
export const INSTALL_FOLDER = '/var/lib/zonewright-install';

/** What of a builder is in no image, so that no two machines of one image are taken for one. Patterns as shells have them. */
export const CLEANED = [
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

/** Written by the builder itself, or anew at each boot; of folders all that is in them. */
const ANEW = [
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

const REMOVED = new RegExp(`^(${[...CLEANED, ...ANEW].map(asExpression).join('|')})(/|$)`);

function asExpression(pattern: string): string {
  return pattern.replaceAll('.', '\\.').replaceAll('*', '[^/]*');
}

/** Whether a file that a recipe puts at this path is still there when a machine boots from the image. */
export const isKept = (path: string): boolean => !REMOVED.test(path);
