import type { MachineConfig } from '../../domain/machine-config.ts';
import { takesZoneFlags, UNIT_THAT_TAKES_ZONE_FLAGS } from '../../domain/machines/api-server.ts';
import { apiServerFlags } from '../configs/api-server.ts';
import type { MachineFiles } from '../host/files.ts';
import { commandOfUnit } from '../host/systemd.ts';
import type { JoinDependencies } from './machine.ts';

const UNIT = 'kube-apiserver.service';

/** With `protectKernelDefaults`, the kubelet does not set these itself, and refuses to start if they differ. */
const KUBELET_SYSCTLS: readonly (readonly [name: string, value: number])[] = [
  ['kernel/keys/root_maxbytes', 25_000_000],
  ['kernel/keys/root_maxkeys', 1_000_000],
  ['kernel/panic', 10],
  ['kernel/panic_on_oops', 1],
  ['vm/overcommit_memory', 1],
  ['vm/panic_on_oom', 0],
];

/**
 * Prepares a worker node's kernel for a hardened kubelet.
 *
 * @throws {Error} on a director whose API server would ignore the zone's settings
 */
export async function hardenMachine(
  { files, readUnitCommand = commandOfUnit }: Pick<JoinDependencies, 'files' | 'readUnitCommand'>,
  { role, cluster }: MachineConfig,
): Promise<void> {
  if (role === 'worker' && cluster.hardened) setKubeletSysctls(files);
  if (role !== 'director' || apiServerFlags(cluster).length === 0) return;
  if (takesZoneFlags(await readUnitCommand(UNIT))) return;
  throw new Error(
    `Cannot apply "kubernetes.hardened", "kubernetes.apiServer" or "signIn.apiServer" with this image: expected ${UNIT} to have ${UNIT_THAT_TAKES_ZONE_FLAGS}`,
  );
}

function setKubeletSysctls(files: MachineFiles): void {
  // For later boots, at which the kubelet starts before the join agent.
  const text = KUBELET_SYSCTLS.map(([name, value]) => `${name} = ${value}\n`).join('');
  files.write({ path: '/etc/sysctl.d/99-zonewright-kubelet.conf', text });
  for (const [name, value] of KUBELET_SYSCTLS) {
    const current = files.read(`/proc/sys/${name}`);
    if (current !== undefined && Number(current) !== value)
      files.writeInPlace(`/proc/sys/${name}`, `${value}`);
  }
}
