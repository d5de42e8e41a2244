/** HAProxy's HTTP frontend: routing by host name and path, and the TLS settings. */
import { STRIP_IDENTITY_HEADERS, signInRules, type RouterSignIn } from './haproxy-sign-in.ts';
import type { NamedServiceRoute } from './values.ts';
import { ingressRules, type RouterIngress } from './haproxy-ingress.ts';
import { IS_ACME_CHALLENGE } from './haproxy-ingress-policy.ts';

/** A router's settings in a zone with HTTPS. */
export interface RouterHttps {
  /** The port on which the router accepts HTTPS. Default: 443. */
  readonly port?: number;
  /** Path of HAProxy's `crt-list` file. */
  readonly list: string;
  /** The host names that have a certificate. */
  readonly hosts: readonly string[];
  /** Set if the list also has certificates from the Secrets of Ingresses. */
  readonly hasIngressCertificates?: true;
  /** A digest of all certificates. A new certificate changes the configuration text, which triggers a reload. */
  readonly digest: string;
  /** The key thumbprint of the ACME account. */
  readonly thumbprint?: string | undefined;
  readonly hstsSeconds: number;
  /** The settings for single sign-on. Absent if the zone has none. */
  readonly signIn?: RouterSignIn | undefined;
}

/** The body of the router's own 404 response. */
export const NO_SUCH_SERVICE = 'no such service';

/**
 * The headers from which applications learn the client's address and the URL that it asked for, and `Proxy`, which CGI turns
 * into HTTP_PROXY. A dot matches any separator, because CGI-style servers read "_" and others as "-".
 */
const FORWARDING_HEADERS = [
  '(x.)?(original.)?forwarded(.(for|by|host|server|port|proto|protocol|scheme|ssl|prefix|path|uri))?',
  '(x.)?(real|client|cluster.client).ip',
  'x.(url.)?scheme',
  'front.end.https',
  'proxy',
];

/** The clients of a node's router are the zone's own pods, which pass on what a border has told them in the other headers. */
const FORWARDING_HEADERS_ON_NODES = ['forwarded', 'x.forwarded.(for|proto|prefix)', 'proxy'];

/** Replaces the forwarding headers that a client sent, so that services can trust them. */
export const forwardingHeaderRules = (isOnNode = false): string[] => [
  `http-request del-header ^(${(isOnNode ? FORWARDING_HEADERS_ON_NODES : FORWARDING_HEADERS).join('|')})$ -m reg`,
  STRIP_IDENTITY_HEADERS,
  'http-request set-header X-Forwarded-Proto %[ssl_fc,iif(https,http)]',
  'option forwardfor',
];

const bindTls = (
  bind: string,
  { port = 443, list, hosts, digest, hasIngressCertificates }: RouterHttps,
): string[] =>
  hosts.length === 0 && !hasIngressCertificates
    ? []
    : [
        `# certificates ${digest}`,
        // With strict-sni, a name without a certificate is refused instead of getting another name's certificate.
        `bind ${bind}:${port} ssl crt-list ${list} strict-sni alpn h2,http/1.1 ssl-min-ver TLSv1.2`,
      ];

/** An ACL matcher for a host name. `*.example.com` matches exactly one more label. */
const hostMatcher = (host: string): string =>
  host.startsWith('*.') ? `-m reg ^[^.]+${host.slice(1).replaceAll('.', '[.]')}$` : `-m str ${host}`;

/**
 * The response to a challenge is its token plus the account key's thumbprint (RFC 8555, section 8.3), so any router can answer
 * for an order that another border placed. An Ingress decides itself whether it redirects, and can answer its own challenges,
 * as cert-manager does.
 */
