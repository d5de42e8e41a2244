/**
 * One service as `services.yml` describes it. Records are read by this, too: what it once let pass it lets pass for ever.
 * What files are refused for since then is in `agreement.ts`.
 */
import { z } from 'zod';
import { DRAIN_SECONDS } from '../../discovery/values.ts';
import { groupName, wholeNumber } from '../../zone/spec/fields.ts';
import { EVERYBODY } from '../plan/placement.ts';
import { container, health, monitoringEndpoint, publicEndpoint } from './attributes.ts';
import { credential } from './credentials.ts';
import { oauth2Client } from './oauth2.ts';
import { secret } from './secrets.ts';
import { MAX_INSTANCES, someOrNoInstances, strategySchema } from './strategy.ts';

const isCount = (value: unknown): boolean =>
  value === 'all' || (Number.isInteger(value) && Number(value) >= 1 && Number(value) <= MAX_INSTANCES);

const numInstances = z
  .custom<'all' | number>(isCount, {
    error: `"all" or a whole number from 1 to ${MAX_INSTANCES}`,
    abort: false,
  })
  .default('all')
  .meta({
    anyOf: [{ const: 'all' }, { type: 'integer', minimum: 1, maximum: MAX_INSTANCES }],
    description: 'How many instances; "all": as many as there are workers that it may run on.',
  });

/** What a rolled service cannot have, whatever its value. */
const never = (why: string) =>
  z
    .unknown()
    .refine((value) => value === undefined, { error: `nothing: ${why}` })
    .optional()
    .meta({ description: `Refused: ${why}.`, not: {} });

const VOLUMES = 'instances of a service are replaced by new ones, to which no volume of an old one can go';
const SCALING = 'a roll counts on the number of instances that it found; set num_instances';

export const serviceSchema = z.strictObject({
  scheduling_group: groupName
    .optional()
    // As Ansible's group of that name, which these files are written for.
    .transform((group) => (group === EVERYBODY ? undefined : group))
    .meta({
      description:
        'Only workers of this group, which the zone file puts them in; all workers with "all" or without it.',
    }),
  num_instances: numInstances,
  one_per_node: z.boolean().optional().meta({
    description: 'No worker runs two of its instances: there may be no more of them than workers.',
  }),
  service_credentials: z.array(credential).default([]).meta({
    description:
      'Keys and certificates, made on each node that the service runs on and renewed there, by which services know each other.',
  }),
  secrets: z
    .array(secret)
    .optional()
    .meta({ description: 'Files in /run/secrets, by the names of secrets.' }),
  oauth2_clients: z.array(oauth2Client).optional().meta({
    description:
      'Clients at the OpenID provider of the zone, registered for this service and removed with it.',
  }),
  monitoring_endpoints: z.array(monitoringEndpoint).default([]),
  public_endpoints: z.array(publicEndpoint).default([]),
  containers: z.array(container).default([]),
  health: health
    .optional()
    .meta({ description: 'When an instance may be routed. Without it: once its port accepts a connection.' }),
  drain_seconds: wholeNumber(0, 3_600).default(DRAIN_SECONDS).meta({
    description:
      'An instance that routers no longer know is stopped once no connection needs it, and at the latest after this long.',
  }),
  min_available: someOrNoInstances.optional().meta({
    description:
      'Instances that evictions must leave announced. A percentage is rounded up. Default: num_instances.',
  }),
  strategy: strategySchema.optional().meta({ description: 'How its instances are replaced by new ones.' }),
  volume_claim_templates: never(VOLUMES),
  volumeClaimTemplates: never(VOLUMES),
  autoscaler: never(SCALING),
  autoscaling: never(SCALING),
});

export type ServiceSpec = z.output<typeof serviceSchema>;
