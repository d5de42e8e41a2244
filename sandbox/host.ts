/** Installs the packages and loads the kernel modules that sandbox machines need, and tries out what they will use. */
import { existsSync, writeFileSync, mkdtempDisposableSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { obtainToolByName, ToolUnavailableError, type ObtainOptions } from '../toolchain/index.ts';
import { SandboxError } from './errors.ts';
import { runHostCommand } from './network/commands.ts';
import { LIGHT_DEMO_HINT } from './preflight.ts';

/** Machines share the host's kernel, and cannot load modules themselves. */
const MODULES = ['br_netfilter', 'loop', 'nf_conntrack', 'nf_tables', 'overlay', 'veth'];
const BRIDGE_SETTINGS = '/proc/sys/net/bridge';

/** Each script runs in namespaces of its own, in an empty folder. */
const PROBES: readonly (readonly [expected: string, script: string])[] = [
  ['the right to create namespaces, which a container has only with --privileged', 'true'],
  ['the kernel modules veth and bridge', 'ip link add type veth; ip link add type bridge'],
  ['the kernel module br_netfilter, without which pods cannot reach Services', `ls ${BRIDGE_SETTINGS}`],
  [
    'a kernel with nftables and NAT',
    'nft "table ip t { chain c { type nat hook postrouting priority 0; ct state new masquerade; }; }"',
  ],
  [
    'ZONEWRIGHT_SANDBOX_HOME to be on a file system that supports overlay mounts, such as ext4',
    'mkdir l u w m; mount -t overlay overlay -o lowerdir=l,upperdir=u,workdir=w m',
  ],
];

const unsuitable = (expected: string, cause: unknown): SandboxError =>
  new SandboxError(
    'unsuitable-host',
    `Cannot run sandbox machines on this computer: expected ${expected}; ${LIGHT_DEMO_HINT}`,
    cause,
  );

/** @throws {SandboxError} `unsuitable-host`, naming what is missing */
export async function prepareHost(home: string, options: ObtainOptions): Promise<void> {
  // After "su" without "-", Debian leaves these off root's PATH.
  const path = process.env['PATH']?.split(delimiter) ?? [];
  process.env['PATH'] = [...new Set([...path, '/usr/sbin', '/sbin'])].join(delimiter);
  await obtainToolByName('debian-packages', options).catch((error: unknown) => {
    throw error instanceof ToolUnavailableError && error.needsInstallation
      ? unsuitable('Debian or Ubuntu', error)
      : error;
  });
  await loadModules();
  using folder = mkdtempDisposableSync(join(home, 'probe-'));
  for (const [expected, script] of PROBES)
    await runHostCommand('unshare', ['--net', '--mount', `--wd=${folder.path}`, 'sh', '-ec', script]).catch(
      (error: unknown) => {
        throw unsuitable(expected, error);
      },
    );
}

async function loadModules(): Promise<void> {
  const wasFilteringBridges = existsSync(BRIDGE_SETTINGS);
  // modprobe fails on a kernel that has the modules built in and no module index, so the probes decide.
  await runHostCommand('modprobe', ['--all', ...MODULES], { lenient: true });
  if (wasFilteringBridges || !existsSync(BRIDGE_SETTINGS)) return;
  // The module would also send the host's own bridged traffic through its firewall, where Docker's rules drop it.
  for (const table of ['iptables', 'ip6tables', 'arptables'])
    writeFileSync(`${BRIDGE_SETTINGS}/bridge-nf-call-${table}`, '0');
}
