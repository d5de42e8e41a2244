import type { V1StatefulSet } from '@kubernetes/client-node';
import { DEREGISTERED_ANNOTATION } from '../../domain/discovery/values.ts';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { formatServiceInstanceRange, instanceNumbers } from '../../domain/services/state/instances.ts';
import { OPERATION_ANNOTATION, statefulSetName } from '../../domain/services/kubernetes/objects.ts';
import { UNROUTED_ANNOTATION } from '../cloud/kubernetes/pods.ts';
import { describeDifferences } from '../cloud/aws/tags.ts';
import type { ResourceHandler, HandlerSettings } from '../runtime/handler-types.ts';
import type { ServicesAccess } from './access.ts';
import { requireRoutingNotFrozen, requireSafeToDeregister } from './guards.ts';
import { remainingReplicas, listPodsToRemove, podsToRemove, deregisterAndDrain } from './scale-down.ts';
import { isInRouters, outdatedRouters, type ServiceRouting } from './routing.ts';
import { listInstancePods, setPodsDeregistered, type InstancePod, namespaceOf } from './instance-pods.ts';
import {
  patchStatefulSet,
  connectKubernetesClients,
  SCALED_UP_ANNOTATION,
  creatorOperationId,
  batchAnnotationKey,
  readStatefulSet,
  REREGISTERING_ANNOTATION,
  SCALED_DOWN_ANNOTATION,
  DEREGISTERING_ANNOTATION,
  type KubernetesClients,
  type ServiceStatefulSet,
} from './stateful-sets.ts';
import { readEffectiveRouting } from './current-routing.ts';
import { retryCheckOnPodChanges } from './watch-changes.ts';
import { countRestartableInstances, countWorkingInstances } from './absent-instances.ts';
import { deleteStrandedPods } from './dead-machines.ts';
import { requireOthersInServices, requireOutOfServices, requireInServices } from './kubernetes-services.ts';

type Plan = PlanOf<'service-generation'>;
type Ref = RefOf<'service-generation'>;

/** Handler for a generation's StatefulSet. `remove` deregisters and drains the instances before deleting it. */
export function serviceGenerationHandler(
  access: ServicesAccess,
  { pollMs }: Pick<HandlerSettings, 'pollMs'>,
): ResourceHandler<Plan, Ref> {
  return {
    async describe(plan, { owner, signal }) {
      const cluster = connectKubernetesClients(access.kubernetes, signal);
      const set = await readStatefulSet(cluster, plan.service, plan.generation);
      if (!set) return [];
      const mismatch = describeDifferences({
        version: [set.version, plan.version],
        'first number': [set.first, plan.first],
      });
      return [
        { ref: { id: set.uid }, owned: creatorOperationId(set) === owner.operation, attempt: 0, mismatch },
      ];
    },

    async create(plan, { owner, signal }) {
      const body = structuredClone(plan.object) as V1StatefulSet;
      body.metadata = Object.assign(body.metadata ?? {}, {
        annotations: { [OPERATION_ANNOTATION]: owner.operation },
      });
      const cluster = connectKubernetesClients(access.kubernetes, signal);
      const created = await cluster.apps.createNamespacedStatefulSet({
        namespace: await namespaceOf(cluster, plan.service),
        body,
      });
      return { id: created.metadata?.uid ?? '' };
    },

    async remove(_ref, plan, { signal }) {
      if (!plan) return;
      const cluster = connectKubernetesClients(access.kubernetes, signal);
      const set = await readStatefulSet(cluster, plan.service, plan.generation);
      if (!set) return;
      if (!set.isLeaving) await deregisterAndDrain(cluster, access, plan, set, pollMs);
      const { service, generation } = plan;
      const name = statefulSetName(service, generation);
      if (!set.isLeaving)
        await cluster.apps.deleteNamespacedStatefulSet({
          name,
          namespace: set.namespace,
          body: { propagationPolicy: 'Foreground', preconditions: { uid: set.uid } },
        });
      await deleteStrandedPods(cluster, plan);
      const { length } = await listInstancePods(cluster, service, generation);
      throw new NotYet(
        `waiting until StatefulSet ${name} and its ${length} instances have terminated`,
        pollMs,
      );
    },

    leftovers: 'with its parent',
  };
}

