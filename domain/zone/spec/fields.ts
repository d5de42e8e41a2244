/** Reusable field schemas of the zone file. Each has an error message that states what is expected. */
import { z } from 'zod';
import { cidrContains, formatCidr, parseCidr, type Cidr } from '../../network/cidr.ts';
import { isSupportedKubernetes, SUPPORTED_KUBERNETES_TEXT } from './versions.ts';
import { LABEL_KEY, LABEL_VALUE, LABEL_NAME } from '../../kubernetes-names.ts';

export const patternSchema = (pattern: RegExp, expected: string) =>
  z.string({ error: expected }).regex(pattern, expected);

/** @param insteadOfFraction what the error for a fraction expects, if a whole number is not the only choice */
export const wholeNumber = (from: number, to: number, insteadOfFraction?: string) => {
  const error = `a whole number from ${from} to ${to}`;
  return z
    .number({ error })
    .int({ error: insteadOfFraction ?? error })
    .min(from, { error })
    .max(to, { error });
};

/** The schema of a key for a feature that is not supported yet. It accepts only `false` or no value. */
export const unsupportedFeatureSchema = (what: string) =>
  z
    .unknown()
    .refine((value) => value === undefined || value === false, {
      error: `false or no value: ${what} not supported yet`,
    })
    .optional()
    .meta({ description: `Not supported yet: ${what.replace(/ (is|are)$/, '')}.` });

/** The allowed numbers of directors. They are odd, because an even etcd member count adds no fault tolerance. */
const DIRECTORS = [1, 3, 5];
export const directorCountSchema = z
  .number({ error: '1, 3 or 5' })
  .refine((count) => DIRECTORS.includes(count), { error: '1, 3 or 5' })
  .default(1)
  .meta({
    enum: DIRECTORS,
    description:
      'Number of directors, spread over the availability zones. Three tolerate one failure, and five tolerate two. Default: 1.',
  });

export const monitoringSchema = z.boolean().optional().meta({
  description:
    'Run Prometheus and Alertmanager on the border, and a metrics exporter on every machine. Default: false.',
});

export const routerPlacementSchema = z
  .enum(['border', 'every-node'], { error: '"border" or "every-node"' })
  .optional()
  .meta({
    description:
      'Where routers (HAProxy) run. "every-node" adds one to each worker node, for traffic inside the zone. Default: "border".',
  });

// An RFC 1123 domain of at most 48 characters, so that `zoneNN.<domain>-<role>` fits IAM's 64-character role names.
export const domainName = z
  .string({ error: 'a domain, e.g. "prod.example.com"' })
  .regex(
    /^(?=.{4,48}$)([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)+[a-z][a-z0-9-]{0,61}[a-z0-9]$/,
    'a domain in lower case of at most 48 characters, e.g. "prod.example.com"',
  );

export const instanceType = patternSchema(
  /^[a-z][a-z0-9-]*\.[a-z0-9-]+$/,
  'an instance type, e.g. "m6i.large"',
);

const RESERVED = /^([a-z0-9.-]+\.)?(kubernetes\.io|k8s\.io|zonewright\.dev)\//;

const reserved = 'outside the reserved prefixes kubernetes.io, k8s.io and zonewright.dev';

/** The schema of a node label key. It rejects keys with a reserved prefix, unless `except` returns true for them. */
export const labelKey = (except: (key: string) => boolean = () => false, but = '') =>
  patternSchema(LABEL_KEY, 'a Kubernetes label key, e.g. "example.com/team"').refine(
    (key) => !RESERVED.test(key) || except(key),
    { error: reserved + but },
  );
export const labelValue = patternSchema(
  LABEL_VALUE,
  'the value of a Kubernetes label: at most 63 letters, digits, "-", "_", "."',
);
export const nodeLabelsSchema = z.record(labelKey(), labelValue).default({});

/** The schema of a scheduling group's name. The name becomes the last part of a node label key. */
export const schedulingGroupNameSchema = patternSchema(
  LABEL_NAME,
  'the name of a scheduling group of worker nodes, e.g. "frontends"',
);

const PRIVATE = ['10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16', '100.64.0.0/10'].map(parseCidr);

/** A private CIDR block with a prefix length from `shortest` to `longest`. */
export const privateCidrSchema = (shortest: number, longest: number, example: string) =>
  range(`an IPv4 range from /${shortest} to /${longest}, e.g. "${example}"`, (cidr, expected) => {
    if (cidr.prefix < shortest || cidr.prefix > longest) return expected;
    if (isPrivateCidr(cidr)) return undefined;
    return `a range of private addresses: within ${PRIVATE.map(formatCidr).join(', ')}`;
  });

export const isPrivateCidr = (cidr: Cidr): boolean => PRIVATE.some((space) => cidrContains(space, cidr));

/** Any IPv4 CIDR block. */
export const cidrSchema = range('an IPv4 range, e.g. "192.0.2.0/24"', () => undefined);

/** Builds a schema for a CIDR block. `problem` returns the "expected" text if a well-formed block is not acceptable. */
function range(expected: string, problem: (cidr: Cidr, expected: string) => string | undefined) {
  return z.string({ error: expected }).superRefine((value, context) => {
    const message = parseProblem(value, expected) ?? problem(parseCidr(value), expected);
    if (message !== undefined) context.addIssue({ code: 'custom', message });
  });
}

function parseProblem(value: string, expected: string): string | undefined {
  try {
    parseCidr(value);
    return undefined;
  } catch (error) {
    // A common mistake: a host address instead of the network address.
    const begins = /begins at "(.+)"/.exec(error instanceof Error ? error.message : '')?.[1];
    return begins === undefined ? expected : `"${begins}", the network address of that range`;
  }
}

/** The schema of an HTTP proxy setting. It rejects credentials, because the setting is saved in the zone store. */
export const httpProxySchema = z.strictObject({
  url: patternSchema(
    /^https?:\/\/[\w.-]+(:\d+)?\/?$/,
    'a URL without user and password, e.g. "http://proxy.example.com:3128"',
  ).meta({ description: 'Proxy URL without user or password, e.g. "http://proxy.example.com:3128".' }),
  except: z
    .array(patternSchema(/^[\w./-]+$/, 'a domain or a range'))
    .max(50)
    .default([])
    .meta({ description: 'Domains and CIDR blocks that bypass the proxy. Default: none.' }),
});

/**
 * The schema of a Kubernetes version. It checks only the format, so that existing zones can keep unsupported versions.
 */
export const kubernetesVersion = z
  .string({ error: 'a version, e.g. "1.36.3"' })
  .regex(/^\d+\.\d+\.(0|[1-9]\d*)$/, { error: 'a version in three parts without "v", e.g. "1.36.3"' });

export const supportedKubernetesVersion = kubernetesVersion.refine(isSupportedKubernetes, {
  error: SUPPORTED_KUBERNETES_TEXT,
});
