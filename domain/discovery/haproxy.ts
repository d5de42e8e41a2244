import { sha256Hex } from '../hash.ts';
import { forwardingHeaderRules, httpFrontendLines, type RouterHttps } from './haproxy-http.ts';
import {
  SERVER_CHECK_OPTIONS,
  UPGRADES_TABLE,
  withoutHaproxyServerLines,
  upgradesKeySuffix,
} from './haproxy-servers.ts';
import { NO_REUSE, REUSING_DEFAULTS, REUSING_SERVER_OPTIONS, SLOW_BACKENDS_TABLE } from './haproxy-reuse.ts';
import { haproxySignInSections } from './haproxy-sign-in.ts';
import { routeWeights } from './layout.ts';
import type { NamedServiceRoute, ServiceRoute, ServiceRoutes } from './values.ts';
import type { RouterIngress } from './haproxy-ingress.ts';
import { ingressPolicyRules, withStandbyApart } from './haproxy-ingress-policy.ts';
import { ingressServerLister, type IngressServer } from './ingress-servers.ts';
import type { IngressBackend } from './ingress-table.ts';

/** The port on which services are routed by host name and path. */
const HTTP_PORT = 80;

export interface RouterSettings {
  /** The admin socket. On a reload, the new process takes over the listeners through it. */
  readonly statsSocket: string;
  /** The address to listen on. Default: all. */
  readonly bind?: string;
  /** The port on which the router accepts HTTP. Default: 80. */
  readonly httpPort?: number;
  /** The router's HTTPS settings. Absent if the zone has no HTTPS. */
  readonly https?: RouterHttps | undefined;
  /** The routes of Kubernetes Ingresses. Absent if the router serves none. */
  readonly ingress?: RouterIngress | undefined;
  /** The CA file for verifying services that use HTTPS. If it is absent, those services get no traffic. */
  readonly servicesAuthority?: string | undefined;
  /** True if every node runs a router. Health checks are then less frequent, to limit the load on instances. */
  readonly isOneOfMany?: boolean;
  /** The address and port of the Prometheus endpoint. Default: no endpoint. */
  readonly metrics?: string;
}

/**
 * Renders the router's configuration, deterministically. `description` holds a digest of everything but the servers, so
 * `show info` tells which configuration a running process has loaded, and `show stat` tells its servers.
 */
export function renderHaproxy(services: ServiceRoutes, settings: RouterSettings): string {
  const named = [...services].toSorted(([a], [b]) => (a < b ? -1 : 1));
  const { bind = '', httpPort = HTTP_PORT, https, ingress, isOneOfMany } = settings;
  const serversOf = ingressServerLister(services);
  const backends = [
    ...named.map(([name, view]) => backend(name, view, settings)),
    ...[...(ingress?.backends ?? [])].flatMap(([id, one]) =>
      withStandbyApart(id, one, serversOf(one)).map(([name, servers]) =>
        ingressBackend(name, one, servers, services),
      ),
    ),
  ];
  const body = [
    global(named, settings),
    section('defaults', DEFAULT_LINES),
    section('frontend http', [
      ...httpFrontendLines(named, { bind, port: httpPort, https, ingress, isOneOfMany }),
      ...clientTimeout(named, ingress),
    ]),
    ...metricsFrontend(settings),
    upgradesTable(),
    ...named.flatMap(([name, view]) => portFrontend(name, view, settings)),
    ...haproxySignInSections(named, https?.signIn).map(([head, lines]) => section(head, lines)),
    ...backendSections(backends),
  ].join('\n');
  return withDigest(body);
}

/**
 * Renders the configuration of a new router that has not read the routes yet. It does not listen for clients, who would get
 * 404 from it, and so fails the TCP health checks of Route 53 and of load balancers.
 */
export const renderStartingHaproxy = (settings: RouterSettings): string =>
  withDigest(
    [
      global([], settings),
      section('defaults', DEFAULT_LINES),
      ...metricsFrontend(settings),
      upgradesTable(),
    ].join('\n'),
  );

const upgradesTable = (): string =>
  section(`backend ${UPGRADES_TABLE}`, ['stick-table type string len 80 size 100k store conn_cnt']);

interface Backend {
  readonly text: string;
  readonly reuses: boolean;
}

/** A section takes its settings from the last `defaults` above it. */
const backendSections = (backends: readonly Backend[]): string[] => [
  ...backends.filter(({ reuses }) => !reuses).map(({ text }) => text),
  section(`backend ${SLOW_BACKENDS_TABLE}`, ['stick-table type integer size 100k store gpt0']),
  section('defaults reusing', [...DEFAULT_LINES, ...REUSING_DEFAULTS]),
  ...backends.filter(({ reuses }) => reuses).map(({ text }) => text),
];

