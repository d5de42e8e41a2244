/** The memory and CPU that a worker node keeps from its pods, for the kubelet, containerd, the agents and the system. */

export interface Hardware {
  readonly memoryMib: number;
  readonly cores: number;
}

export const DEFAULT_MAX_PODS = 110;
/** The kernel reports slightly different memory at each boot, and a changed configuration restarts the units. */
const MEMORY_STEP_MIB = 32;

/** Returns the kubelet's `kubeReserved`. Each pod costs memory outside its cgroup, mostly for its containerd shim. */
export function reservedResources(
  { memoryMib, cores }: Hardware,
  maxPods: unknown,
): { readonly cpu: string; readonly memory: string } {
  const wanted = 512 + 10 * (typeof maxPods === 'number' ? maxPods : DEFAULT_MAX_PODS);
  const quarter = Math.round(memoryMib / 4 / MEMORY_STEP_MIB) * MEMORY_STEP_MIB;
  return { cpu: `${80 + 10 * cores}m`, memory: `${Math.min(wanted, quarter)}Mi` };
}
