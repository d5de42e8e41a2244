import { z } from 'zod';
import { SERVICE_NAME } from './keys.ts';
import type { TrafficSplit } from './traffic.ts';
import { DNS_NAME } from '../kubernetes-names.ts';

/** The TTL of registrations and router reports. */
export const DISCOVERY_LEASE_TTL_SECONDS = 60;

/** The labels, port name, readiness gate and annotation that node agents read from service pods. */
export const SERVICE_LABEL = 'zonewright.dev/service';
export const INSTANCE_NUMBER_LABEL = 'apps.kubernetes.io/pod-index';
export const SERVING_PORT_NAME = 'serve';
/** The routed port of a pod from manifests, whose ports keep their own names. */
export const SERVING_PORT_ANNOTATION = 'zonewright.dev/port';
export const SERVING_READINESS_GATE = 'zonewright.dev/serving';
/** On the pods of a service whose public endpoints have `type: static`. */
export const STATIC_ROUTING_LABEL = 'zonewright.dev/static';
export const DEREGISTERED_ANNOTATION = 'zonewright.dev/withdrawn';

const port = z.number().int().min(1).max(65_535);
const hostName = z.string().regex(DNS_NAME, 'a host name');
const IP_AND_PORT_PATTERN = /^\d{1,3}(\.\d{1,3}){3}:\d{1,5}$/;
export const ipAndPortSchema = z
  .string()
  .regex(IP_AND_PORT_PATTERN, 'an address and port, e.g. "10.64.0.5:8080"');

export const serviceName = z.string().regex(SERVICE_NAME, 'the name of a service');

/** `/members/<node>`: a worker node that may register instances, and its pod range. */
export const memberSchema = z.object({
  podCidr: z.cidrv4(),
  instanceId: z.string(),
  name: z.string(),
  privateIp: z.ipv4().optional(),
});
export type DiscoveryMember = z.infer<typeof memberSchema>;

/** The value of `/borders/<instance id>`, which registers a border. Rolling updates wait for its router. */
export const borderSchema = z.object({ name: z.string(), privateIp: z.ipv4().optional() });

/** The default of `drain_seconds`. */
export const DEFAULT_DRAIN_SECONDS = 60;

/** How routers serve a service, as far as that differs from the defaults. */
export const proxySettingsSchema = z.object({
  /** Set if the instances speak HTTP/2. */
  http2: z.literal(true).optional(),
  /** Set if the service gets the requests that name no service. */
  isDefault: z.literal(true).optional(),
  connectSeconds: z.number().int().min(1).optional(),
  responseSeconds: z.number().int().min(1).optional(),
  idleSeconds: z.number().int().min(1).optional(),
  headerKib: z.number().int().min(1).optional(),
  /** Set if every request gets its own connection. */
  noReuse: z.literal(true).optional(),
});
export type ProxySettings = z.output<typeof proxySettingsSchema>;

/** `/definitions/<service>`: how a service is routed. Registrations of a service without a definition are ignored. */
export const definitionSchema = z.object({
  /** The protocol from routers to instances. */
  scheme: z.enum(['http', 'https', 'tcp']),
  /** The TCP port on borders at which the service is published. */
  hostPort: port.optional(),
  /** The TCP port on worker nodes at which the service is published. */
  workerPort: port.optional(),
  /** Host names in addition to `<service>.<any domain>`. */
  publicNames: z.array(hostName).default([]),
  /** If set, routers admit only signed-in users to the service. */
  signIn: z.literal(true).optional(),
  proxy: proxySettingsSchema.optional(),
  /** The container port that is routed. */
  port,
  /** Ports by container name. Each of these containers gets its own DNS name in the zone. */
  containers: z.record(z.string(), port).optional(),
  /** How long connections to a deregistered instance may take to close. */
  drainSeconds: z.number().int().min(0).default(DEFAULT_DRAIN_SECONDS),
  /** If set, the service gets its own user in the discovery etcd, for locks and leader elections. */
  coordination: z.literal(true).optional(),
  /** The `monitoring_endpoints` that the zone's Prometheus scrapes. */
  metrics: z
    .array(
      z.object({
        job_name: z.string().optional(),
        type: z.enum(['static', 'dynamic']).optional(),
        port,
        scheme: z.enum(['http', 'https']),
      }),
    )
    .optional(),
});
export type RoutingDefinition = z.output<typeof definitionSchema>;

