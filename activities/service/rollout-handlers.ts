import type { V1StatefulSet } from '@kubernetes/client-node';
import { WITHDRAWN_ANNOTATION } from '../../domain/discovery/values.ts';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { instancesText, numbersOf } from '../../domain/services/state/instances.ts';
import { NAMESPACE, OPERATION_ANNOTATION, setName } from '../../domain/services/kubernetes/objects.ts';
import { UNROUTED, withdrawPod } from '../cloud/kubernetes/pods.ts';
import { differences } from '../cloud/aws/tags.ts';
import type { ResourceHandler, HandlerSettings } from '../runtime/handler-types.ts';
import type { ServicesAccess } from './access.ts';
import { mustNotBeFrozen, mustNotBeMissed } from './guards.ts';
import { leftOf, podsFrom, retreat } from './scale-down.ts';
import { behind, type Routing } from './routing.ts';
import {
  changeSet,
  connectCluster,
  GROWN,
  listPods,
  madeBy,
  noteOf,
  readSet,
  RETURNING,
  SHRUNK,
  WITHDRAWING,
  type Cluster,
  type Pod,
  type StatefulSet,
} from './stateful-sets.ts';
import { routingOf } from './current-routing.ts';

type Plan = PlanOf<'service-generation'>;
type Ref = RefOf<'service-generation'>;

/** Its removal is what takes instances back that are announced already: see `retreat`. */
export function serviceGenerationHandler(
  access: ServicesAccess,
  { pollMs }: Pick<HandlerSettings, 'pollMs'>,
): ResourceHandler<Plan, Ref> {
  return {
    async describe(plan, { owner, signal }) {
      const cluster = connectCluster(access.kubernetes, signal);
      const set = await readSet(cluster, plan.service, plan.generation);
      if (!set) return [];
      const mismatch = differences({
        version: [set.version, plan.version],
        'first number': [set.first, plan.first],
      });
      return [{ ref: { id: set.uid }, owned: madeBy(set) === owner.operation, attempt: 0, mismatch }];
    },

    async create(plan, { owner, signal }) {
      const body = structuredClone(plan.object) as V1StatefulSet;
      body.metadata = Object.assign(body.metadata ?? {}, {
        annotations: { [OPERATION_ANNOTATION]: owner.operation },
      });
      const { apps } = connectCluster(access.kubernetes, signal);
      const made = await apps.createNamespacedStatefulSet({ namespace: NAMESPACE, body });
      return { id: made.metadata?.uid ?? '' };
    },

    async remove(_ref, plan, { signal }) {
      if (!plan) return;
      const cluster = connectCluster(access.kubernetes, signal);
      const set = await readSet(cluster, plan.service, plan.generation);
      if (!set) return;
      if (!set.isLeaving) await retreat(cluster, access, plan, set, pollMs);
      const { service, generation } = plan;
      const name = setName(service, generation);
      if (!set.isLeaving)
        await cluster.apps.deleteNamespacedStatefulSet({
          name,
          namespace: NAMESPACE,
          body: { propagationPolicy: 'Foreground', preconditions: { uid: set.uid } },
        });
      const { length } = await listPods(cluster, service, generation);
      throw new NotYet(`waiting until ${name} and ${length} instances of it have ended`, pollMs);
    },

    leftovers: 'with its parent',
  };
}

/** Notes who lets a generation grow; `service.grow` starts the instances, and the removal takes them back. */
export function serviceGrowthHandler(
  access: ServicesAccess,
  { pollMs }: Pick<HandlerSettings, 'pollMs'>,
): ResourceHandler<PlanOf<'service-growth'>, RefOf<'service-growth'>> {
  return {
    async describe(plan, { owner, signal }) {
      const set = await readSet(connectCluster(access.kubernetes, signal), plan.service, plan.generation);
      const mine = set?.annotations[noteOf(GROWN, plan)] === owner.operation;
      return set && mine ? [{ ref: { id: set.name }, owned: set.isOurs, attempt: 0, mismatch: [] }] : [];
    },

    async create(plan, { owner, signal }) {
      const cluster = connectCluster(access.kubernetes, signal);
      const { service, generation, first } = plan;
      const name = setName(service, generation);
      const set = await readSet(cluster, service, generation);
      if (!set || set.replicas !== leftOf(set, { first }))
        throw new ZonewrightError(
          'GateFailed',
          `Cannot add ${instancesText(service, plan)}: "${name}" has ${set?.replicas ?? 'no'} instances`,
        );
      const annotations = { [noteOf(GROWN, plan)]: owner.operation, [UNROUTED]: null };
      await changeSet(cluster, name, { annotations });
      return { id: name };
    },

    async remove(ref, plan, { signal }) {
      if (!plan) return;
      const cluster = connectCluster(access.kubernetes, signal);
      const set = await readSet(cluster, plan.service, plan.generation);
      if (!set) return;
      await retreat(cluster, access, plan, set, pollMs);
      const replicas = leftOf(set, plan);
      if (set.replicas > replicas) await changeSet(cluster, ref.id, { replicas });
      const pods = await podsFrom(cluster, set, plan);
      if (pods.length > 0)
        throw new NotYet(
          `waiting until ${pods.length} of ${instancesText(plan.service, plan)} have ended`,
          pollMs,
        );
      const annotations = { [noteOf(GROWN, plan)]: null, [UNROUTED]: null };
      await changeSet(cluster, ref.id, { annotations });
    },

    leftovers: 'with its parent',
  };
}

