import type { V1PodDisruptionBudget } from '@kubernetes/client-node';
import { ZonewrightError } from '../../domain/errors.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import {
  disruptionBudget,
  SERVICES_NAMESPACE,
  OPERATION_ANNOTATION,
} from '../../domain/services/kubernetes/objects.ts';
import { undefinedIf404 } from '../cloud/kubernetes/errors.ts';
import { requireAwsResponseField } from '../cloud/aws/tags.ts';
import type { ResourceHandler } from '../runtime/handler-types.ts';
import type { ServicesAccess } from './access.ts';
import { connectKubernetesClients, type KubernetesClients } from './stateful-sets.ts';

/** Annotation that stores the previous `minAvailable`, for the undo. */
const BEFORE = 'zonewright.dev/min-available-before';

const readBudget = ({ policy }: KubernetesClients, name: string) =>
  undefinedIf404(policy.readNamespacedPodDisruptionBudget({ name, namespace: SERVICES_NAMESPACE }));

const isOurs = ({ metadata }: V1PodDisruptionBudget): boolean =>
  metadata?.labels?.['app.kubernetes.io/managed-by'] === 'zonewright';

const refOf = ({ metadata }: V1PodDisruptionBudget) => ({
  id: requireAwsResponseField(metadata?.uid, 'uid'),
});

/** Handler for a service's PodDisruptionBudget. All generations share it, so it is updated in place. */
export function disruptionBudgetHandler({
  kubernetes,
}: ServicesAccess): ResourceHandler<PlanOf<'disruption-budget'>, RefOf<'disruption-budget'>> {
  return {
    async describe(plan, { owner, signal }) {
      const found = await readBudget(connectKubernetesClients(kubernetes, signal), plan.service);
      if (found?.metadata?.annotations?.[OPERATION_ANNOTATION] !== owner.operation) return [];
      return [{ ref: refOf(found), owned: isOurs(found), attempt: 0, mismatch: [] }];
    },

    async create(plan, { owner, signal }) {
      const cluster = connectKubernetesClients(kubernetes, signal);
      const found = await readBudget(cluster, plan.service);
      const object = disruptionBudget(plan.service, plan.minAvailable);
      const annotations = { [OPERATION_ANNOTATION]: owner.operation };
      if (!found) {
        const body = { ...object, metadata: { ...object.metadata, annotations } };
        return refOf(
          await cluster.policy.createNamespacedPodDisruptionBudget({ namespace: SERVICES_NAMESPACE, body }),
        );
      }
      if (!isOurs(found))
        throw new ZonewrightError(
          'ForeignResource',
          `Cannot set the disruption budget of "${plan.service}": a PodDisruptionBudget with this name exists and is not managed by zonewright`,
          { details: { kind: 'disruption-budget', ids: [refOf(found).id] } },
        );
      const before = String(found.spec?.minAvailable ?? 0);
      await patchDisruptionBudget(cluster, plan.service, plan.minAvailable, {
        ...annotations,
        [BEFORE]: before,
      });
      return refOf(found);
    },

    async remove(_ref, plan, { signal }) {
      if (!plan) return;
      const cluster = connectKubernetesClients(kubernetes, signal);
      const found = await readBudget(cluster, plan.service);
      const before = found?.metadata?.annotations?.[BEFORE];
      if (!found) return;
      if (before === undefined) await deleteDisruptionBudget(cluster, plan.service);
      else
        await patchDisruptionBudget(cluster, plan.service, Number(before), {
          [OPERATION_ANNOTATION]: null,
          [BEFORE]: null,
        });
    },

    leftovers: 'with its parent',
  };
}

/** Patches the budget's `minAvailable` and annotations. */
async function patchDisruptionBudget(
  { policy }: KubernetesClients,
  name: string,
  minAvailable: number,
  annotations: Readonly<Record<string, string | null>>,
): Promise<void> {
  const body = { metadata: { annotations }, spec: { minAvailable } };
  await policy.patchNamespacedPodDisruptionBudget({
    name,
    namespace: SERVICES_NAMESPACE,
    body,
    fieldManager: 'zonewright',
  });
}

/** Sets the final `minAvailable` at the end of a roll, and removes the annotations that an undo would use. */
export const finalizeDisruptionBudget = (
  cluster: KubernetesClients,
  service: string,
  minAvailable: number,
): Promise<void> =>
  patchDisruptionBudget(cluster, service, minAvailable, { [OPERATION_ANNOTATION]: null, [BEFORE]: null });

/** Leaves a budget with the service's name alone if it is the user's own. */
export async function deleteDisruptionBudget(cluster: KubernetesClients, name: string): Promise<void> {
  const found = await readBudget(cluster, name);
  if (found && isOurs(found))
    await undefinedIf404(
      cluster.policy.deleteNamespacedPodDisruptionBudget({ name, namespace: SERVICES_NAMESPACE }),
    );
}
