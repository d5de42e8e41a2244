/**
 * Brings a restored etcd up to date with the zone, running the resource handlers in batches.
 * There is no undo, because rolling back the restore discards that etcd.
 */
import { parse } from '../../domain/input/parse.ts';
import { resources, type PlanOf } from '../../domain/resources/index.ts';
import type { Owner } from '../../domain/resources/resource.ts';
import type { ResourceHandlers, HandlerSettings } from '../runtime/handler-types.ts';
import { createResourceOnce, deleteStepResources } from '../runtime/handler-activities.ts';
import { asActivity } from '../runtime/failures.ts';

/** Resource kinds that exist only in etcd and are identified by name. */
export type EtcdOnlyKind =
  'discovery-member' | 'service-definition' | 'service-placement' | 'node-admission' | 'node';

export interface ResourceBatch<K extends EtcdOnlyKind = EtcdOnlyKind> {
  readonly kind: K;
  readonly owner: Owner;
  readonly plans: readonly PlanOf<K>[];
}

export function etcdReconcileMutations(
  handlers: Pick<ResourceHandlers, EtcdOnlyKind>,
  settings: HandlerSettings,
) {
  const each =
    (change: typeof createResourceOnce | typeof deleteStepResources) =>
    async ({ kind, owner, plans }: ResourceBatch): Promise<void> => {
      for (const rawPlan of plans) {
        const plan = parse(
          resources[kind].plan,
          rawPlan,
          `a plan of step "${owner.step}"`,
        ) as PlanOf<EtcdOnlyKind>;
        await change<EtcdOnlyKind>(kind, handlers[kind], settings, { owner, plan }, plan);
      }
    };
  return {
    /** Creates resources that were added to the zone after the backup. */
    'restored.add': asActivity('add resources to the restored etcd', each(createResourceOnce)),
    /** Deletes resources that were removed from the zone after the backup. */
    'restored.forget': asActivity('remove resources from the restored etcd', each(deleteStepResources)),
  };
}