const httpsRules = (
  { hosts, thumbprint, hstsSeconds }: RouterHttps,
  ingress: RouterIngress | undefined,
): string[] => [
  ...(thumbprint === undefined
    ? []
    : [
        `http-request return status 200 content-type text/plain lf-string "%[path,field(4,/)].${thumbprint}" if ${IS_ACME_CHALLENGE}${ingress ? ` !{ path,hex -m str -f ${ingress.files.challenges} }` : ''}`,
      ]),
  // A name that has no certificate yet is still served over HTTP.
  ...hosts
    .filter((host) => host.startsWith('*') || !ingress?.hosts.has(host))
    .map(
      (host) =>
        `http-request redirect prefix https://%[var(txn.host)] code 308 if !{ ssl_fc } { var(txn.host) ${hostMatcher(host)} }${ingress ? ' !{ var(txn.site) -m found }' : ''} !${IS_ACME_CHALLENGE}`,
    ),
  ...(hstsSeconds === 0
    ? []
    : [`http-response set-header Strict-Transport-Security max-age=${hstsSeconds} if { ssl_fc }`]),
];

/**
 * Routes by public name, then by the first label of the host name under any domain, then by the first path segment, and
 * last to the default service. The exact host of an Ingress precedes the label, its wildcard precedes the path, and its
 * rule without a host comes last.
 */
export function httpFrontendLines(
  services: readonly NamedServiceRoute[],
  {
    bind,
    port,
    https,
    ingress,
    isOneOfMany,
  }: {
    readonly bind: string;
    readonly port: number;
    readonly https?: RouterHttps | undefined;
    readonly ingress?: RouterIngress | undefined;
    readonly isOneOfMany?: boolean | undefined;
  },
): string[] {
  const http = services.filter(([, { scheme }]) => scheme !== 'tcp');
  const unless = '!{ var(txn.service) -m found }';
  const byPublicName = http.flatMap(([name, { names }]) =>
    names.map((host) => `http-request set-var(txn.service) str(${name}) if { var(txn.host) -m str ${host} }`),
  );
  const byLabel = http.map(
    ([name]) =>
      `http-request set-var(txn.service) str(${name}) if ${unless} { var(txn.host) -m beg ${name}. }`,
  );
  // A session cookie is bound to the service's own host name, so services with sign-in are not routed by path.
  const open = http.filter(([, { signIn }]) => !signIn);
  const byPath = open.flatMap(([name]) => [
    `http-request set-var(txn.path) str(${name}) if ${unless} { path -m reg ^/${name}(/|$) }`,
    `http-request set-header X-Forwarded-Prefix /${name} if { var(txn.path) -m str ${name} }`,
    `http-request set-path %[path,regsub(^/${name}/*,/)] if { var(txn.path) -m str ${name} }`,
  ]);
  // A name in zone.local always means one service, so the default service must not answer for a missing one.
  const byDefault = open
    .filter(([, { proxy }]) => proxy?.isDefault)
    .map(
      ([name]) =>
        `http-request set-var(txn.service) str(${name}) if ${unless} !{ var(txn.path) -m found } !{ var(txn.host) -m end .zone.local }`,
    );
  const { rules, backend } = signInRules(http);
  const ofIngresses = ingress && ingressRules(ingress);
  return [
    `bind ${bind}:${port}`,
    ...(https === undefined ? [] : bindTls(bind, https)),
    'option httplog',
    ...forwardingHeaderRules(isOneOfMany),
    // `Shop.Example.com.:80` is `shop.example.com`.
    'http-request set-var(txn.host) req.hdr(host),field(1,:),lower,rtrim(.)',
    ...(ofIngresses?.byHost ?? []),
    ...(https === undefined ? [] : httpsRules(https, ingress)),
    ...byPublicName,
    ...byLabel,
    ...(ofIngresses?.byWildcard ?? []),
    ...byPath,
    ...byDefault,
    ...(ofIngresses?.byAnyHost ?? []),
    ...(ofIngresses?.byPath ?? []),
    ...rules,
    `http-request return status 404 content-type text/plain string "${NO_SUCH_SERVICE}" if ${unless} !{ var(txn.path) -m found }`,
    ...backend,
    ...(ofIngresses?.backend ?? []),
    'use_backend service_%[var(txn.service)] if { var(txn.service) -m found }',
    'use_backend service_%[var(txn.path)] if { var(txn.path) -m found }',
  ];
}