/** Finds the StatefulSet if this operation has marked the batch with one of these annotations. */
const describeBatch =
  (
    access: ServicesAccess,
    ...annotations: string[]
  ): ResourceHandler<
    Pick<PlanOf<'service-growth'>, 'service' | 'generation' | 'first'>,
    RefOf<'service-growth'>
  >['describe'] =>
  async (plan, { owner, signal }) => {
    const cluster = connectKubernetesClients(access.kubernetes, signal);
    const set = await readStatefulSet(cluster, plan.service, plan.generation);
    const mine = annotations.some(
      (one) => set?.annotations[batchAnnotationKey(one, plan)] === owner.operation,
    );
    return set && mine ? [{ ref: { id: set.name }, owned: set.isOurs, attempt: 0, mismatch: [] }] : [];
  };

/** Handler that makes a scale-up undoable: `create` only records it on the StatefulSet, `remove` scales back down. */
export function serviceScaleUpHandler(
  access: ServicesAccess,
  { pollMs }: Pick<HandlerSettings, 'pollMs'>,
): ResourceHandler<PlanOf<'service-growth'>, RefOf<'service-growth'>> {
  return {
    describe: describeBatch(access, SCALED_UP_ANNOTATION),

    async create(plan, { owner, signal }) {
      const cluster = connectKubernetesClients(access.kubernetes, signal);
      const { service, generation, first } = plan;
      const name = statefulSetName(service, generation);
      const set = await readStatefulSet(cluster, service, generation);
      if (!set || set.replicas !== remainingReplicas(set, { first }))
        throw new ZonewrightError(
          'GateFailed',
          `Cannot add ${formatServiceInstanceRange(service, plan)}: "${name}" has ${set?.replicas ?? 'no'} instances`,
        );
      const annotations = {
        [batchAnnotationKey(SCALED_UP_ANNOTATION, plan)]: owner.operation,
        [UNROUTED_ANNOTATION]: null,
      };
      await patchStatefulSet(cluster, set, { annotations });
      return { id: name };
    },

    async remove(_ref, plan, { signal }) {
      if (!plan) return;
      const cluster = connectKubernetesClients(access.kubernetes, signal);
      const set = await readStatefulSet(cluster, plan.service, plan.generation);
      if (!set) return;
      await deregisterAndDrain(cluster, access, plan, set, pollMs);
      const replicas = remainingReplicas(set, plan);
      if (set.replicas > replicas) await patchStatefulSet(cluster, set, { replicas });
      await deleteStrandedPods(cluster, plan);
      const pods = await listPodsToRemove(cluster, set, plan);
      if (pods.length > 0)
        throw new NotYet(
          `waiting until ${pods.length} of ${formatServiceInstanceRange(plan.service, plan)} have terminated`,
          pollMs,
        );
      const annotations = {
        [batchAnnotationKey(SCALED_UP_ANNOTATION, plan)]: null,
        [UNROUTED_ANNOTATION]: null,
      };
      await patchStatefulSet(cluster, set, { annotations });
    },

    leftovers: 'with its parent',
  };
}

type DeregistrationPlan = PlanOf<'service-withdrawal'>;

