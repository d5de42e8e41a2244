/** Reads the annotations of an Ingress, under the names that ingress-nginx has made common. */
import ipaddr from 'ipaddr.js';
import { URL_PATH, type IngressPolicy } from '../discovery/ingress-table.ts';
import { printableJson } from '../text/printable.ts';
import { truncate } from '../text/truncate.ts';
import { canIgnore, hasHarmlessValues } from './ignored-annotations.ts';
import { isRewriteTarget, type PathSettings } from './paths.ts';

export interface AnnotatedPolicy extends IngressPolicy {
  /** Whether the hosts under `tls` are redirected to HTTPS. */
  readonly redirectsTlsHosts?: boolean;
  readonly paths?: PathSettings;
}

interface Reader {
  readonly expected: string;
  /** Returns `undefined` for an invalid value. */
  readonly read: (value: string, others: AnnotatedPolicy) => AnnotatedPolicy | undefined;
}

const oneOf = (choices: Readonly<Record<string, AnnotatedPolicy>>): Reader => ({
  expected: Object.keys(choices).join(' or '),
  read: (value) => Object.entries(choices).find(([name]) => name.toLowerCase() === value.toLowerCase())?.[1],
});

const itemsOf = (list: string): string[] =>
  list
    .split(',')
    .map((one) => one.trim())
    .filter(Boolean);

/** HAProxy's longest timeout is a little more. */
const MAX_TIMEOUT_SECONDS = 24 * 86_400;

const timeout = (key: 'connectSeconds' | 'responseSeconds'): Reader => ({
  expected: 'a number of seconds',
  read: (value, others) => {
    const [, digits, unit = 's'] = /^(\d+)([smh])?$/.exec(value) ?? [];
    const wanted = Math.max(others[key] ?? 0, Number(digits) * 60 ** 'smh'.indexOf(unit));
    return digits === undefined ? undefined : { [key]: Math.min(MAX_TIMEOUT_SECONDS, wanted) || undefined };
  },
});

const bodySize: Reader = {
  expected: 'a size such as 8m, or 0 for no limit',
  read: (value) => {
    const [, digits, unit] = /^(\d+)([kmg])?$/.exec(value.toLowerCase()) ?? [];
    const bytes = Number(digits) * 1_024 ** (unit ? 'kmg'.indexOf(unit) + 1 : 0);
    return Number.isSafeInteger(bytes) ? { maxBodyBytes: bytes || undefined } : undefined;
  },
};

/** Borders have no IPv6 address, so such a range matches no client. */
const sources = (key: 'allowedSources' | 'deniedSources'): Reader => ({
  expected: 'addresses or CIDR blocks, separated by commas',
  read: (value, others) => {
    const written = itemsOf(value);
    const ranges = written
      .map((one) => (one.includes('/') ? one : `${one}/32`))
      .filter((one) => !ipaddr.IPv6.isValidCIDR(one));
    if (!ranges.every((one) => ipaddr.IPv4.isValidCIDRFourPartDecimal(one))) return undefined;
    return written.length === 0
      ? {}
      : { [key]: [...(others[key] ?? []), ...ranges.map((one) => ipaddr.parseCIDR(one).join('/'))] };
  },
});

/** For a setting that counts only if another annotation has turned its feature on, as in ingress-nginx. */
const partOf = <K extends 'cors' | 'affinity'>(
  feature: K,
  expected: string,
  read: (value: string) => Partial<NonNullable<IngressPolicy[K]>> | undefined,
): Reader => ({
  expected,
  read: (value, others) => {
    if (others[feature] === undefined || value === '') return {};
    const part = read(value);
    return part && { [feature]: { ...others[feature], ...part } };
  },
});

const booleanOf = (value: string): boolean | undefined =>
  /^(true|false)$/i.test(value) ? value.toLowerCase() === 'true' : undefined;

const MAX_LIST_LENGTH = 2_000;

const corsList = (key: 'methods' | 'headers' | 'exposedHeaders'): Reader =>
  partOf('cors', `names separated by commas, up to ${MAX_LIST_LENGTH} characters`, (value) =>
    value.length <= MAX_LIST_LENGTH && /^[\w*][\w*,\s-]*$/.test(value)
      ? { [key]: value.replaceAll(/\s+/g, ' ') }
      : undefined,
  );

