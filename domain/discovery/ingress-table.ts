/** The part of the routing table that comes from Kubernetes Ingresses. Only the borders' routers read it. */
import { z } from 'zod';
import { DNS_NAME } from '../kubernetes-names.ts';
import { INGRESS_BACKENDS_PREFIX, INGRESS_ROUTES_PREFIX } from './keys.ts';
import { parseEtcdEntries } from './projection.ts';
import { ipAndPortSchema, type EtcdEntry } from './values.ts';

/** The host of a rule that names none. */
export const ANY_HOST = '*';

/** `*.example.com` for `shop.example.com`. */
export const wildcardOf = (host: string): string => host.replace(/^[^.]+/, '*');

export const isIngressHost = (host: string): boolean =>
  host === ANY_HOST || DNS_NAME.test(host.replace(/^\*\./, ''));

const BACKEND_ID = /^[a-z0-9_-]+$/;
const hostSchema = z.string().refine(isIngressHost);
const portSchema = z.int().min(1).max(65_535);

const ipSchema = z.ipv4();

/** The API server accepts some ports and addresses that HAProxy would refuse. */
export const endpointSchema = ipAndPortSchema.refine((text) => {
  const [ip, port] = text.split(':');
  return ipSchema.safeParse(ip).success && portSchema.safeParse(Number(port)).success;
});

/** A path as it is sent, without the characters that mean something in a cookie or in a replacement text. */
export const URL_PATH = /^\/([\w./~:@+=,-]|%[\dA-Fa-f]{2})*$/;
const headerValueSchema = z.string().regex(/^[ -~]+$/);

/** A router must not serve a route without these. */
const featuresSchema = z.strictObject({
  rewrite: z
    .strictObject({
      /** Takes the place of the whole path, or of its first `segments`. */
      to: z.string().regex(URL_PATH),
      segments: z.int().min(0).optional(),
      forwardedPrefix: headerValueSchema.optional(),
    })
    .optional(),
  cors: z
    .strictObject({
      /** In lower case. `https://*.example.com` matches one label. Absent if every origin is allowed. */
      origins: z.array(headerValueSchema).optional(),
      methods: headerValueSchema,
      headers: headerValueSchema,
      exposedHeaders: headerValueSchema.optional(),
      allowsCredentials: z.boolean(),
      maxAgeSeconds: z.int().min(0),
    })
    .optional(),
  /** The cookie that keeps a client with one pod. */
  affinity: z
    .strictObject({
      name: headerValueSchema,
      path: headerValueSchema.optional(),
      domain: headerValueSchema.optional(),
      sameSite: headerValueSchema.optional(),
      maxAgeSeconds: z.int().min(0).optional(),
      isAlwaysSecure: z.literal(true).optional(),
    })
    .optional(),
});

/** What the annotations of an Ingress ask for. */
const policySchema = z.object({
  ...featuresSchema.shape,
  redirectsToHttps: z.literal(true).optional(),
  /** Without this, a host that cannot be redirected for lack of a certificate refuses HTTP. */
  fallsBackToHttp: z.literal(true).optional(),
  connectSeconds: z.int().min(1).optional(),
  responseSeconds: z.int().min(1).optional(),
  maxBodyBytes: z.int().min(1).optional(),
  /** The protocol to the pods. */
  tls: z.literal(true).optional(),
  http2: z.literal(true).optional(),
  /** Set if every request gets its own connection to a pod. */
  noReuse: z.literal(true).optional(),
  /** An empty list admits no client. */
  allowedSources: z.array(z.cidrv4()).optional(),
  deniedSources: z.array(z.cidrv4()).optional(),
});
export type IngressPolicy = z.output<typeof policySchema>;

/** One port of a Kubernetes Service. */
const backendSchema = z.object({
  namespace: z.string(),
  service: z.string(),
  /** The number of the Service's port, or the name that could not be resolved. */
  port: z.union([portSchema, z.string()]),
  policy: policySchema,
  /**
   * The selected versions of zonewright's services, each as a block of instance numbers. Routers take their addresses
   * and weights from the services' own entries, so that releases and drains apply to them.
   */
  versions: z.array(z.object({ service: z.string(), block: z.int(), port: portSchema })),
  /** The Service's other endpoints. */
  endpoints: z.array(endpointSchema),
  /** Why the backend cannot have endpoints. */
  problem: z.string().optional(),
});
export type IngressBackend = z.output<typeof backendSchema>;

