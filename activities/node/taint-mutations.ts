import type { V1Node } from '@kubernetes/client-node';
import { Context } from '@temporalio/activity';
import { BOUNDED_CONCURRENCY } from '../../domain/pagination.ts';
import { connectKubernetes, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { undefinedIf404 } from '../cloud/kubernetes/errors.ts';
import { patchNode } from '../cloud/kubernetes/nodes.ts';
import { asActivity } from '../runtime/failures.ts';
import { SLOT_LABEL } from '../../domain/zone/spec/node-labels.ts';
import { mapWrites } from '../runtime/map-writes.ts';

/** Only a preference, so that a pod that fits on no new node still runs. */
export const OUTDATED_TAINT = { key: 'zonewright.dev/outdated', effect: 'PreferNoSchedule' } as const;

export const taintMutations = (access: KubernetesAccess) => ({
  /** Taints the nodes of these machines as outdated, and removes that taint from all others. */
  'nodes.outdated': asActivity(
    'taint the outdated nodes',
    async ({ machines }: { readonly machines: readonly string[] }) => {
      const signal = Context.current().cancellationSignal;
      const update = async (node: V1Node) => {
        const before = node.spec?.taints ?? [];
        const isOutdated = machines.includes(`worker-${node.metadata?.labels?.[SLOT_LABEL]}`);
        const taints = [
          ...before.filter(({ key }) => key !== OUTDATED_TAINT.key),
          ...(isOutdated ? [OUTDATED_TAINT] : []),
        ];
        if (taints.length !== before.length)
          await undefinedIf404(patchNode(access, node, { taints }, signal));
      };
      const { items } = await connectKubernetes(access, signal).core.listNode();
      await mapWrites(items, update, BOUNDED_CONCURRENCY);
    },
  ),
});
