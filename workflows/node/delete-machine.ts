import type { Kind } from '../../domain/resources/index.ts';
import { kubernetesNodeStepId } from '../../domain/zone/steps/machine-steps.ts';
import type { ManifestEntry } from '../../domain/zone/state/zone-manifest.ts';
import type { RemovePlan } from '../../domain/plans/node/remove.ts';
import { incompleteRollbackFailure } from '../runtime/ending.ts';
import type { Operation } from '../runtime/operation.ts';
import { runUndos } from '../runtime/undo.ts';
import { undoEntryForManifestResource } from '../shared/resources.ts';

const LAYERS: Partial<Record<Kind, number>> = { instance: 3, host: 3, node: 2, 'elastic-ip': 0 };

/**
 * Deletes a machine's resources. The instance goes first, because a running kubelet could register again. Then come the
 * Node object, the remaining resources, and last the Elastic IP.
 */
export async function deleteMachineResources(
  operation: Operation,
  plan: RemovePlan,
  parts: readonly ManifestEntry[],
): Promise<void> {
  const { zone } = plan;
  const entries = [...parts, ...nodeEntry(plan, parts)].map((part) =>
    undoEntryForManifestResource(part, LAYERS[part.kind] ?? 1, zone),
  );
  const stuck = await runUndos(entries, operation);
  if (stuck.length > 0) throw incompleteRollbackFailure(operation, stuck, []);
}

/** Builds a manifest entry for a machine's Node object if there is none, as for machines created with the zone. */
function nodeEntry(
  { machine, node, instanceId }: RemovePlan,
  parts: readonly ManifestEntry[],
): ManifestEntry[] {
  const [first] = parts;
  const step = kubernetesNodeStepId(machine);
  if (node === undefined || first === undefined || parts.some((part) => part.step === step)) return [];
  return [
    {
      step,
      kind: 'node',
      owner: { ...first.owner, step },
      plan: { node, instanceId },
      ref: { id: instanceId },
    },
  ];
}