const withDigest = (body: string): string => `global\n  description ${configDigest(body)}\n${body}`;

/** The digest in a configuration's `description`, as `show info` reports it. */
export const haproxyConfigDigest = (config: string): string =>
  /^ {2}description (\S+)$/m.exec(config)?.[1] ?? '';

const configDigest = (body: string): string =>
  `zonewright-${sha256Hex(withoutHaproxyServerLines(body)).slice(0, 32)}`;

/**
 * Renders HAProxy's `global` section. A reload cuts no connections: the old process exits when its last connection
 * closes. `hard-stop-after` limits the wait for TCP connections that never close.
 */
const global = (
  services: readonly NamedServiceRoute[],
  { statsSocket, isOneOfMany }: RouterSettings,
): string => `\
  log stderr format raw daemon notice
  stats socket ${statsSocket} mode 660 level admin expose-fd listeners
  hard-stop-after 12h
  maxconn 8000
  tune.http.maxhdr 256
  tune.bufsize ${bufferKib(services) * 1_024}
${isOneOfMany ? '' : FIRST_CHECKS}`;

/** A roll waits for the first check of each new server, which HAProxy would otherwise delay by a whole interval. */
const FIRST_CHECKS = '  max-spread-checks 200ms\n  spread-checks 10\n';

const HEADER_KIB = 64;
const IDLE_SECONDS = 3_600;

/** All services share one buffer size. A buffer holds the headers, their index, and the headers that the router adds. */
const bufferKib = (services: readonly NamedServiceRoute[]): number =>
  Math.max(HEADER_KIB, ...services.map(([, { proxy }]) => proxy?.headerKib ?? 0)) + 4;

/**
 * An idle gRPC stream is an unfinished request, which the default client timeout would end after a minute. HAProxy 2.6
 * sets that timeout only for a whole frontend.
 */
function clientTimeout(services: readonly NamedServiceRoute[], ingress: RouterIngress | undefined): string[] {
  const wanted = services.flatMap(([, { scheme, proxy }]) =>
    scheme === 'tcp' ? [] : (proxy?.idleSeconds ?? (proxy?.http2 ? IDLE_SECONDS : [])),
  );
  if ([...(ingress?.backends.values() ?? [])].some(({ policy }) => policy.http2)) wanted.push(IDLE_SECONDS);
  return wanted.length === 0 ? [] : [`timeout client ${Math.max(60, ...wanted)}s`];
}

/**
 * HAProxy's `defaults` section. The reasons for its settings:
 *
 * - A request that was sent is never retried, because it may not be idempotent. Only failed connection attempts are
 *   retried, on another server, for seven seconds: health checks take five to fail after a machine loses power.
 * - After a reload, the old process answers one more request on each idle connection and then closes it. Closing at
 *   once would cut requests in flight. An idle connection therefore outlives a reload by at most the keep-alive
 *   timeout.
 * - A response may take one hour, the maximum of `drain_seconds`. TCP keep-alive detects a dead machine within a
 *   minute.
 */
const DEFAULT_LINES = [
  'log global',
  'mode http',
  'option dontlognull',
  'option dontlog-normal',
  'option idle-close-on-response',
  'option srvtcpka',
  'srvtcpka-idle 20s',
  'srvtcpka-intvl 10s',
  'srvtcpka-cnt 4',
  'option redispatch 1',
  'retries 6',
  'retry-on conn-failure',
  'timeout connect 1s',
  'timeout client 60s',
  'timeout server 1h',
  'timeout queue 5s',
  'timeout http-request 10s',
  'timeout http-keep-alive 10s',
  'timeout tunnel 1h',
  'timeout client-fin 10s',
  `default-server ${SERVER_CHECK_OPTIONS}`,
];

/** Infrequent health checks. A failed connection counts as a failed check, and the next check follows soon. */
const INFREQUENT_CHECKS = 'inter 30s downinter 2s observe layer4 error-limit 1';

const metricsFrontend = ({ metrics }: RouterSettings): string[] =>
  metrics === undefined
    ? []
    : [section('frontend metrics', [`bind ${metrics}`, 'http-request use-service prometheus-exporter'])];

function portFrontend(
  name: string,
  { scheme, hostPort, signIn }: ServiceRoute,
  { bind = '', isOneOfMany }: RouterSettings,
): string[] {
  if (hostPort === undefined || signIn) return [];
  return [
    section(`frontend port_${hostPort}`, [
      `mode ${scheme === 'tcp' ? 'tcp' : 'http'}`,
      `bind ${bind}:${hostPort}`,
      scheme === 'tcp' ? 'option tcplog' : 'option httplog',
      ...(scheme === 'tcp' ? [] : forwardingHeaderRules(isOneOfMany)),
      `default_backend service_${name}`,
    ]),
  ];
}

