import { WITHDRAWN_ANNOTATION } from '../../domain/discovery/values.ts';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { setName } from '../../domain/services/objects.ts';
import { instancesText, numbersOf } from '../../domain/services/instances.ts';
import { withdrawPod } from '../cloud/pods.ts';
import type { Effect, EffectSettings } from '../frame/effect-types.ts';
import type { ServicesAccess } from '../services/access.ts';
import { mustNotBeMissed } from '../services/guards.ts';
import { behind, type Routing } from '../services/routing.ts';
import { routingOf } from '../services/witnessed-routing.ts';
import { leftOf, podsFrom } from '../services/retreat.ts';
import { changeSet, connectCluster, noteOf, readSet, RETURNING, WITHDRAWING } from '../services/sets.ts';
import type { Cluster, Pod, Set } from '../services/sets.ts';

type Plan = PlanOf<'service-withdrawal'>;

export function serviceWithdrawalEffect(
  access: ServicesAccess,
  { pollMs }: Pick<EffectSettings, 'pollMs'>,
): Effect<Plan, RefOf<'service-withdrawal'>> {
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

const notesOf = (plan: Plan) => [noteOf(WITHDRAWING, plan), noteOf(RETURNING, plan)] as const;

/**
 * Lets pods be announced again, each once it has left routers: whose node hears that it goes and that it stays in one
 * breath is taken for returned, and gone a moment later. Returns who is waited for.
 */
async function callBack(
  cluster: Cluster,
  set: Set,
  plan: Plan,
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
function unreturned(plan: Plan, routing: Routing): string | undefined {
  const back = numbersOf(plan).filter((number) => routing.hosts.has(number)).length;
  const text = instancesText(plan.service, plan);
  if (back < plan.announced)
    return `waiting until ${plan.announced} of ${text} are announced again: ${back} are (${WITHDRAWN_ANNOTATION} is off)`;
  const late = behind(routing);
  return late.length > 0 ? `waiting for routers: ${late.join('; ')}` : undefined;
}