type PlanInServiceWithdrawal = PlanOf<'service-withdrawal'>;

export function serviceWithdrawalHandler(
  access: ServicesAccess,
  { pollMs }: Pick<HandlerSettings, 'pollMs'>,
): ResourceHandler<PlanInServiceWithdrawal, RefOf<'service-withdrawal'>> {
  return {
    async describe(plan, { owner, signal }) {
      const set = await readSet(connectCluster(access.kubernetes, signal), plan.service, plan.generation);
      const mine = notesOf(plan).some((note) => set?.annotations[note] === owner.operation);
      return set && mine ? [{ ref: { id: set.name }, owned: set.isOurs, attempt: 0, mismatch: [] }] : [];
    },

    async create(plan, { owner, signal }) {
      const cluster = connectCluster(access.kubernetes, signal);
      const { service, generation, keep } = plan;
      const name = setName(service, generation);
      const set = await readSet(cluster, service, generation);
      if (!set)
        throw new ZonewrightError(
          'GateFailed',
          `Cannot withdraw ${instancesText(service, plan)}: "${name}" is gone`,
        );
      mustNotBeMissed(service, await routingOf(access, service), numbersOf(plan), keep);
      const [withdrawing, returning] = notesOf(plan);
      const annotations = { [withdrawing]: owner.operation, [returning]: null };
      // Pods that are made meanwhile are born withdrawn, but for those of a set of which some stay.
      const born = leftOf(set, plan) === 0 ? { withdrawn: owner.operation } : {};
      await changeSet(cluster, name, { annotations, ...born });
      return { id: name };
    },

    /** Withdraws each pod that is not yet: a crash may have left some of them announced. */
    async complete(ref, plan, { owner, signal }) {
      const cluster = connectCluster(access.kubernetes, signal);
      const set = await readSet(cluster, plan.service, plan.generation);
      const pods = set ? await podsFrom(cluster, set, plan) : [];
      const others = pods.filter(({ isWithdrawn, isLeaving }) => !isWithdrawn && !isLeaving);
      await Promise.all(others.map((pod) => withdrawPod(cluster, pod, owner.operation)));
      return ref;
    },

    async remove(ref, plan, { signal }) {
      if (!plan) return;
      const cluster = connectCluster(access.kubernetes, signal);
      const set = await readSet(cluster, plan.service, plan.generation);
      if (!set) return;
      const [withdrawing, returning] = notesOf(plan);
      const operation = set.annotations[withdrawing] ?? set.annotations[returning] ?? null;
      const annotations = { [withdrawing]: null, [returning]: operation };
      await changeSet(cluster, ref.id, { annotations, withdrawn: null });
      const routing = await routingOf(access, plan.service);
      const because = (await callBack(cluster, set, plan, routing)) ?? unreturned(plan, routing);
      if (because !== undefined) throw new NotYet(because, pollMs);
      await changeSet(cluster, ref.id, { annotations: { [returning]: null } });
    },

    leftovers: 'with its parent',
  };
}

const notesOf = (plan: PlanInServiceWithdrawal) =>
  [noteOf(WITHDRAWING, plan), noteOf(RETURNING, plan)] as const;

/**
 * Lets pods be announced again, each once it has left routers: whose node hears that it goes and that it stays in one
 * breath is taken for returned, and gone a moment later. Returns who is waited for.
 */
