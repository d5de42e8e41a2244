import { Context } from '@temporalio/activity';
import { kindOf, managersOf, nameOf } from '../../domain/objects/object.ts';
import { isFromZoneFile, isFromApplication } from '../../domain/objects/selection.ts';
import { objectListOf, type UserObjects } from '../../domain/objects/summary.ts';
import type { KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { createCollectionClient } from '../cloud/kubernetes/collections.ts';
import type { NoInput } from '../iam/account-queries.ts';
import { asActivity } from '../runtime/failures.ts';
import { visitObjects } from './inventory.ts';

export const userObjectQueries = (access: KubernetesAccess) => ({
  /** Lists the objects that users created in the running zone, which a new zone would not have. */
  'objects.ofUsers': asActivity(
    'list the objects that users created',
    async (_input: NoInput): Promise<UserObjects> => {
      const names: string[] = [];
      const kinds: Record<string, number> = {};
      const api = createCollectionClient(access, Context.current().cancellationSignal);
      const { unreadable } = await visitObjects(api, {
        visit: (object, whyNot) => {
          // An object without a manager has only a name, like many Namespaces and ServiceAccounts of the zone file.
          if (
            whyNot !== undefined ||
            isFromZoneFile(object) ||
            isFromApplication(object) ||
            managersOf(object).length === 0
          )
            return;
          names.push(nameOf(object));
          kinds[kindOf(object)] = (kinds[kindOf(object)] ?? 0) + 1;
        },
      });
      return { ...objectListOf([...names, ...unreadable.map((kind) => `any ${kind}`)]), kinds };
    },
  ),
});
