import { z } from 'zod';
import { text, wholeNumber } from '../../zone/spec/fields.ts';
import { hostPath, isPath } from '../../zone/spec/host-paths.ts';
import { cpuQuantity, memoryQuantity } from './quantities.ts';

/** Parts of a service in `services.yml`, each with the attributes and defaults that its documentation gives it. */

const port = wholeNumber(1, 65_535);

// RFC 1123 labels: names of services are parts of host names, of pods' names and of keys in etcd.
export const NAME = /^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$/;
const NAME_EXPECTED = 'lower-case letters, digits and dashes, beginning with a letter, at most 40';
export const serviceName = text(NAME, NAME_EXPECTED);

/** https://github.com/distribution/reference: host, path, tag, digest. */
const IMAGE =
  /^([a-zA-Z0-9]([a-zA-Z0-9-]*[a-zA-Z0-9])?(\.[a-zA-Z0-9]([a-zA-Z0-9-]*[a-zA-Z0-9])?)*(:\d{1,5})?\/)?[a-z0-9]+((\.|_{1,2}|-+)[a-z0-9]+)*(\/[a-z0-9]+((\.|_{1,2}|-+)[a-z0-9]+)*)*(:\w[\w.-]{0,127})?(@[a-z0-9]+:[0-9a-f]{32,128})?$/;
export const imageName = text(
  IMAGE,
  'the name of a container image, e.g. "registry.example.com/web:2" (lower case, tag after ":")',
);

/** Path in the container, and whether it may write there: `/data`, `/data:ro` or `/data:rw`. */
export function mountOf(target: string): { readonly mountPath: string; readonly readOnly: boolean } {
  return { mountPath: target.replace(/:r[ow]$/, ''), readOnly: !target.endsWith(':rw') };
}

const targetPath = z.string().refine((target) => isPath(mountOf(target).mountPath), {
  error: 'an absolute path in the container, e.g. "/data", or "/data:rw" to write there',
});
const volumes = z.record(hostPath, targetPath);

/** Set in every container; see `objects.ts`. */
export const OWN_VARIABLES = 'ZONEWRIGHT_';

const variable = z
  .string()
  .regex(/^[A-Za-z_][A-Za-z0-9_]*$/, 'the name of a variable: letters, digits and "_"')
  .refine((name) => !name.startsWith(OWN_VARIABLES), {
    error: `another name: ${OWN_VARIABLES}… say which instance it is`,
  });
/** A fraction or a word of YAML's own might be another text than was written. */
const variableValue = z.union([z.string(), z.int().transform(String)], {
  error: 'text, in quotes where it could be something else',
});

const resources = z.strictObject({
  cpu: cpuQuantity
    .optional()
    .meta({ description: 'Processors that are kept free for it; it may use more while others do not.' }),
  memory: memoryQuantity
    .optional()
    .meta({ description: 'Memory that is kept free for it, and the most that it may use.' }),
});

/** The user nobody, who owns no file. */
export const NOBODY = 65_534;

export const container = z.strictObject({
  name: text(
    /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/,
    'lower-case letters, digits and dashes, at most 63, e.g. "app"',
  ).meta({ description: 'Name of the container; containers of different services may have the same.' }),
  image: imageName.meta({ description: 'Which image to run.' }),
  port: port
    .optional()
    .meta({ description: 'Port that the container listens on, at the address of its pod.' }),
  host_port: port.optional().meta({
    description: 'Port of the addresses of all workers that leads to it. Only of the port that is routed.',
  }),
  docker_options: z
    .union([z.string(), z.array(z.string())])
    .optional()
    .meta({
      deprecated: true,
      description: 'Deprecated: has no effect. Most options have an attribute of their own.',
    }),
  args: z
    .union([z.array(z.string()), z.string()])
    .optional()
    .meta({ description: 'Arguments of the entry point: a list, or words as a shell would part them.' }),
  environment: z.record(variable, variableValue).optional().meta({
    description:
      'Variables of its environment. Nothing secret: whoever may read plans, histories or pods reads them.',
  }),
  resources: resources.optional(),
  user: wholeNumber(1, 2_147_483_647)
    .default(NOBODY)
    .meta({ description: 'Number of the user that it runs as: never root; nobody without it.' }),
  volumes: volumes.default({}).meta({
    description:
      'Paths of the machine, each with the path where the container sees it: read only, unless ":rw" stands behind that.',
  }),
});

const discovery = z.enum(['static', 'dynamic']);

export const monitoringEndpoint = z.strictObject({
  /** Name of the service without it. */
  job_name: z.string().min(1).optional(),
  type: discovery.optional(),
  port,
  scheme: z.enum(['http', 'https']).default('https'),
});

export const publicEndpoint = z.strictObject({
  name: serviceName.meta({ description: 'Public name: <name>.<domain of the zone>.' }),
  type: discovery.optional(),
  port: port.meta({ description: 'Port where the service is running.' }),
  scheme: z.enum(['http', 'https', 'tcp'], { error: '"http", "https" or "tcp"' }).optional().meta({
    description:
      'How the router speaks to the service: https where it is left out, which is published only in zones with HTTPS.',
  }),
  enable_sso_proxy: z.boolean().optional().meta({
    description:
      'Only people who are signed in reach it, by "signIn" of the zone file; everybody without it.',
  }),
});

export const health = z.strictObject({
  type: z
    .enum(['http', 'tcp'])
    .optional()
    .meta({ description: 'http where a path is given, else tcp: whether the port accepts a connection.' }),
  path: text(/^\/[^\s#]*$/, 'a path, e.g. "/healthz"').optional(),
  port: port.optional().meta({ description: 'The port that is served, without it.' }),
  interval_seconds: wholeNumber(1, 300).default(2),
  timeout_seconds: wholeNumber(1, 60).default(2),
  /** Failures in a row after which an instance is no longer routed. */
  failures: wholeNumber(1, 20).default(3),
});

export type Container = z.output<typeof container>;
export type Health = z.output<typeof health>;
export type PublicEndpoint = z.output<typeof publicEndpoint>;