async function callBack(
  cluster: Cluster,
  set: StatefulSet,
  plan: PlanInServiceWithdrawal,
  { hosts, frozenSince }: Routing,
): Promise<string | undefined> {
  const pods = await podsFrom(cluster, set, plan);
  const withdrawn = pods.filter(({ isWithdrawn, isLeaving }) => isWithdrawn && !isLeaving);
  // Where all presence is lost nobody leaves.
  const isRouted = ({ number }: Pod) => frozenSince === undefined && hosts.has(number);
  await Promise.all(withdrawn.map((pod) => isRouted(pod) || withdrawPod(cluster, pod, null)));
  const late = withdrawn.filter(isRouted).map(({ number }) => `${plan.service}@${number}`);
  return late.length > 0 ? `waiting until ${late.join(', ')} left routers, to come back` : undefined;
}

/** Why not as many are announced again as were, and known to every router. */
function unreturned(plan: PlanInServiceWithdrawal, routing: Routing): string | undefined {
  const back = numbersOf(plan).filter((number) => routing.hosts.has(number)).length;
  const text = instancesText(plan.service, plan);
  if (back < plan.announced)
    return `waiting until ${plan.announced} of ${text} are announced again: ${back} are (${WITHDRAWN_ANNOTATION} is off)`;
  const late = behind(routing);
  return late.length > 0 ? `waiting for routers: ${late.join('; ')}` : undefined;
}

/** Stops none that is still announced: it refuses, since only a plan in the wrong order asks for that. */
export function serviceShrinkHandler(
  access: ServicesAccess,
  { pollMs }: Pick<HandlerSettings, 'pollMs'>,
): ResourceHandler<PlanOf<'service-shrink'>, RefOf<'service-shrink'>> {
  return {
    async describe(plan, { owner, signal }) {
      const set = await readSet(connectCluster(access.kubernetes, signal), plan.service, plan.generation);
      const mine = set?.annotations[noteOf(SHRUNK, plan)] === owner.operation;
      return set && mine ? [{ ref: { id: set.name }, owned: set.isOurs, attempt: 0, mismatch: [] }] : [];
    },

    async create(plan, { owner, signal }) {
      const cluster = connectCluster(access.kubernetes, signal);
      const { service, generation } = plan;
      const routing = await routingOf(access, service);
      mustNotBeFrozen(service, routing);
      const name = setName(service, generation);
      const set = await readSet(cluster, service, generation);
      if (!set)
        throw new ZonewrightError(
          'GateFailed',
          `Cannot stop ${instancesText(service, plan)}: "${name}" is gone`,
        );
      const pods = await podsFrom(cluster, set, plan);
      const open = pods.filter(({ number, isWithdrawn }) => !isWithdrawn || routing.hosts.has(number));
      if (open.length > 0)
        throw new ZonewrightError(
          'GateFailed',
          `Cannot stop ${open.map(({ number }) => `${service}@${number}`).join(', ')}: still announced`,
        );
      await changeSet(cluster, name, {
        replicas: leftOf(set, plan),
        annotations: { [noteOf(SHRUNK, plan)]: owner.operation },
      });
      return { id: name };
    },

    /** Until all were told to end, which nothing takes back: their nodes see to the rest. */
    async complete(ref, plan, { signal }) {
      const cluster = connectCluster(access.kubernetes, signal);
      const set = await readSet(cluster, plan.service, plan.generation);
      const open = set ? (await podsFrom(cluster, set, plan)).filter(({ isLeaving }) => !isLeaving) : [];
      if (open.length > 0)
        throw new NotYet(`waiting until ${open.map(({ name }) => name).join(', ')} are told to end`, pollMs);
      return ref;
    },

    /** Starts as many again as there were; where all had stopped they are born withdrawn. */
    async remove(ref, plan, { signal }) {
      if (!plan) return;
      const cluster = connectCluster(access.kubernetes, signal);
      const { service, generation, up } = plan;
      const set = await readSet(cluster, service, generation);
      if (!set) return;
      const replicas = leftOf(set, plan) + plan.count;
      if (set.replicas < replicas) await changeSet(cluster, ref.id, { replicas });
      // A controller that does not know it yet may still end who seems to run.
      const isKnown = set.replicas >= replicas && set.isObserved;
      const pods = isKnown ? await podsFrom(cluster, set, plan) : [];
      const back = pods.filter(({ isUp, isLeaving }) => isUp && !isLeaving).length;
      if (back < up)
        throw new NotYet(
          `waiting until ${up} of ${instancesText(service, plan)} run again: ${back} do`,
          pollMs,
        );
      await changeSet(cluster, ref.id, { annotations: { [noteOf(SHRUNK, plan)]: null } });
    },

    leftovers: 'with its parent',
  };
}
