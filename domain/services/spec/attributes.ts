import { z } from 'zod';
import { patternSchema, wholeNumber } from '../../zone/spec/fields.ts';
import { hostPathSchema, isCleanAbsolutePath } from '../../zone/spec/host-paths.ts';
import { cpuQuantity, memoryQuantity } from '../../quantities.ts';
import { SERVICE_NAME } from '../../discovery/keys.ts';
import { DNS_LABEL } from '../../kubernetes-names.ts';

/** Schemas of a service's containers, endpoints and health check in `services.yml`. */

const port = wholeNumber(1, 65_535);

// RFC 1123 labels, because service names appear in host names, pod names and etcd keys.
const NAME_EXPECTED = 'lower-case letters, digits and dashes, beginning with a letter, at most 40';
export const serviceName = patternSchema(SERVICE_NAME, NAME_EXPECTED);

/** Matches a container image reference (host, path, tag, digest): https://github.com/distribution/reference */
const IMAGE =
  /^([a-zA-Z0-9]([a-zA-Z0-9-]*[a-zA-Z0-9])?(\.[a-zA-Z0-9]([a-zA-Z0-9-]*[a-zA-Z0-9])?)*(:\d{1,5})?\/)?[a-z0-9]+((\.|_{1,2}|-+)[a-z0-9]+)*(\/[a-z0-9]+((\.|_{1,2}|-+)[a-z0-9]+)*)*(:\w[\w.-]{0,127})?(@[a-z0-9]+:[0-9a-f]{32,128})?$/;
export const imageName = patternSchema(
  IMAGE,
  'the name of a container image, e.g. "registry.example.com/web:2" (lower case, tag after ":")',
);

/** Parses a mount target: `/data`, `/data:ro` or `/data:rw`. */
export function parseMountTarget(target: string): { readonly mountPath: string; readonly readOnly: boolean } {
  return { mountPath: target.replace(/:r[ow]$/, ''), readOnly: !target.endsWith(':rw') };
}

const targetPath = z.string().refine((target) => isCleanAbsolutePath(parseMountTarget(target).mountPath), {
  error: 'an absolute path in the container, e.g. "/data", or "/data:rw" to make it writable',
});
const volumes = z.record(hostPathSchema, targetPath);

/** The prefix of the variables that zonewright sets in every container; see `objects.ts`. */
export const RESERVED_VARIABLE_PREFIX = 'ZONEWRIGHT_';

const variable = z
  .string()
  .regex(/^[A-Za-z_][A-Za-z0-9_]*$/, 'the name of a variable: letters, digits and "_"')
  .refine((name) => !name.startsWith(RESERVED_VARIABLE_PREFIX), {
    error: `another name: the prefix ${RESERVED_VARIABLE_PREFIX} is reserved`,
  });
const notText = { error: 'text, in quotes if YAML could read it as another type' };
/** The value of an environment variable. Fractions and booleans are refused: as text they might not be as written. */
const variableValue = z.union([z.string(), z.int(notText).transform(String)], notText);

const resources = z.strictObject({
  cpu: cpuQuantity.optional().meta({
    description:
      'The CPU request, in cores or as a Kubernetes quantity: 0.5 or "500m". It is not a limit. Default: no request.',
  }),
  memory: memoryQuantity.optional().meta({
    description:
      'The memory request and limit, as a Kubernetes quantity such as "256Mi". A plain number is bytes. Default: no request or limit.',
  }),
});

/** The uid of the Unix user `nobody`, which owns no files. */
export const NOBODY_UID = 65_534;

export const containerSchema = z.strictObject({
  name: patternSchema(DNS_LABEL, 'lower-case letters, digits and dashes, at most 63, e.g. "app"').meta({
    description: 'The name of the container, unique within the service.',
  }),
  image: imageName.meta({ description: 'The container image, as "docker pull" takes it.' }),
  port: port.optional().meta({
    description:
      "The TCP port on which the container listens, at its pod's address. At least one container must have one.",
  }),
  host_port: port.optional().meta({
    description:
      'A TCP port to open on every worker node and forward to the service. Only the container with the routed port can have one. Default: none.',
  }),
  docker_options: z
    .union([z.string(), z.array(z.string())])
    .optional()
    .meta({
      description:
        'Options of "docker run", as a line or a list. Those with a counterpart in Kubernetes are translated, and the others are refused. Default: none.',
    }),
  args: z
    .union([z.array(z.string()), z.string()])
    .optional()
    .meta({
      description:
        "Arguments for the image's entry point: a list, or one line that is split by the quoting rules of sh. Nothing is expanded. Default: the image's own.",
    }),
  environment: z.record(variable, variableValue).optional().meta({
    description:
      'Environment variables, passed literally. Plans, workflow histories and pods show them, so use "secrets" for secret values. The prefix ZONEWRIGHT_ is reserved. Default: none.',
  }),
  resources: resources
    .optional()
    .meta({ description: 'CPU and memory to reserve for the container. Default: none.' }),
  user: wholeNumber(1, 2_147_483_647).default(NOBODY_UID).meta({
    description:
      'The uid and gid that the container runs as. Root is not allowed. Default: 65534 (the user "nobody").',
  }),
  volumes: volumes.default({}).meta({
    description:
      'Host paths to mount, each mapped to its path in the container. A mount is read-only unless that path ends with ":rw". Allowed are /srv, /mnt, the program folders under /usr (read-only), and "hostVolumes" of the zone file. Default: none.',
  }),
});