/** Handler that deregisters instances from discovery, so routers stop sending traffic. The undo registers them. */
export function serviceDeregistrationHandler(
  access: ServicesAccess,
  { pollMs }: Pick<HandlerSettings, 'pollMs'>,
): ResourceHandler<DeregistrationPlan, RefOf<'service-withdrawal'>> {
  return {
    describe: describeBatch(access, DEREGISTERING_ANNOTATION, REREGISTERING_ANNOTATION),

    async create(plan, { owner, signal }) {
      const cluster = connectKubernetesClients(access.kubernetes, signal);
      const { service, generation, keep } = plan;
      const name = statefulSetName(service, generation);
      const set = await readStatefulSet(cluster, service, generation);
      if (!set)
        throw new ZonewrightError(
          'GateFailed',
          `Cannot deregister ${formatServiceInstanceRange(service, plan)}: StatefulSet "${name}" no longer exists`,
        );
      requireSafeToDeregister(
        service,
        await readEffectiveRouting(access, service),
        instanceNumbers(plan),
        keep,
      );
      if (set.isFromManifests) await requireOthersInServices(cluster, plan, keep);
      const [withdrawing, returning] = annotationKeys(plan);
      const annotations = { [withdrawing]: owner.operation, [returning]: null };
      // If the whole StatefulSet is affected, also annotate the pod template, so new pods start deregistered.
      const template = remainingReplicas(set, plan) === 0 ? { withdrawn: owner.operation } : {};
      await patchStatefulSet(cluster, set, { annotations, ...template });
      return { id: name };
    },

    /** Deregisters every pod that is still registered, including any that a crashed attempt missed. */
    async complete(ref, plan, { owner, signal }) {
      const cluster = connectKubernetesClients(access.kubernetes, signal);
      const set = await readStatefulSet(cluster, plan.service, plan.generation);
      const pods = set ? await listPodsToRemove(cluster, set, plan) : [];
      const others = pods.filter(({ isWithdrawn, isLeaving }) => !isWithdrawn && !isLeaving);
      await setPodsDeregistered(cluster, others, owner.operation);
      return ref;
    },

    async remove(_ref, plan, { signal }) {
      if (!plan) return;
      const cluster = connectKubernetesClients(access.kubernetes, signal);
      const set = await readStatefulSet(cluster, plan.service, plan.generation);
      if (!set) return;
      const [withdrawing, returning] = annotationKeys(plan);
      const operation = set.annotations[withdrawing] ?? set.annotations[returning] ?? null;
      const annotations = { [withdrawing]: null, [returning]: operation };
      await patchStatefulSet(cluster, set, { annotations, withdrawn: null });
      const routing = await readEffectiveRouting(access, plan.service);
      const announced = Math.min(plan.announced, await countWorkingInstances(cluster, plan));
      const because =
        (await reregisterPods(cluster, set, plan, routing)) ??
        reregistrationWaitReason({ ...plan, announced }, routing);
      if (because !== undefined) throw new NotYet(because, pollMs);
      if (set.isFromManifests) await requireInServices(cluster, plan, announced);
      await patchStatefulSet(cluster, set, { annotations: { [returning]: null } });
    },

    leftovers: 'with its parent',
  };
}

const annotationKeys = (plan: DeregistrationPlan) =>
  [
    batchAnnotationKey(DEREGISTERING_ANNOTATION, plan),
    batchAnnotationKey(REREGISTERING_ANNOTATION, plan),
  ] as const;

/**
 * Lets pods register again, each only after routers have dropped it. Otherwise a pod would count as registered again
 * while its deregistration is still on the way. Returns the wait reason, if any.
 */
async function reregisterPods(
  cluster: KubernetesClients,
  set: ServiceStatefulSet,
  plan: DeregistrationPlan,
  { hosts, frozenSince }: ServiceRouting,
): Promise<string | undefined> {
  const pods = await listPodsToRemove(cluster, set, plan);
  const withdrawn = pods.filter(({ isWithdrawn, isLeaving }) => isWithdrawn && !isLeaving);
  // While routers keep the last known routes (frozen routing), they drop no instances, so do not wait for that.
  const isRouted = ({ number }: InstancePod) => frozenSince === undefined && hosts.has(number);
  await setPodsDeregistered(
    cluster,
    withdrawn.filter((pod) => !isRouted(pod)),
    null,
  );
  const late = withdrawn.filter(isRouted).map(({ number }) => `${plan.service}@${number}`);
  return late.length > 0
    ? `waiting for HAProxy routers to drop ${late.join(', ')} before registering them again`
    : undefined;
}

