/** Reads the annotations of an Ingress, under the names that ingress-nginx has made common. */
import ipaddr from 'ipaddr.js';
import type { IngressPolicy } from '../discovery/ingress-table.ts';
import { printableJson } from '../text/printable.ts';
import { truncate } from '../text/truncate.ts';

export interface AnnotatedPolicy extends IngressPolicy {
  /** Whether the hosts under `tls` are redirected to HTTPS. */
  readonly redirectsTlsHosts?: boolean;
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

/** HAProxy's longest timeout is a little more. */
const MAX_TIMEOUT_SECONDS = 24 * 86_400;

const timeout = (key: 'connectSeconds' | 'responseSeconds'): Reader => ({
  expected: 'a number of seconds',
  read: (value, others) =>
    /^\d+s?$/.test(value)
      ? {
          [key]:
            Math.min(MAX_TIMEOUT_SECONDS, Math.max(others[key] ?? 0, Number.parseInt(value))) || undefined,
        }
      : undefined,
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
    const written = value
      .split(',')
      .map((one) => one.trim())
      .filter(Boolean);
    const ranges = written
      .map((one) => (one.includes('/') ? one : `${one}/32`))
      .filter((one) => !ipaddr.IPv6.isValidCIDR(one));
    if (!ranges.every((one) => ipaddr.IPv4.isValidCIDRFourPartDecimal(one))) return undefined;
    return written.length === 0
      ? {}
      : { [key]: [...(others[key] ?? []), ...ranges.map((one) => ipaddr.parseCIDR(one).join('/'))] };
  },
});

const READERS: ReadonlyMap<string, Reader> = new Map(
  Object.entries({
    'ssl-redirect': oneOf({ true: { redirectsTlsHosts: true }, false: { redirectsTlsHosts: false } }),
    'force-ssl-redirect': oneOf({ true: { redirectsToHttps: true }, false: {} }),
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
    'allowlist-source-range': sources('allowedSources'),
    'whitelist-source-range': sources('allowedSources'),
    'denylist-source-range': sources('deniedSources'),
  }),
);
const READ_PREFIX = /^(nginx\.)?ingress\.kubernetes\.io$/;

/** These tune buffers, retries or logs. They neither restrict nor change a request. */
const HARMLESS =
  /^(client-body-buffer-size|enable-access-log|load-balance|proxy-(buffer-size|buffering|buffers-number|busy-buffers-size|http-version|max-temp-file-size|next-upstream(-timeout|-tries)?|request-buffering)|service-upstream)$/;

const CONTROLLER_PREFIX =
  /ingress|nginx|haproxy|traefik|konghq|contour|apisix|ambassador|pomerium|zalando|higress|networking\.gke|ngrok|tailscale|citrix/;
/** Catches the access rules of the controllers that are not listed. */
const RESTRICTING_NAME =
  /(^|[-._])(o?auth[nz2]?|authenticat\w+|authoriz\w+|(allow|white|deny|black)-?list|rewrite|snippets?)($|[-._])/i;

export const CLASS_ANNOTATION = 'kubernetes.io/ingress.class';

/** An Ingress with a problem is not served, because it might be public in a way that its author did not intend. */
export function readAnnotations(annotations: Readonly<Record<string, string>>): {
  readonly policy: AnnotatedPolicy;
  readonly problems: readonly string[];
} {
  const policy: AnnotatedPolicy = {};
  const problems: string[] = [];
  for (const [key, value] of Object.entries(annotations).toSorted(([a], [b]) => (a < b ? -1 : 1))) {
    const [name = '', prefix = ''] = key.split('/').toReversed();
    const reader = READ_PREFIX.test(prefix) ? READERS.get(name) : undefined;
    const read = reader?.read(value.trim(), policy);
    if (read) Object.assign(policy, read);
    else if (reader)
      problems.push(
        `annotation ${key} is ${printableJson(truncate(value, 80))}, expected ${reader.expected}`,
      );
    else if (key === 'kubernetes.io/ingress.allow-http')
      Object.assign(policy, value === 'false' && { redirectsToHttps: true });
    else if (CONTROLLER_PREFIX.test(prefix) ? !HARMLESS.test(name) : RESTRICTING_NAME.test(name))
      problems.push(`the routers do not support annotation ${key}`);
  }
  return { policy, problems };
}
