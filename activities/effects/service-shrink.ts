import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { setName } from '../../domain/services/objects.ts';
import { instancesText } from '../../domain/services/instances.ts';
import type { Effect, EffectSettings } from '../frame/effect-types.ts';
import type { ServicesAccess } from '../services/access.ts';
import { mustNotBeFrozen } from '../services/guards.ts';
import { routingOf } from '../services/witnessed-routing.ts';
import { leftOf, podsFrom } from '../services/retreat.ts';
import { changeSet, connectCluster, noteOf, readSet, SHRUNK } from '../services/sets.ts';

/** Stops none that is still announced: it refuses, since only a plan in the wrong order asks for that. */
export function serviceShrinkEffect(
  access: ServicesAccess,
  { pollMs }: Pick<EffectSettings, 'pollMs'>,
): Effect<PlanOf<'service-shrink'>, RefOf<'service-shrink'>> {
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