/** `/nodes/<node>/<service>/<number>`: the registration of a serving instance. */
export const instanceRegistrationSchema = z.object({
  address: ipAndPortSchema,
  pod: z.string(),
  uid: z.string(),
});
export type InstanceRegistration = z.infer<typeof instanceRegistrationSchema>;

/**
 * Replaces the registration of an instance with static endpoints while it fails its health check. It has no `address`,
 * so it cannot be mistaken for the registration of a healthy instance.
 */
export const unreadyRegistrationSchema = z.object({
  unreadyAddress: ipAndPortSchema,
  pod: z.string(),
  uid: z.string(),
});
export type UnreadyRegistration = z.infer<typeof unreadyRegistrationSchema>;

/** The value of `/nodes/<node>/agent`, which exists while the node's agent holds its lease. */
export const agentLivenessSchema = z.object({ bootId: z.string(), at: z.iso.datetime() });

export const requestCountSchema = z.object({ requests: z.number(), failed: z.number() });
export type RequestCount = z.output<typeof requestCountSchema>;

const rollCountsSchema = z.object({
  /** The old instances, in the minute before the roll. */
  earlier: requestCountSchema,
  old: requestCountSchema,
  next: requestCountSchema,
});
export type RollCounts = z.output<typeof rollCountsSchema>;

/** The value of a key below `COUNTED_ROUTES_PREFIX`: groups of HAProxy backends, by name. */
export const countedRoutesSchema = z.record(z.string(), z.array(z.string()));
export type CountedRoutes = z.output<typeof countedRoutesSchema>;

/** `rejected` counts the responses with a 4xx status, which are no failures. */
const routeCountSchema = requestCountSchema.extend({ rejected: z.number() });
export type RouteCount = z.output<typeof routeCountSchema>;

const routeCountsSchema = z.object({
  /** When the router began to count, by its own clock. */
  began: z.number(),
  /** `earlier` and `lately` are the two parts of the minute before that. */
  groups: z.record(
    z.string(),
    z.object({ earlier: routeCountSchema, lately: routeCountSchema, since: routeCountSchema }),
  ),
});

const unreachedInstanceSchema = z.object({
  /** Why the router's check failed. Absent until the first check has a result. */
  failure: z.string().optional(),
  /** Set if the instance refused the connection or failed the TLS handshake, which a dead node would not do. */
  isRefused: z.literal(true).optional(),
  /** The address and port that failed, if the check was for an Ingress. */
  address: z.string().optional(),
  /** Set if an earlier check passed. */
  wasReached: z.literal(true).optional(),
});
export type UnreachedInstance = z.output<typeof unreachedInstanceSchema>;

/** A router's status report: the value of `/routers/<instance id>`, which expires with the router's lease. */
export const routerReportSchema = z.object({
  /** Highest revision of `/services/` that the router has rendered, checked and loaded. */
  revision: z.number().int(),
  /** The revision of the oldest HAProxy process that still runs. Processes of earlier reloads have exited. */
  drained: z.number().int(),
  at: z.iso.datetime(),
  /** The revision of the routes of Ingresses that the router has loaded. Absent if it has loaded none. */
  ingressRevision: z.number().int().optional(),
  /** Why a later revision could not be loaded, or only in part. */
  error: z.string().optional(),
  /** Service ports that another program on the border has bound. Everything else is routed. */
  taken: z.array(port).readonly().optional(),
  /** By service, the instances that are no longer routed but may still have connections. */
  draining: z.record(z.string(), z.array(z.number())).optional(),
  /** The requests of running rolls, by the `countAs` of their traffic splits. */
  counts: z.record(z.string(), rollCountsSchema).optional(),
  /** When the agent that holds `counts` started, in Unix milliseconds. */
  startedAt: z.number().optional(),
  /** The requests of the routes that releases are watching, by the name of their key. */
  routeCounts: z.record(z.string(), routeCountsSchema).optional(),
  /** By service and number, the registered instances of published services that have not passed the router's health check. */
  unreached: z.record(z.string(), z.record(z.string(), unreachedInstanceSchema)).optional(),
  /** What is wrong with the machine's HAProxy, router agent or ingress controller. */
  failing: z.array(z.string()).optional(),
  /** Set if the border runs an ingress controller that reports that it is alive. */
  hasIngressController: z.literal(true).optional(),
  /** Set by an operation, not by the router: asks it to close each keep-alive connection after its next response. */
  reconnect: z.literal(true).optional(),
});
export type RouterReport = z.infer<typeof routerReportSchema>;

