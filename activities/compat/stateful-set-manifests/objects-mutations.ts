import { Context } from '@temporalio/activity';
import type { PlanOf } from '../../../domain/resources/index.ts';
import { droppedObjects } from '../../../domain/compat/stateful-set-manifests.ts';
import { asActivity } from '../../runtime/failures.ts';
import { AppliedObjects } from './applied-objects.ts';
import { targeting } from './autoscaler.ts';
import { readBundle, type ManifestsAccess } from './bundles.ts';
import { leaveNamespace } from './namespace.ts';

interface Settlement extends Omit<PlanOf<'service-objects'>, 'stage'> {
  /** The generation that stays. */
  readonly generation: number;
}

export const serviceObjectsMutations = (access: ManifestsAccess) => ({
  /** After the commit: points the autoscaler at the generation that stays, and deletes what the manifests no longer have. */
  'manifests.settle': asActivity(
    'finish applying the manifests',
    async ({ service, wanted, former, generation }: Settlement): Promise<void> => {
      const objects = new AppliedObjects(access.kubernetes, Context.current().cancellationSignal, service);
      for (const object of await readBundle(access, service, wanted)) {
        if (object.role === 'service') await objects.apply(object);
        if (object.role === 'autoscaler') await objects.apply(targeting(object, service, generation));
      }
      for (const object of droppedObjects(wanted, former).toReversed()) await objects.release(object);
      if (former && !wanted) await leaveNamespace(objects, former.namespace);
    },
  ),
});
