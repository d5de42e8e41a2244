import { parse } from '../../../domain/input/parse.ts';
import { zoneStateOf } from '../../../domain/services/state/zone-state.ts';
import { planRoll } from '../../../domain/plans/service/roll.ts';
import { rollOptionsSchema } from '../../../domain/services/spec/roll-options.ts';
import {
  servicesSchema,
  serializeServicesSpec,
  type ServicesSpec,
} from '../../../domain/services/spec/spec.ts';
import { stepsForNewServiceGeneration } from '../../../workflows/service/steps.ts';
import type { HandlerArguments, World } from './world.ts';

/** Builds a services file from images by service name, with three instances each. */
export const servicesOf = (images: Readonly<Record<string, string>>): ServicesSpec => {
  const services = Object.entries(images).map(([service, image]) => [
    service,
    { num_instances: 3, containers: [{ name: 'main', image, port: 8080 }] },
  ]);
  return parse(servicesSchema, Object.fromEntries(services), 'the test');
};

/** `web` is published over HTTP, and `db` is not. */
export const WEB_AND_DB: ServicesSpec = parse(
  servicesSchema,
  {
    db: { containers: [{ name: 'main', image: 'db:1', port: 5432 }] },
    web: {
      containers: [{ name: 'main', image: 'web:1', port: 80 }],
      public_endpoints: [{ name: 'web', port: 80, scheme: 'http' }],
    },
  },
  'the test',
);

/** Returns a copy of the world with these services files uploaded to the zone store. */
export function withSent(world: World, ...sent: readonly ServicesSpec[]): World {
  const all = sent.map((services) => [serializeServicesSpec(services).digest, services]);
  return Object.assign(world.copy(), { sent: { ...world.sent, ...Object.fromEntries(all) } });
}

/** Returns a copy of the world in which these services are running. */
export function withServices(world: World, services: ServicesSpec): World {
  const copy = world.copy();
  const { zone = '', domain = '', environment = '', createdAt: at = '' } = world.manifest ?? {};
  const workers = world.manifest ? zoneStateOf(world.manifest, undefined).workers : [];
  for (const [service, spec] of Object.entries(services)) {
    const options = rollOptionsSchema.parse({});
    const plan = planRoll({ zone, service, spec, domain, running: [], workers, options });
    for (const { step, kind, name, plan: planned } of stepsForNewServiceGeneration(plan, 0)) {
      const owner = { environment, zone, operation: 'first-roll', step, incarnation: 1, name };
      copy.create(kind, { owner, plan: planned as HandlerArguments['plan'] });
    }
    const { next, definition, placement } = plan;
    const recorded = {
      spec,
      version: next.version,
      definition,
      placement,
      generations: [next],
      operation: 'first-roll',
      at,
    };
    copy.services = {
      ...copy.services,
      [service]: { ...recorded, definition: { ...definition, publicNames: [...definition.publicNames] } },
    };
  }
  return copy;
}
