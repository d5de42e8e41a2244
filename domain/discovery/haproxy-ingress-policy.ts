/** HAProxy's rules for the annotations of an Ingress. A text from an annotation is written in hexadecimal, and so stays data. */
import { canonicalJson, sha256Hex } from '../hash.ts';
import { ingressBackendName } from './haproxy-servers.ts';
import type { IngressServer } from './ingress-servers.ts';
import type { IngressBackend, IngressPolicy } from './ingress-table.ts';

export const hex = (text: string): string =>
  Array.from(new TextEncoder().encode(text), (byte) => byte.toString(16).padStart(2, '0'))
    .join('')
    .toUpperCase();

/** A text in one of HAProxy's format strings. */
const asData = (text: string): string => `%[bin(${hex(text)})]`;

/** Matches the path of an ACME HTTP-01 challenge. */
export const IS_ACME_CHALLENGE = String.raw`{ path -m reg ^/\.well-known/acme-challenge/[A-Za-z0-9_-]+$ }`;

/** The frontend sets it if a request came over HTTP, and the router has a certificate for its host. */
export const IS_CERTIFIED_VARIABLE = 'txn.certified';

const HAS_ALLOWED_ORIGIN = '{ var(txn.origin) -m found }';

/** The rules of a backend. As in ingress-nginx, the router itself answers every OPTIONS request of an allowed origin. */
export function ingressPolicyRules(policy: IngressPolicy): string[] {
  const { allowedSources, deniedSources = [], maxBodyBytes, cors, rewrite, affinity } = policy;
  return [
    ...(cors ? corsHeaderRules(cors) : []),
    ...deniedSources.map((range) => `http-request deny if { src ${range} }`),
    ...(allowedSources ?? []).map((range) => `acl allowed src ${range}`),
    ...(allowedSources ? [`http-request deny${allowedSources.length > 0 ? ' unless allowed' : ''}`] : []),
    ...(policy.redirectsToHttps ? redirectRules(policy) : []),
    ...(maxBodyBytes
      ? [`http-request deny deny_status 413 if { req.hdr_val(content-length) gt ${maxBodyBytes} }`]
      : []),
    ...(cors ? [`http-request return status 204 if METH_OPTIONS ${HAS_ALLOWED_ORIGIN}`] : []),
    ...(rewrite ? rewriteRules(rewrite) : []),
    ...(affinity ? affinityRules(affinity) : []),
  ];
}

function redirectRules({ fallsBackToHttp }: IngressPolicy): string[] {
  const isPlain = `!{ ssl_fc } !${IS_ACME_CHALLENGE}`;
  const refusal = 'this host is served only over HTTPS, and has no certificate yet';
  return [
    `http-request redirect prefix https://%[var(txn.host)] code 308 if { var(${IS_CERTIFIED_VARIABLE}) -m found } ${isPlain}`,
    ...(fallsBackToHttp
      ? []
      : [`http-request return status 403 content-type text/plain string "${refusal}" if ${isPlain}`]),
  ];
}

/** The router's own errors get the headers too, so that a script can read their status. */
function corsHeaderRules(cors: NonNullable<IngressPolicy['cors']>): string[] {
  const { origins, methods, headers, exposedHeaders, allowsCredentials, maxAgeSeconds } = cors;
  const asWildcard = ',regsub(://[a-z0-9-]+[.],://*.)';
  const values = {
    'Allow-Origin': '%[var(txn.origin)]',
    'Allow-Credentials': allowsCredentials && 'true',
    'Expose-Headers': exposedHeaders && asData(exposedHeaders),
    'Allow-Methods': asData(methods),
    'Allow-Headers': asData(headers),
    'Max-Age': String(maxAgeSeconds),
  };
  return [
    ...(origins?.map(
      (one) =>
        `http-request set-var(txn.origin) req.fhdr(origin) if { req.fhdr(origin),lower${one.includes('*') ? asWildcard : ''},hex -m str ${hex(one)} }`,
    ) ?? ['http-request set-var(txn.origin) str(*)']),
    // A large response leaves room for a kilobyte of headers. The last three count only in a preflight, which has room.
    'http-after-response strict-mode off',
    ...(origins ? ['http-after-response add-header Vary Origin'] : []),
    ...Object.entries(values).flatMap(([name, value]) =>
      value ? `http-after-response set-header Access-Control-${name} ${value} if ${HAS_ALLOWED_ORIGIN}` : [],
    ),
  ];
}

/** The prefix was matched after decoding, so an encoded slash also ends a segment. The rest stays as the client wrote it. */
function rewriteRules({ to, segments, forwardedPrefix }: NonNullable<IngressPolicy['rewrite']>): string[] {
  const slash = '(?:/|%2[Ff])';
  const prefix = `^(?:${slash}++(?:(?!%2[Ff])[^/])*+){${segments}}${to.endsWith('/') ? `${slash}*+` : ''}`;
  return [
    segments === undefined
      ? `http-request set-path ${asData(to)}`
      : String.raw`http-request replace-path '${prefix}(.*)' '${asData(to)}\1'`,
    ...(forwardedPrefix ? [`http-request set-header X-Forwarded-Prefix ${asData(forwardedPrefix)}`] : []),
  ];
}

/**
 * The cookie holds the name of a server, which is the same on every border and after a reload. HAProxy balances a request whose
 * server is gone or down, and the client then gets a new cookie. A tag tells apart the equally named cookies of other paths.
 */
function affinityRules(affinity: NonNullable<IngressPolicy['affinity']>): string[] {
  const { name, path = '/', domain, sameSite, maxAgeSeconds, isAlwaysSecure } = affinity;
  const tag = `${sha256Hex(canonicalJson({ name, path, domain })).slice(0, 8)}~`;
  const attributes = Object.entries({
    Path: path,
    Domain: domain,
    'Max-Age': maxAgeSeconds,
    SameSite: sameSite,
  })
    .flatMap(([key, value]) => (value === undefined ? [] : `; ${key}=${value}`))
    .join('');
  const setCookie = (more: string, condition: string): string =>
    `http-response add-header Set-Cookie ${asData(`${name}=${tag}`)}%[srv_name]${asData(`${attributes}${more}; HttpOnly`)} if${condition} !{ srv_name,strcmp(txn.pod) eq 0 }`;
  return [
    `http-request set-var(txn.pod) req.fhdr(cookie),regsub(^.*${tag},),field(1,;) if { req.fhdr(cookie) -m sub ${tag} }`,
    'use-server %[var(txn.pod)] if { var(txn.pod) -m found }',
    ...(isAlwaysSecure
      ? [setCookie('; Secure', '')]
      : [setCookie('; Secure', ' { ssl_fc }'), setCookie('', ' !{ ssl_fc }')]),
  ];
}

/**
 * HAProxy's backends for one backend of the table, each with its servers. A cookie also reaches a server of weight 0, and would
 * keep clients on a version that has lost its traffic. With affinity, such servers are therefore only in a second backend, which
 * gets no requests. It has the other servers too, because a roll compares the checks within one backend.
 */
export function withStandbyApart(
  id: string,
  { policy, versions }: IngressBackend,
  servers: readonly IngressServer[],
): (readonly [name: string, servers: readonly IngressServer[]])[] {
  const name = ingressBackendName(id);
  if (policy.affinity === undefined || versions.length === 0) return [[name, servers]];
  return [
    [name, servers.filter(({ weight }) => weight > 0)],
    [`${name}-standby`, servers.map((one) => ({ ...one, weight: 0 }))],
  ];
}
