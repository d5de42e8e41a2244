import type { ServiceDescription } from '../../activities/service/describe.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { newerAttributes } from '../../domain/services/plan/border-support.ts';
import type { Answers } from './asked.ts';
import type { World } from './world.ts';

/** What runs of a service: all that was asked for, announced and well. */
function found(world: World, service: string): ServiceDescription {
  const generations = world.of('service-generation', service).map((plan) => {
    const { generation, version, first, count } = plan as PlanOf<'service-generation'>;
    return { generation, version, first, count, announced: count, up: count };
  });
  const definition = world.of('service-definition', service).at(-1) as
    PlanOf<'service-definition'> | undefined;
  return {
    generations,
    autoscalers: [],
    known: newerAttributes(),
    ...(definition ? { definition: definition.definition } : {}),
  };
}

const nothing = (): undefined => undefined;

/** Services in a zone where whatever is waited for has happened. */
export const serviceAnswers: Pick<
  Answers,
  Extract<keyof Answers, `service.${string}` | 'services.look' | 'services.projected' | 'services.routed'>
> = {
  'service.look': ({ service }, world) => found(world, service),
  'services.look': ({ services }, world) =>
    Object.fromEntries(services.map((service) => [service, found(world, service)])),
  'services.projected': nothing,
  'services.routed': nothing,
  'service.instances': () => [],
  'service.grow': nothing,
  'service.gate': nothing,
  'service.steady': nothing,
  'service.stopped': nothing,
  'service.announced': ({ service }, world) => ({
    revision: 7,
    generations: found(world, service).generations,
  }),
  'service.reached': () => ({ revision: 7 }),
  'service.drained': () => ({ cut: [] }),
  'service.thawed': ({ service }, world) => found(world, service),
  'service.undefine': ({ service }, world) => world.forget('service-definition', service),
  'service.stop': nothing,
  'service.settle': ({ service, stopped, stays, minAvailable }, world) => {
    // What was changed of a generation that stays is as it shall be.
    if (stays !== undefined)
      for (const kind of ['service-growth', 'service-withdrawal', 'service-shrink'] as const)
        world.forget(kind, service, stays);
    if (minAvailable === undefined)
      for (const kind of ['disruption-budget', 'service-placement'] as const) world.forget(kind, service);
    for (const generation of stopped) world.forget(undefined, service, generation);
  },
};