/**
 * A backend with a rewrite, CORS or affinity is stored with these under `features`, and the rest of its policy under `basicPolicy`.
 * During a migration, the borders of two releases read and write the same keys.
 */
const storedBackendSchema = z.union([
  backendSchema,
  backendSchema
    .omit({ policy: true })
    .extend({ basicPolicy: policySchema, features: featuresSchema })
    .transform(({ basicPolicy, features, ...rest }) => ({
      ...rest,
      policy: { ...basicPolicy, ...features },
    })),
]);

function storedBackendOf(backend: IngressBackend): object {
  const { rewrite, cors, affinity, ...basicPolicy } = backend.policy;
  return [rewrite, cors, affinity].some(Boolean)
    ? { ...backend, policy: undefined, basicPolicy, features: { rewrite, cors, affinity } }
    : backend;
}

const routeSchema = z.object({
  host: hostSchema,
  match: z.enum(['exact', 'prefix', 'default']),
  /** Decoded. A prefix ends with a slash. */
  path: z.string(),
  /** Set if ingress-nginx would read the path as a regular expression. All paths of the host then match in either case. */
  ignoresCase: z.literal(true).optional(),
  /**
   * What a prefix does with a path that continues its last segment, such as `/admin.php` after `/admin`.
   * Default: such a path goes to a wider route.
   */
  longerNames: z.enum(['served', 'closed']).optional(),
  /** Absent if the Ingress is not served. The route then keeps its requests from the host's other routes. */
  backend: z.string().regex(BACKEND_ID).optional(),
});
export type IngressRoute = z.output<typeof routeSchema>;

const entrySchema = z.object({
  namespace: z.string(),
  name: z.string(),
  /** The hosts that the Ingress holds for its namespace. */
  hosts: z.array(hostSchema),
  routes: z.array(routeSchema),
  /** By host, the digest of the certificate from its Secret. */
  certificates: z.array(z.object({ host: hostSchema, digest: z.hex() })),
  problems: z.array(z.string()),
});
export type IngressEntry = z.output<typeof entrySchema>;

export interface IngressTable {
  /** By `<namespace>/<name>`. */
  readonly ingresses: ReadonlyMap<string, IngressEntry>;
  readonly backends: ReadonlyMap<string, IngressBackend>;
}

export const NO_INGRESSES: IngressTable = { ingresses: new Map(), backends: new Map() };

/** An entry that cannot be read is left out, and affects no other. */
export function parseIngressTable(entries: readonly EtcdEntry[]): IngressTable {
  const below = (prefix: string): EtcdEntry[] => entries.filter(({ key }) => key.startsWith(prefix));
  return {
    ingresses: parseEtcdEntries(below(INGRESS_ROUTES_PREFIX), INGRESS_ROUTES_PREFIX, entrySchema, [], /\//),
    backends: parseEtcdEntries(
      below(INGRESS_BACKENDS_PREFIX),
      INGRESS_BACKENDS_PREFIX,
      storedBackendSchema,
      [],
      BACKEND_ID,
    ),
  };
}

/** The backends come first, so that no route is written before its backend. */
export const ingressTableEtcdEntries = ({
  ingresses,
  backends,
}: IngressTable): [key: string, value: string][] => [
  ...[...backends].map(([id, one]): [string, string] => [
    INGRESS_BACKENDS_PREFIX + id,
    JSON.stringify(storedBackendOf(one)),
  ]),
  ...[...ingresses].map(([id, one]): [string, string] => [INGRESS_ROUTES_PREFIX + id, JSON.stringify(one)]),
];

export const isServed = ({ routes }: IngressEntry): boolean =>
  routes.some(({ backend }) => backend !== undefined);

/** By host, the digest of the certificate that an Ingress provides. */
export const ingressCertificates = ({ ingresses }: IngressTable): ReadonlyMap<string, string> =>
  new Map(
    [...ingresses.values()].flatMap(({ certificates }) =>
      certificates.map(({ host, digest }) => [host, digest] as const),
    ),
  );

/** The served hosts that no Secret has a certificate for. */
export function ingressHostsWithoutCertificate(table: IngressTable): string[] {
  const provided = ingressCertificates(table);
  const hosts = [...table.ingresses.values()].filter(isServed).flatMap((one) => one.hosts);
  return [...new Set(hosts)].filter((host) => !provided.has(host));
}
