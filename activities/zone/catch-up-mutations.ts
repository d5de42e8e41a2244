/**
 * Tells a restored etcd what the zone is now, many things at once and each by its own effect. None has an undo: where the restore
 * is taken back, all go with that etcd.
 */
import { parse } from '../../domain/input/parse.ts';
import { resources, type PlanOf } from '../../domain/resources/index.ts';
import type { Owner } from '../../domain/resources/resource.ts';
import type { ResourceHandlers, HandlerSettings } from '../runtime/handler-types.ts';
import { createOnce, removeAll } from '../runtime/handler-activities.ts';
import { asActivity } from '../runtime/failures.ts';

/** What lies in an etcd alone, and is found there by its name. */
export type InEtcd = 'discovery-member' | 'service-definition' | 'node-admission' | 'node';

export interface Some<K extends InEtcd = InEtcd> {
  readonly kind: K;
  readonly owner: Owner;
  readonly plans: readonly PlanOf<K>[];
}

export function catchUpMutations(effects: Pick<ResourceHandlers, InEtcd>, settings: HandlerSettings) {
  const each =
    (change: typeof createOnce | typeof removeAll) =>
    async ({ kind, owner, plans }: Some): Promise<void> => {
      for (const given of plans) {
        const plan = parse(resources[kind].plan, given, `a plan of step "${owner.step}"`) as PlanOf<InEtcd>;
        await change<InEtcd>(kind, effects[kind], settings, { owner, plan }, plan);
      }
    };
  return {
    'restored.add': asActivity('add to the restored etcd', each(createOnce)),
    'restored.forget': asActivity('remove from the restored etcd', each(removeAll)),
  };
}