const discovery = z.enum(['static', 'dynamic']);

export const monitoringEndpoint = z.strictObject({
  job_name: z
    .string()
    .min(1)
    .optional()
    .meta({ description: "The Prometheus job label. Default: the service's name." }),
  type: discovery.optional().meta({
    description:
      '"static" scrapes every instance that should exist, so a missing one shows as down. "dynamic" scrapes only those that are serving. Default: static.',
  }),
  port: port.meta({ description: 'The port on which each instance serves metrics.' }),
  scheme: z
    .enum(['http', 'https'])
    .default('https')
    .meta({ description: 'The protocol for scraping. Default: https.' }),
});

export const publicEndpoint = z.strictObject({
  name: serviceName.meta({
    description:
      'The service is published as <name>.<domain>, where the domain is "https.domain" of the zone file, or else the zone\'s own.',
  }),
  type: discovery.optional().meta({
    description:
      '"dynamic" routes only to the instances that pass their health check. "static" keeps routing to an instance that fails it, as long as it accepts connections. Default: dynamic.',
  }),
  port: port.meta({
    description: 'The container port to route to. With scheme "tcp", borders listen on the same port.',
  }),
  scheme: z
    .enum(['http', 'https', 'tcp', 'grpc'], { error: '"http", "https", "tcp" or "grpc"' })
    .optional()
    .meta({
      description:
        'The protocol from the HAProxy router to the service. An "https" endpoint needs a server certificate in "service_credentials", and is published only in zones with HTTPS. "grpc" is HTTP/2 without TLS; with TLS, use "https" and "router.http2". Default: https.',
    }),
  enable_sso_proxy: z.boolean().optional().meta({
    description:
      'Admit only users who have signed in with the provider in "signIn" of the zone file. Default: false.',
  }),
});

export const healthCheckSpecSchema = z.strictObject({
  type: z.enum(['http', 'tcp']).optional().meta({
    description:
      '"http" sends a GET request; "tcp" opens a connection. Default: http if "path" is set, otherwise tcp.',
  }),
  path: patternSchema(/^\/[^\s#]*$/, 'a path, e.g. "/healthz"')
    .optional()
    .meta({ description: 'The path of an HTTP check. Default: "/".' }),
  port: port.optional().meta({ description: 'The container port to check. Default: the routed port.' }),
  interval_seconds: wholeNumber(1, 300)
    .default(2)
    .meta({ description: 'Seconds between checks. Default: 2.' }),
  timeout_seconds: wholeNumber(1, 60)
    .default(2)
    .meta({ description: 'Seconds after which a check fails. Default: 2.' }),
  failures: wholeNumber(1, 20).default(3).meta({
    description: 'Consecutive failed checks after which an instance gets no more traffic. Default: 3.',
  }),
});

const seconds = (description: string) => wholeNumber(1, 43_200).optional().meta({ description });

export const routerSchema = z.strictObject({
  default: z.boolean().optional().meta({
    description:
      'Also send the service every HTTP request that names no service, such as one for the address of a border. Only one service of a zone can have it. Default: false.',
  }),
  http2: z.boolean().optional().meta({
    description: 'Speak HTTP/2 to the service instances. Default: only with scheme "grpc".',
  }),
  reuse_connections: z.boolean().optional().meta({
    description:
      'Let GET and OPTIONS requests share connections to the instances. With false, every HTTP/1.1 request gets its own connection. Default: true.',
  }),
  connect_timeout_seconds: seconds(
    'Seconds to wait for a connection to an instance before trying another. Default: 1.',
  ),
  response_timeout_seconds: seconds(
    'Seconds that an instance may stay silent before or during a response. Default: 3600.',
  ),
  idle_timeout_seconds: seconds(
    'Seconds that a WebSocket, a TCP connection, a gRPC client or an upload may stay silent. Default: 3600, and 60 for an upload.',
  ),
  max_header_kib: wholeNumber(64, 256).optional().meta({
    description:
      "The size limit for the URL and headers of a request or response. The highest value among a zone's services applies to all. Default: 64.",
  }),
});

export type Container = z.output<typeof containerSchema>;
export type HealthCheckSpec = z.output<typeof healthCheckSpecSchema>;
export type PublicEndpoint = z.output<typeof publicEndpoint>;