function backend(name: string, view: ServiceRoute, settings: RouterSettings): Backend {
  const { scheme, proxy = {} } = view;
  const timeouts = {
    connect: proxy.connectSeconds,
    server: proxy.responseSeconds,
    tunnel: proxy.idleSeconds,
  };
  const hosts = { ...view.hosts, ...view.unready };
  const authority = scheme === 'https' ? settings.servicesAuthority : undefined;
  const reuses = scheme === 'http' && !proxy.http2 && !proxy.noReuse;
  const defaults = [
    ...(settings.isOneOfMany ? [INFREQUENT_CHECKS] : []),
    ...(reuses ? [REUSING_SERVER_OPTIONS] : []),
    ...(authority === undefined ? [] : [tlsTo(`${name}.zone.local`, authority)]),
    ...(proxy.http2 ? [authority === undefined ? 'proto h2' : 'alpn h2'] : []),
  ];
  // A service whose certificate cannot be verified gets no traffic.
  const servers = scheme === 'https' && authority === undefined ? [] : Object.entries(hosts);
  const weights = routeWeights(view);
  const text = section(`backend service_${name}`, [
    `mode ${scheme === 'tcp' ? 'tcp' : 'http'}`,
    `balance ${scheme === 'tcp' ? 'leastconn' : 'roundrobin'}`,
    ...timeoutLines(timeouts),
    ...(reuses || scheme === 'tcp' ? [] : [NO_REUSE]),
    ...(defaults.length === 0 ? [] : [`default-server ${defaults.join(' ')}`]),
    ...(scheme === 'tcp'
      ? []
      : [`http-response track-sc0 srv_name table ${UPGRADES_TABLE} if { status 101 }`]),
    ...servers.map(([key, address]) =>
      serverLine({ service: name, number: Number(key), address, weight: weights.get(Number(key)) ?? 0 }),
    ),
  ]);
  return { text, reuses };
}

/** Like other ingress controllers, the router does not verify a pod's certificate. */
function ingressBackend(
  name: string,
  { policy, versions }: IngressBackend,
  servers: readonly IngressServer[],
  services: ServiceRoutes,
): Backend {
  const { connectSeconds, responseSeconds, tls, http2 } = policy;
  const isTurnedOff = policy.noReuse || versions.some(({ service }) => services.get(service)?.proxy?.noReuse);
  const reuses = !tls && !http2 && !isTurnedOff;
  const defaults = [
    // No release waits for the checks of other endpoints, of which a zone can have thousands.
    ...(versions.length === 0 ? [INFREQUENT_CHECKS] : []),
    ...(reuses ? [REUSING_SERVER_OPTIONS] : []),
    ...(tls ? ['ssl verify none check-ssl'] : []),
    ...(http2 ? [tls ? 'alpn h2' : 'proto h2'] : []),
  ];
  const text = section(`backend ${name}`, [
    'balance roundrobin',
    ...(reuses ? [] : [NO_REUSE]),
    ...timeoutLines({ connect: connectSeconds, server: responseSeconds, tunnel: responseSeconds }),
    ...(defaults.length === 0 ? [] : [`default-server ${defaults.join(' ')}`]),
    ...ingressPolicyRules(policy),
    `http-response track-sc0 srv_name,concat(${upgradesKeySuffix(name)}) table ${UPGRADES_TABLE} if { status 101 }`,
    ...servers.map(serverLine),
  ]);
  return { text, reuses };
}

const timeoutLines = (timeouts: Readonly<Record<string, number | undefined>>): string[] =>
  Object.entries(timeouts).flatMap(([of, seconds]) => (seconds ? `timeout ${of} ${seconds}s` : []));

/** An instance on standby has the weight 0. It gets no traffic, but HAProxy checks it. */
const serverLine = ({ service, number, address, weight }: IngressServer): string =>
  `server ${service}.${number} ${address}${weight === 1 ? '' : ` weight ${weight}`}`;

/** Without `check-ssl`, the check of a server that is added at runtime would only open a TCP connection. */
const tlsTo = (host: string, authority: string): string =>
  `ssl verify required ca-file ${authority} verifyhost ${host} sni str(${host}) check-ssl check-sni ${host}`;

const section = (head: string, lines: readonly string[]): string =>
  `${[head, ...lines.map((line) => `  ${line}`)].join('\n')}\n`;