/** Returns the wait reason until `announced` instances are registered and every router has loaded them. */
function reregistrationWaitReason(plan: DeregistrationPlan, routing: ServiceRouting): string | undefined {
  const back = instanceNumbers(plan).filter((number) => routing.hosts.has(number)).length;
  const text = formatServiceInstanceRange(plan.service, plan);
  if (back < plan.announced)
    return `waiting until ${plan.announced} of ${text} are registered again (currently ${back}; the annotation ${DEREGISTERED_ANNOTATION} has been removed)`;
  const late = outdatedRouters(routing);
  return late.length > 0 ? `waiting for routers: ${late.join('; ')}` : undefined;
}

/** Handler that scales a StatefulSet down. Fails if an instance to stop is still registered in discovery. */
export function serviceScaleDownHandler(
  access: ServicesAccess,
  { pollMs }: Pick<HandlerSettings, 'pollMs'>,
): ResourceHandler<PlanOf<'service-shrink'>, RefOf<'service-shrink'>> {
  return {
    describe: describeBatch(access, SCALED_DOWN_ANNOTATION),

    async create(plan, { owner, signal }) {
      const cluster = connectKubernetesClients(access.kubernetes, signal);
      const { service, generation } = plan;
      const routing = await readEffectiveRouting(access, service);
      requireRoutingNotFrozen(service, routing);
      const name = statefulSetName(service, generation);
      const set = await readStatefulSet(cluster, service, generation);
      if (!set)
        throw new ZonewrightError(
          'GateFailed',
          `Cannot stop ${formatServiceInstanceRange(service, plan)}: StatefulSet "${name}" no longer exists`,
        );
      const pods = await listPodsToRemove(cluster, set, plan);
      const open = pods.filter(({ number, isWithdrawn }) => !isWithdrawn || isInRouters(routing, number));
      if (open.length > 0)
        throw new ZonewrightError(
          'GateFailed',
          `Cannot stop ${open.map(({ number }) => `${service}@${number}`).join(', ')}: still registered`,
        );
      if (set.isFromManifests) requireOutOfServices(pods);
      await patchStatefulSet(cluster, set, {
        replicas: remainingReplicas(set, plan),
        annotations: { [batchAnnotationKey(SCALED_DOWN_ANNOTATION, plan)]: owner.operation },
      });
      return { id: name };
    },

    /** Waits until all the pods to stop are terminating. That is irreversible, so it does not wait for them to exit. */
    async complete(ref, plan, { signal }) {
      const cluster = connectKubernetesClients(access.kubernetes, signal);
      const set = await readStatefulSet(cluster, plan.service, plan.generation);
      if (!set) return ref;
      await retryCheckOnPodChanges(access, plan, (pods) => {
        const open = podsToRemove(pods, set, plan).filter(({ isLeaving }) => !isLeaving);
        if (open.length > 0)
          throw new NotYet(
            `waiting until ${open.map(({ name }) => name).join(', ')} start terminating`,
            pollMs,
          );
      });
      return ref;
    },

    /** Scales back up. If the whole generation had stopped, the new pods start deregistered. */
    async remove(_ref, plan, { signal }) {
      if (!plan) return;
      const cluster = connectKubernetesClients(access.kubernetes, signal);
      const { service, generation } = plan;
      const set = await readStatefulSet(cluster, service, generation);
      if (!set) return;
      const replicas = remainingReplicas(set, plan) + plan.count;
      if (set.replicas < replicas) await patchStatefulSet(cluster, set, { replicas });
      await deleteStrandedPods(cluster, plan);
      const up = Math.min(plan.up, await countRestartableInstances(cluster, plan));
      // Until the controller has observed the new replica count, it may still delete pods that look healthy.
      const isKnown = set.replicas >= replicas && set.isObserved;
      const pods = isKnown ? await listPodsToRemove(cluster, set, plan) : [];
      const back = pods.filter(({ isUp, isLeaving }) => isUp && !isLeaving).length;
      if (back < up)
        throw new NotYet(
          `waiting until ${up} of ${formatServiceInstanceRange(service, plan)} are running again (currently ${back})`,
          pollMs,
        );
      await patchStatefulSet(cluster, set, {
        annotations: { [batchAnnotationKey(SCALED_DOWN_ANNOTATION, plan)]: null },
      });
    },

    leftovers: 'with its parent',
  };
}
