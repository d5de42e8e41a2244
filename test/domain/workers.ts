import type { WorkerNode } from '../../domain/services/plan/placement.ts';

/** Workers of a zone, in three availability zones by turns. */
export const someWorkers = (count: number, groups: readonly string[] = []): WorkerNode[] =>
  Array.from({ length: count }, (_, slot) => ({
    machine: `worker-${slot}`,
    instanceId: `i-${slot}`,
    groups,
    availabilityZone: `az-${slot % 3}`,
  }));
