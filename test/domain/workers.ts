import type { WorkerNode } from '../../domain/services/spec/placement.ts';

/** Worker nodes that are spread round-robin over three availability zones. */
export const someWorkers = (count: number, groups: readonly string[] = []): WorkerNode[] =>
  Array.from({ length: count }, (_, slot) => ({
    machine: `worker-${slot}`,
    instanceId: `i-${slot}`,
    groups,
    availabilityZone: `az-${slot % 3}`,
  }));
