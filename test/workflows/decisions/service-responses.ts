import type { ServiceDescription } from '../../../domain/services/state/description.ts';
import type { PlanOf } from '../../../domain/resources/index.ts';
import type { Responses } from './response-types.ts';
import type { World } from './world.ts';

/** Describes a service with all requested instances registered and healthy. */
function describeService(world: World, service: string): ServiceDescription {
  const generations = world.of('service-generation', service).map((plan) => {
    const { generation, version, first, count } = plan as PlanOf<'service-generation'>;
    return { generation, version, first, count, announced: count, up: count };
  });
  const definition = world.of('service-definition', service).at(-1) as
    PlanOf<'service-definition'> | undefined;
  return {
    generations,
    autoscalers: [],
    ...(definition ? { definition: definition.definition } : {}),
  };
}

const nothing = (): undefined => undefined;

/** Responses for services in a zone in which every wait ends at once. */
export const serviceResponses: Pick<
  Responses,
  Extract<
    keyof Responses,
    `${'service' | 'manifests'}.${string}` | 'services.look' | 'services.projected' | 'services.routed'
  >
> = {
  'service.look': ({ service }, world) => describeService(world, service),
  'services.look': ({ services }, world) =>
    Object.fromEntries(services.map((service) => [service, describeService(world, service)])),
  'manifests.deliver': nothing,
  'services.projected': nothing,
  'services.routed': nothing,
  'service.instances': () => [],
  'service.grow': nothing,
  'service.gate': nothing,
  'service.watch': nothing,
  'service.shift': nothing,
  'service.retire': nothing,
  'service.stopped': nothing,
  'service.announced': ({ service }, world) => ({
    revision: 7,
    generations: describeService(world, service).generations,
  }),
  'service.reached': () => ({ revision: 7 }),
  'service.drained': () => ({ cut: [] }),
  'service.thawed': ({ service }, world) => describeService(world, service),
  'service.undefine': ({ service }, world) => world.forget('service-definition', service),
  'service.stop': nothing,
  'service.settle': ({ service, stopped, stays, minAvailable }, world) => {
    world.forget('service-traffic', service);
    // Changes to the generation that stays are now permanent.
    if (stays !== undefined)
      for (const kind of ['service-growth', 'service-withdrawal', 'service-shrink'] as const)
        world.forget(kind, service, stays);
    if (minAvailable === undefined)
      for (const kind of ['disruption-budget', 'service-placement'] as const) world.forget(kind, service);
    for (const generation of stopped) world.forget(undefined, service, generation);
  },
};