/** An etcd key that was skipped when the routing table was built, with the reason. */
export const skippedKeySchema = z.object({ key: z.string(), reason: z.string() });
export type SkippedKey = z.infer<typeof skippedKeySchema>;

/** The status of a host name's public certificate: the value of `/https/names/<host>`. */
export const publicCertificateSchema = z.object({
  /** SHA-256 of the certificate in the zone store. */
  fingerprint: z.string().optional(),
  notAfter: z.iso.datetime().optional(),
  /** When to renew the certificate: after two thirds of its lifetime. */
  renewAt: z.iso.datetime().optional(),
  /** Why the last certificate order failed. */
  error: z.string().optional(),
  /** The number of consecutive failed orders. */
  failures: z.number().int().default(0),
  retryAt: z.iso.datetime().optional(),
  /** Set if the DNS name pointed elsewhere at the last order. Once it points at this zone, `retryAt` is ignored. */
  elsewhere: z.literal(true).optional(),
});
export type PublicCertificate = z.output<typeof publicCertificateSchema>;
export type PublicCertificates = Readonly<Record<string, PublicCertificate>>;

/** The routing entry of a service: its keys below `/services/<name>/`. */
export interface ServiceRoute {
  readonly scheme: 'http' | 'https' | 'tcp';
  readonly hostPort?: number;
  readonly names: readonly string[];
  /** If set, routers admit only signed-in users to the service. */
  readonly signIn?: true;
  /** The `ip:port` of each instance, keyed by instance number. */
  readonly hosts: Readonly<Record<number, string>>;
  /** The same for instances with static endpoints that fail their health check. Routers use them, but DNS does not. */
  readonly unready?: Readonly<Record<number, string>>;
  readonly proxy?: ProxySettings;
  /** Set during a roll. */
  readonly traffic?: TrafficSplit;
}
export type ServiceRoutes = ReadonlyMap<string, ServiceRoute>;
export type NamedServiceRoute = readonly [name: string, view: ServiceRoute];

/** The routing table, and which revision of it each router has loaded. */
export interface DiscoveryState {
  readonly services: Readonly<Record<string, ServiceRoute>>;
  /** Each router's status report, keyed by its border's instance id; null if the router does not report. */
  readonly routers: Readonly<Record<string, RouterReport | null>>;
  /** The routers on worker nodes, in a zone that has one on every node. */
  readonly nodeRouters?: {
    readonly count: number;
    readonly upToDate: number;
    /** Up to ten routers that have not fully loaded the last change, by node name. */
    readonly late: Readonly<Record<string, RouterReport>>;
  };
  /** Services that have no instance left in service discovery. Routers keep their last known instances. */
  readonly frozen: readonly string[];
  /** The etcd keys that were skipped when the routing table was built, each with the reason. */
  readonly problems: readonly SkippedKey[];
  /** When each service exceeded its storage quota in the discovery etcd; absent if none has. */
  readonly overfull?: Readonly<Record<string, string>>;
  /** Public certificates by host name; absent if the zone has no HTTPS. */
  readonly certificates?: PublicCertificates;
  /** Absent if the zone serves no Ingresses. */
  readonly ingresses?: readonly IngressSummary[];
}

/** An Ingress as it is shown to users. */
export interface IngressSummary {
  /** `<namespace>/<name>` */
  readonly ingress: string;
  /** The services of zonewright that it leads to. */
  readonly services: readonly string[];
  /** The host and path, the Service and its port, and the number of endpoints that get requests. */
  readonly routes: readonly {
    readonly route: string;
    readonly backend: string;
    readonly endpoints: number;
  }[];
  readonly problems: readonly string[];
}

/** An etcd key and its value. */
export interface EtcdEntry {
  readonly key: string;
  readonly value: string;
  /** The revision at which the key was created. */
  readonly created: number;
}
