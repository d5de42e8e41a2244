/** Starts a machine as a systemd-nspawn container, with a prepared network namespace and its image as the root. */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { createHash } from 'node:crypto';
import { closeSync, openSync } from 'node:fs';
import { overlayOptions } from './disk.ts';
import type { MachineDisk } from './disk.ts';
import type { MachineSpec } from './model.ts';
import type { VolumesAttachedAtBoot } from './volumes.ts';

/**
 * The shell script that starts a machine. $1 is its cgroups, one per line. $2 and $3 are the mount options and
 * mount point of its root file system. The remaining arguments go to systemd-nspawn.
 * The root is mounted in a private mount namespace, so it is unmounted whenever the machine's processes exit.
 */
const LAUNCH = `set -e
printf '%s\\n' "$1" | while read -r group; do [ -z "$group" ] || echo $$ >"$group/cgroup.procs"; done
shift
exec unshare --mount --propagation private sh -ec 'mount -t overlay overlay -o "$1" "$2"; shift 2; exec systemd-nspawn "$@"' sh "$@"`;

/** Exit status of nspawn when the machine requests a reboot. */
export const NSPAWN_REBOOT_EXIT_CODE = 133;

export function launchMachine(
  spec: MachineSpec,
  disk: MachineDisk,
  cgroups: readonly string[],
  namespace: string,
  { devices, links }: VolumesAttachedAtBoot,
  nspawnOptions: readonly string[] = [],
): ChildProcess {
  const log = openSync(disk.console, 'w', 0o600);
  try {
    const args = [
      cgroups.join('\n'),
      overlayOptions(disk, spec.layers),
      disk.root,
      ...nspawnArguments(spec, disk, namespace),
      ...devices.map((device) => `--bind=${device}`),
      `--setenv=SANDBOX_DEVICE_LINKS=${links.join(' ')}`,
      ...nspawnOptions,
    ];
    return spawn('sh', ['-c', LAUNCH, 'sh', ...args], {
      stdio: ['ignore', log, log],
      env: { PATH: process.env['PATH'], SYSTEMD_NSPAWN_API_VFS_WRITABLE: '1' },
      // A separate session, so that Ctrl-C in the terminal reaches only the parent process.
      detached: true,
    });
  } finally {
    closeSync(log);
  }
}

function nspawnArguments(spec: MachineSpec, disk: MachineDisk, namespace: string): readonly string[] {
  return [
    '--quiet',
    `--directory=${disk.root}`,
    `--machine=${spec.instanceId}`,
    `--uuid=${machineUuid(spec.instanceId)}`,
    `--hostname=${spec.hostname}`,
    `--network-namespace-path=${namespace}`,
    `--bind=${disk.containerd}:/var/lib/containerd`,
    '--bind=/dev/kmsg',
    // Hide the host's interfaces. cloud-init fails if one disappears while it enumerates them.
    '--tmpfs=/sys/class/net',
    '--register=no',
    '--keep-unit',
    '--boot',
    '--capability=all',
    '--system-call-filter=@known',
    '--resolv-conf=off',
    '--timezone=off',
    '--link-journal=no',
    '--console=read-only',
  ];
}

/** Stands in for the firmware UUID: unique per instance and stable across boots. systemd derives its machine id from it. */
function machineUuid(instanceId: string): string {
  return createHash('sha256').update(instanceId).digest('hex').slice(0, 32);
}