const seconds = (feature: 'cors' | 'affinity'): Reader =>
  partOf(feature, 'a number of seconds', (value) =>
    /^\d{1,10}$/.test(value) ? { maxAgeSeconds: Number(value) } : undefined,
  );

const cookieText = (key: 'name' | 'path' | 'domain', expected: string, pattern: RegExp): Reader =>
  partOf('affinity', expected, (value) =>
    value.length <= 200 && pattern.test(value) ? { [key]: value } : undefined,
  );

const CORS_READERS: Readonly<Record<string, Reader>> = {
  'enable-cors': oneOf({
    true: {
      cors: {
        methods: 'GET, PUT, POST, DELETE, PATCH, OPTIONS',
        headers:
          'DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-Since,Cache-Control,Content-Type,Range,Authorization',
        allowsCredentials: true,
        maxAgeSeconds: 1_728_000,
      },
    },
    false: {},
  }),
  'cors-allow-origin': partOf(
    'cors',
    '* or origins such as https://*.example.com:8443, separated by commas',
    (value) => {
      const origins = itemsOf(value.toLowerCase());
      if (origins.includes('*')) return {};
      return origins.every((one) => /^([a-z-]+:\/\/(\*\.)?[a-z\d.-]{1,253}(:\d{1,5})?|null)$/.test(one))
        ? { origins }
        : undefined;
    },
  ),
  'cors-allow-methods': corsList('methods'),
  'cors-allow-headers': corsList('headers'),
  'cors-expose-headers': corsList('exposedHeaders'),
  'cors-allow-credentials': partOf('cors', 'true or false', (value) => {
    const allowsCredentials = booleanOf(value);
    return allowsCredentials === undefined ? undefined : { allowsCredentials };
  }),
  'cors-max-age': seconds('cors'),
};

const AFFINITY_READERS: Readonly<Record<string, Reader>> = {
  affinity: oneOf({ cookie: { affinity: { name: 'INGRESSCOOKIE' } }, none: {} }),
  'session-cookie-name': cookieText('name', 'letters, digits, ".", "_" and "-"', /^[\w.-]+$/),
  'session-cookie-path': cookieText('path', 'a path', URL_PATH),
  'session-cookie-domain': cookieText('domain', 'a domain', /^[a-z\d.-]+$/i),
  'session-cookie-samesite': partOf('affinity', 'None or Lax or Strict', (sameSite) =>
    /^(None|Lax|Strict)$/i.test(sameSite) ? { sameSite } : undefined,
  ),
  'session-cookie-secure': partOf('affinity', 'true or false', (value) => {
    const isSecure = booleanOf(value);
    return isSecure === undefined ? undefined : { isAlwaysSecure: isSecure || undefined };
  }),
  'session-cookie-expires': seconds('affinity'),
  'session-cookie-max-age': seconds('affinity'),
};

const ofPaths = (expected: string, read: (value: string) => PathSettings | undefined): Reader => ({
  expected,
  read: (value, others) => {
    const part = value === '' ? {} : read(value);
    return part && { paths: { ...others.paths, ...part } };
  },
});

const rewriteTarget = (keepsRest: boolean): Reader =>
  ofPaths('a path, which can end with groups such as $2', (target) =>
    isRewriteTarget(target) ? { target, keepsRest } : undefined,
  );

/** AWS's default admits every client, and must not widen a list in another controller's annotation. */
const inboundRanges: Reader = {
  ...sources('allowedSources'),
  read: (value, others) =>
    itemsOf(value).includes('0.0.0.0/0') ? {} : sources('allowedSources').read(value, others),
};

const forcedRedirect = oneOf({ true: { redirectsToHttps: true }, false: {} });
const tlsRedirect = oneOf({ true: { redirectsTlsHosts: true }, false: { redirectsTlsHosts: false } });

