/**
 * HAProxy's configuration for services that require sign-in. Requests go to an authenticating proxy, which uses an
 * OpenID provider. The proxy sends authenticated requests back to HAProxy on a Unix socket that only it can open.
 */
import { NO_REUSE } from './haproxy-reuse.ts';
import type { NamedServiceRoute } from './values.ts';

export interface RouterSignIn {
  /** The Unix socket on which the authenticating proxy listens. */
  readonly proxy: string;
  /** The socket on which HAProxy receives authenticated requests. */
  readonly router: string;
  /** The Unix group of the proxy, which is allowed to open the `router` socket. Default: HAProxy's group. */
  readonly group?: string | undefined;
  readonly issuer: string;
}

/** The `__Host-` prefix makes browsers send the cookie only to the host that set it, and only over HTTPS. */
export const SESSION_COOKIE = '__Host-signed-in';
/** The header that carries the target service's name through the proxy. */
const SERVICE_HEADER = 'X-Zonewright-Service';

const NEEDS_SIGN_IN = `{ req.hdr(${SERVICE_HEADER}) -m found }`;

/** Only the proxy may set identity headers. The pattern covers "_" too, which CGI-style programs treat as "-". */
export const STRIP_IDENTITY_HEADERS =
  'http-request del-header ^x.forwarded.(user|email|groups|preferred.username|access.token)$ -m reg';

/**
 * Returns the sign-in lines of HAProxy's public frontend. Place `rules` after the lines that select the service, and
 * `backend` before any other `use_backend` line.
 */
export function signInRules(services: readonly NamedServiceRoute[]): {
  readonly rules: string[];
  readonly backend: string[];
} {
  const wanted = services.filter(([, { signIn }]) => signIn).map(([name]) => name);
  if (wanted.length === 0) return { rules: [], backend: [] };
  return {
    rules: [
      `http-request del-header ${SERVICE_HEADER}`,
      ...wanted.map(
        (name) => `http-request set-header ${SERVICE_HEADER} ${name} if { var(txn.service) -m str ${name} }`,
      ),
      // After an upgrade to any other protocol, the proxy could not inspect further requests.
      `http-request del-header Upgrade if ${NEEDS_SIGN_IN} !{ req.hdr(upgrade) -i -m str websocket }`,
      // Proxies remove the headers that "Connection" lists, so a client could have the identity headers removed.
      `http-request del-header Connection if ${NEEDS_SIGN_IN} !{ req.hdr(upgrade) -m found }`,
      `http-request set-header Connection upgrade if ${NEEDS_SIGN_IN} { req.hdr(upgrade) -m found }`,
      `http-request return status 403 content-type text/plain string "this service is reached by HTTPS only" if ${NEEDS_SIGN_IN} !{ ssl_fc }`,
    ],
    backend: [`use_backend sign_in if ${NEEDS_SIGN_IN}`],
  };
}

/** The error text when sign-in is down. It is part of the hashed configuration: rewording it reloads every router. */
const UNAVAILABLE = 'nobody can sign in at the moment';

/** The backend for the proxy and the frontend for authenticated requests. Empty if no service requires sign-in. */
export function haproxySignInSections(
  services: readonly NamedServiceRoute[],
  signIn: RouterSignIn | undefined,
): (readonly [head: string, lines: readonly string[]])[] {
  if (!services.some(([, view]) => view.signIn)) return [];
  const unavailable = `http-error status 503 content-type text/plain string "${UNAVAILABLE}; please try again soon"`;
  // If the zone has no provider, every request is refused.
  if (signIn === undefined) return [['backend sign_in', [unavailable]]];
  const { proxy, router, group, issuer } = signIn;
  const { host, hostname, port, pathname } = new URL(issuer);
  const discoveryPath = `${pathname.replace(/\/$/, '')}/.well-known/openid-configuration`;
  return [
    [
      'backend sign_in',
      [
        unavailable,
        NO_REUSE,
        // Reject only requests without a session cookie: signed-in users do not need the OpenID provider.
        `http-request return status 503 content-type text/plain string "${UNAVAILABLE}: ${host} does not answer" if { nbsrv(provider) eq 0 } !{ req.cook(${SESSION_COOKIE}) -m found }`,
        `server proxy unix@${proxy}`,
      ],
    ],
    [
      'frontend signed_in',
      [
        `bind unix@${router} mode 660${group === undefined ? '' : ` group ${group}`}`,
        'option httplog',
        `http-request set-var(txn.service) req.hdr(${SERVICE_HEADER})`,
        `http-request del-header ${SERVICE_HEADER}`,
        // Removes the session cookie, so that the service cannot impersonate the user.
        `http-request set-header Cookie %[req.fhdr(cookie),regsub(${SESSION_COOKIE}[^=]*=[^;]*;?,,g)] if { req.fhdr(cookie) -m sub ${SESSION_COOKIE} }`,
        'use_backend service_%[var(txn.service)]',
      ],
    ],
    ['resolvers machine', ['parse-resolv-conf', 'accepted_payload_size 4096']],
    [
      'backend provider',
      [
        'option httpchk',
        `http-check send meth GET uri ${discoveryPath} ver HTTP/1.1 hdr Host ${host}`,
        // This only checks that the provider is up. The proxy verifies its certificate.
        `server provider ${hostname}:${port || 443} inter 5s ssl verify none sni str(${hostname}) check-sni ${hostname} init-addr none resolvers machine resolve-prefer ipv4`,
      ],
    ],
  ];
}
