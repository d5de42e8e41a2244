/**
 * One service in `services.yml`. Stored records are parsed with this schema too, so it must keep accepting everything
 * that it ever accepted. Newer rules for files are in `validation.ts`.
 */
import { z } from 'zod';
import { DEFAULT_DRAIN_SECONDS } from '../../discovery/values.ts';
import { schedulingGroupNameSchema, wholeNumber } from '../../zone/spec/fields.ts';
import { ALL_WORKERS_GROUP } from './placement.ts';
import {
  containerSchema,
  healthCheckSpecSchema,
  monitoringEndpoint,
  publicEndpoint,
  routerSchema,
} from './attributes.ts';
import { credentialSchema } from './credentials.ts';
import { oauth2Client } from './oauth2.ts';
import { serviceSecretSchema } from './secrets.ts';
import { MAX_INSTANCES, instanceCountOrZeroSchema, strategySchema } from './strategy.ts';
import { serviceDeploymentSchema, type ServiceDeployment } from './deployment.ts';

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
    description:
      'The number of service instances, or "all" for one per worker node of the scheduling group. Default: all.',
  });

/** An attribute that is always refused, with the reason. */
const never = (why: string) =>
  z
    .unknown()
    .refine((value) => value === undefined, { error: `no value: ${why}` })
    .optional()
    .meta({ description: `Refused: ${why}.`, not: {} });

const VOLUMES = 'a roll replaces instances with new ones, which cannot take over the volumes of the old ones';
const SCALING =
  'a roll needs a fixed number of instances; set num_instances, or put a HorizontalPodAutoscaler among the manifests that "from" names';

export const serviceSchema = z.strictObject({
  scheduling_group: schedulingGroupNameSchema
    .optional()
    // "all" means no restriction, as in Ansible.
    .transform((group) => (group === ALL_WORKERS_GROUP ? undefined : group))
    .meta({
      description:
        'Run only on the worker nodes of this group ("workers[].groups" in the zone file). Default: all.',
    }),
  num_instances: numInstances,
  one_per_node: z.boolean().optional().meta({
    description:
      'Never run two instances of the service on one worker node. num_instances then cannot exceed the number of worker nodes. Default: false.',
  }),
  service_credentials: z.array(credentialSchema).default([]).meta({
    description:
      "TLS certificates from the zone's services CA, for mutual TLS between services. Keys are generated on each node, and certificates are renewed automatically. Default: none.",
  }),
  secrets: z.array(serviceSecretSchema).optional().meta({
    description:
      'Secrets to mount as files in /run/secrets. Each entry is a name, or a map with "name". Default: none.',
  }),
  oauth2_clients: z.array(oauth2Client).optional().meta({
    description:
      "OAuth 2.0 clients to register with the zone's OpenID provider. They are removed with the service. Default: none.",
  }),
  monitoring_endpoints: z
    .array(monitoringEndpoint)
    .default([])
    .meta({ description: 'Endpoints that Prometheus scrapes on each service instance. Default: none.' }),
  public_endpoints: z.array(publicEndpoint).default([]).meta({
    description:
      'The public host names under which borders publish the service. All must have the same port and scheme. Default: not published.',
  }),
  router: routerSchema.optional().meta({
    description: "The HAProxy routers' protocol, timeouts and limits for the service. Default: see each key.",
  }),
  containers: z.array(containerSchema).default([]).meta({
    description:
      'The containers of each service instance. They run in one pod and share its address. Default: none, and the service runs as the systemd unit <service>@.service from the machine image.',
  }),
  from: z
    .custom<ServiceDeployment>((value) => serviceDeploymentSchema.safeParse(value).success, {
      error: 'the path of Kubernetes manifests, in a services file that is read from disk',
      abort: false,
    })
    .optional()
    .meta({
      type: 'string',
      description:
        'Instead of "containers": a file or folder of Kubernetes manifests, relative to this file. Its Deployment is rolled, and its other objects are applied. Default: none.',
    }),
  health: healthCheckSpecSchema.optional().meta({
    description:
      'The readiness check that a service instance must pass to get traffic. Default: a TCP connection to the port that receives the traffic.',
  }),
  drain_seconds: wholeNumber(0, 3_600)
    .default(DEFAULT_DRAIN_SECONDS)
    .meta({
      description: `The maximum number of seconds to wait for connections to a deregistered service instance to close before that instance is stopped. Default: ${DEFAULT_DRAIN_SECONDS}.`,
    }),
  min_available: instanceCountOrZeroSchema.optional().meta({
    description:
      'The disruption budget: how many instances must keep serving during evictions. A number, or a percentage that is rounded up. Default: num_instances.',
  }),
  strategy: strategySchema.optional().meta({
    description:
      'How a roll (rolling update) replaces service instances. Default: all new instances start before any old one stops.',
  }),
  volume_claim_templates: never(VOLUMES),
  volumeClaimTemplates: never(VOLUMES),
  autoscaler: never(SCALING),
  autoscaling: never(SCALING),
});

export type ServiceSpec = z.output<typeof serviceSchema>;