const NGINX_READERS: Readonly<Record<string, Reader>> = {
  'ssl-redirect': tlsRedirect,
  'force-ssl-redirect': forcedRedirect,
  'proxy-connect-timeout': timeout('connectSeconds'),
  'proxy-read-timeout': timeout('responseSeconds'),
  'proxy-send-timeout': timeout('responseSeconds'),
  'proxy-body-size': bodySize,
  'backend-protocol': oneOf({
    HTTP: {},
    HTTPS: { tls: true },
    GRPC: { http2: true },
    GRPCS: { tls: true, http2: true },
  }),
  'connection-proxy-header': oneOf({ close: { noReuse: true }, 'keep-alive': {} }),
  'allowlist-source-range': sources('allowedSources'),
  'whitelist-source-range': sources('allowedSources'),
  'denylist-source-range': sources('deniedSources'),
  'rewrite-target': rewriteTarget(false),
  'use-regex': ofPaths('true or false', (value) => {
    const usesRegex = booleanOf(value);
    return usesRegex === undefined ? undefined : { usesRegex };
  }),
  'x-forwarded-prefix': ofPaths('a path', (forwardedPrefix) =>
    forwardedPrefix.length <= 200 && URL_PATH.test(forwardedPrefix) ? { forwardedPrefix } : undefined,
  ),
  ...CORS_READERS,
  ...AFFINITY_READERS,
};

/** Other listeners may be private ones, so only the usual two are accepted. */
const listeners = (
  expected: string,
  namesIn: (value: string) => string[],
  http: string,
  https: string,
): Reader => ({
  expected,
  read: (value) => {
    const names = namesIn(value);
    if (names.length === 0 || names.some((one) => one !== http && one !== https)) return undefined;
    return names.includes(http) ? {} : { redirectsToHttps: true };
  },
});

/** By prefix and name. Other controllers' annotations count where the routers have the same setting. */
const READERS: ReadonlyMap<string, Reader> = new Map(
  Object.entries<Readonly<Record<string, Reader>>>({
    'nginx.ingress.kubernetes.io': NGINX_READERS,
    // The controllers that read this prefix keep the rest of a rewritten path.
    'ingress.kubernetes.io': { ...NGINX_READERS, 'rewrite-target': rewriteTarget(true) },
    'nginx.org': {
      'proxy-connect-timeout': timeout('connectSeconds'),
      'proxy-read-timeout': timeout('responseSeconds'),
      'proxy-send-timeout': timeout('responseSeconds'),
      'client-max-body-size': bodySize,
      'ssl-redirect': tlsRedirect,
      'redirect-to-https': forcedRedirect,
    },
    'alb.ingress.kubernetes.io': {
      'listen-ports': listeners(
        'HTTP on port 80, HTTPS on port 443, or both',
        (value) => itemsOf(value.replaceAll(/[\s"[\]{}]/g, '')),
        'HTTP:80',
        'HTTPS:443',
      ),
      'ssl-redirect': oneOf({ 443: { redirectsToHttps: true } }),
      'backend-protocol': oneOf({ HTTP: {}, HTTPS: { tls: true } }),
      'backend-protocol-version': oneOf({ HTTP1: {}, HTTP2: { http2: true }, GRPC: { http2: true } }),
      'inbound-cidrs': inboundRanges,
    },
    'traefik.ingress.kubernetes.io': {
      'router.entrypoints': listeners('web, websecure, or both', itemsOf, 'web', 'websecure'),
      'router.tls': forcedRedirect,
    },
  }).flatMap(([prefix, readers]) =>
    Object.entries(readers).map(([name, reader]) => [`${prefix}/${name}`, reader] as const),
  ),
);

export const CLASS_ANNOTATION = 'kubernetes.io/ingress.class';

/** A feature is turned on before its settings are read. */
const rankOf = (key: string): string => `${/\/(enable-cors|affinity)$/.test(key) ? 0 : 1} ${key}`;

/** An Ingress with a problem is not served, because it might be public in a way that its author did not intend. */
export function readAnnotations(annotations: Readonly<Record<string, string>>): {
  readonly policy: AnnotatedPolicy;
  readonly problems: readonly string[];
} {
  const policy: AnnotatedPolicy = {};
  const problems: string[] = [];
  for (const [key, value] of Object.entries(annotations).toSorted(([a], [b]) =>
    rankOf(a) < rankOf(b) ? -1 : 1,
  )) {
    const reader = READERS.get(key);
    const read = reader?.read(value.trim(), policy);
    const quoted = printableJson(truncate(value, 80));
    if (read) Object.assign(policy, read);
    else if (reader) problems.push(`annotation ${key} is ${quoted}, expected ${reader.expected}`);
    else if (key === 'kubernetes.io/ingress.allow-http')
      Object.assign(policy, value === 'false' && { redirectsToHttps: true });
    else if (!canIgnore(key, value.trim()))
      problems.push(
        `the routers do not support annotation ${key}${hasHarmlessValues(key) ? ` with the value ${quoted}` : ''}`,
      );
  }
  return { policy, problems };
}
