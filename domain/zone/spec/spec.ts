import { z } from 'zod';
import { externalHostsSectionSchema } from '../../hosts.ts';
import { cidrsOverlap, parseCidr } from '../../network/cidr.ts';
import { REFINE_EVEN_IF_INVALID, invalidKeys } from '../../input/parse.ts';
import { REGION_PATTERN } from '../../aws/partitions.ts';
import { aclSchema } from './acl.ts';
import { backupsSchema } from './backups.ts';
import { apiServerSettingsSchema, kubeletSettingsSchema } from './component-settings.ts';
import {
  AVAILABILITY_ZONE_COUNT,
  MAX_ENVIRONMENTS,
  maxNodesInPodCidr,
  maxMachinesOfRole,
  zoneCidr,
} from '../layout/addresses.ts';
import {
  domainName,
  isPrivateCidr,
  kubernetesVersion,
  nodeLabelsSchema,
  monitoringSchema,
  unsupportedFeatureSchema,
  privateCidrSchema,
  routerPlacementSchema,
  supportedKubernetesVersion,
  patternSchema,
  wholeNumber,
} from './fields.ts';
import { hostPathSchema } from './host-paths.ts';
import { httpsSchema } from './https.ts';
import { containerImagePolicySchema } from './image-rules.ts';
import { initialResourcesSchema } from '../kubernetes/initial-resources.ts';
import {
  apiAccessSchema,
  borderSectionSchema,
  directorSectionSchema,
  autoReplaceSettingsSchema,
  workerPoolsSchema,
  type WorkerPool,
} from './machine-fields.ts';
import { signInSchema } from './sign-in.ts';
import { tagsSchema } from './tags.ts';
import { zoneName, zoneNumber } from './zone-names.ts';
import { etcdQuotaDiskProblems, type EtcdQuotaFields } from '../../etcd/quota.ts';
import {
  egressSchema,
  routeDestinationProblem,
  routesSchema,
  type OutsideRoute,
} from './outside-networks.ts';
import { securityGroupsSchema } from './pool-fields.ts';
import { hasSlotsForMaximums, initialWorkerSlots, maxWorkerNodes } from '../layout/pool-slots.ts';
import { publicDomainProblems, type PublicDomainFields } from '../dns/public-domain.ts';
import { hasScalingPool, poolBounds } from './pool-size.ts';
import { existingVpcProblems, existingVpcSchema, type ExistingVpc } from './existing-vpc.ts';
import { ingressSchema } from './ingress.ts';

/** The severities that the zone's Prometheus rules use. */
const severity = z.enum(['page', 'ticket'], { error: '"page" or "ticket"' });

/** The `alerts` section of the zone file. */
const alertsSchema = z
  .array(
    z.strictObject({
      webhook: z.url({ protocol: /^https?$/, error: 'an http or https URL' }).meta({
        description:
          'URL to which Alertmanager posts firing and resolved alerts. It is visible to anyone who can read the user data of the zone’s instances.',
      }),
      severity: severity
        .optional()
        .meta({ description: 'Send only alerts of this severity. Default: all alerts.' }),
    }),
    { error: 'a list of alert receivers, e.g. "- { webhook: https://alerts.example.com/ }"' },
  )
  .max(20)
  .optional()
  .meta({ description: 'Alertmanager receivers. Requires "monitoring". Default: none.' });

const environment = z
  .strictObject({
    /** A display name. Environments are identified by their domain. */
    name: patternSchema(
      /^[a-z][a-z0-9-]{0,30}$/,
      'lower-case letters, digits and dashes, at most 31, e.g. "prod"',
    ).meta({ description: 'Display name, e.g. "prod".' }),
    domain: domainName.meta({
      description:
        'DNS domain that identifies the environment. Each zone is a subdomain, e.g. zone03.prod.example.com.',
    }),
    index: wholeNumber(0, MAX_ENVIRONMENTS - 1).meta({
      description: 'Selects which /19 block of 172.16.0.0/12 the environment uses for the VPCs of its zones.',
    }),
  })
  .meta({ description: 'The environment that the zone belongs to: a group of zones under one DNS domain.' });

const image = z
  .strictObject({
    id: patternSchema(/^ami-[0-9a-f]{8,17}$/, 'the id of an AMI, e.g. "ami-0123456789abcdef0"')
      .optional()
      .meta({ description: 'Id of an existing AMI.' }),
    recipe: patternSchema(/\S/, '"builtin:zone", or the path of a recipe folder relative to this file')
      .optional()
      .meta({
        description:
          '"builtin:zone", or the path of a recipe folder relative to this file. The image is baked if no verified one exists.',
      }),
    digest: patternSchema(/^[0-9a-f]{64}$/, 'the digest of a recipe: 64 lower-case hexadecimal digits')
      .optional()
      .meta({ description: 'Digest of an image recipe whose image has already been baked.' }),
  })
  .refine((given) => Object.values(given).filter((value) => value !== undefined).length === 1, {
    error: 'exactly one of id, recipe, digest',
  })
  .meta({
    description: 'The AMI that all machines boot from. Set exactly one of "id", "recipe" and "digest".',
  });

const kubernetes = z
  .strictObject({
    version: supportedKubernetesVersion.meta({
      description:
        'Kubernetes version, e.g. "1.36.3". The image must have the same minor version. "zone update" changes it in place, by at most one minor version.',
    }),
    podCidr: privateCidrSchema(8, 24, '10.64.0.0/16').meta({
      description: 'Private CIDR block for pods, /8 to /24. Each worker node gets a /24 of it.',
    }),
    serviceCidr: privateCidrSchema(12, 24, '10.96.0.0/16').meta({
      description: 'Private CIDR block for Kubernetes Services, /12 to /24.',
    }),
    kubelet: kubeletSettingsSchema,
    apiServer: apiServerSettingsSchema,
    encryptSecrets: z.boolean().optional().meta({
      description:
        'Encrypt Secrets in etcd, and so in backups. It cannot be turned off again. Default: true for a new zone if its image supports it, unchanged for an existing zone.',
    }),
    hardened: z.boolean().optional().meta({
      description:
        'Keep an audit log, refuse anonymous requests, limit the border’s permissions, and apply further CIS settings. Changing it replaces the directors and worker nodes. Default: true for a new zone if its image supports it, unchanged for an existing zone.',
    }),
    networkPolicy: z.boolean().optional().meta({
      description:
        'Enforce NetworkPolicies. Changing it replaces the worker nodes. Default: true for a new zone if its image supports it, unchanged for an existing zone.',
    }),
  })
  .meta({ description: 'Kubernetes version, cluster address ranges, encryption at rest and hardening.' });

const NAT = ['single', 'per-availability-zone', 'none'];
const NAT_EXPECTED = '"single", "per-availability-zone" or "none"';

const network = z
  .strictObject({
    nat: z
      .string({ error: NAT_EXPECTED })
      .refine((value) => NAT.includes(value), { error: NAT_EXPECTED })
      .default('single')
      .meta({
        enum: NAT,
        description:
          'One NAT gateway for the whole zone, or one in each availability zone. With "none", each director and worker node has a public IP address instead, and its security group admits nothing from the internet. Default: "single".',
      }),
    cidr: privateCidrSchema(20, 23, '10.20.0.0/20').optional().meta({
      description:
        'CIDR block of the zone’s VPC, or the zone’s free range in "vpc", /20 to /23. Default without "vpc": a /23 derived from "environment.index" and "zone", which has room for 129 worker nodes.',
    }),
    vpc: existingVpcSchema.optional().meta({
      description:
        'An existing VPC, in which the zone creates its own subnets, route tables and security groups. Requires "cidr". Default: the zone creates a VPC.',
    }),
    acl: aclSchema,
    egress: egressSchema,
    routes: routesSchema,
    securityGroups: securityGroupsSchema,
    ipv6: unsupportedFeatureSchema('IPv6 is'),
  })
  .prefault({})
  .meta({ description: 'VPC settings.' });

const dns = z
  .strictObject({
    public: z.boolean().optional().meta({
      description:
        'With false, the zone has no public hosted zone, and "environment.domain" only names it. Clients use the addresses of its borders. "https", "api.by: dns" and "zone promote" are refused. Default: true.',
    }),
    ttlSeconds: wholeNumber(1, 86_400)
      .default(60)
      .meta({ description: 'TTL of the zone’s DNS records, in seconds. Default: 60.' }),
    /** Whether zonewright or the user writes the zone's NS records in the parent domain. */
    delegation: z.enum(['automatic', 'manual']).default('automatic').meta({
      description:
        '"automatic" writes the zone’s NS records if the parent hosted zone is in the same account. "manual" waits for you to add them. Default: "automatic".',
    }),
    privateZone: z.boolean().optional().meta({
      description:
        'Also publish machine names in a Route 53 private hosted zone, so that the VPC resolver answers for them without a border. Default: false.',
    }),
    forwarding: z
      .strictObject({
        allow: z
          .array(domainName)
          .max(200)
          .default([])
          .meta({ description: 'If not empty, only these domains can be resolved. Default: all domains.' }),
        deny: z
          .array(domainName)
          .max(200)
          .default([])
          .meta({ description: 'Domains that cannot be resolved. Default: none.' }),
      })
      .refine(({ allow, deny }) => !deny.some((domain) => allow.includes(domain)), {
        error: 'no domain both in "allow" and in "deny"',
      })
      .refine(({ allow, deny }) => ![...allow, ...deny].some((domain) => /(^|\.)zone\.local$/.test(domain)), {
        error: 'only external domains: "zone.local" and its subdomains belong to the zone',
      })
      .prefault({})
      .meta({
        description:
          'Limits the external domains that pods can resolve. If a name matches both lists, the longer match wins. Default: no limits.',
      }),
  })
  .prefault({})
  .meta({ description: 'DNS settings.' });

const certificates = z
  .strictObject({
    lifetimeMinutes: wholeNumber(10, 525_600).meta({
      description:
        'Lifetime of machine certificates, in minutes. Machines renew them after two thirds of it, so the "pki" Temporal worker may be down for less than a third.',
    }),
  })
  .optional()
  .meta({ description: 'Machine certificates. Default: a lifetime of 365 days.' });

const fields = z.strictObject({
  environment,
  zone: zoneNumber.meta({
    description: 'Zone number: 3 means zone03. Default when creating a zone: the lowest free number.',
  }),
  region: patternSchema(REGION_PATTERN, 'an AWS region, e.g. "us-east-1"').meta({
    description: 'AWS region, e.g. "us-east-1".',
  }),
  availabilityZones: z
    .array(z.string({ error: 'the name of an availability zone' }), {
      error: 'a list of 3 availability zones',
    })
    .length(AVAILABILITY_ZONE_COUNT, { error: '3 availability zones' })
    .meta({
      description: 'Three different availability zones of the region. Machines are spread over them.',
    }),
  image,
  kubernetes,
  network,
  border: borderSectionSchema,
  director: directorSectionSchema,
  api: apiAccessSchema,
  workers: workerPoolsSchema,
  hosts: externalHostsSectionSchema,
  selfReplace: autoReplaceSettingsSchema,
  backups: backupsSchema,
  certificates,
  dns,
  https: httpsSchema,
  ingress: ingressSchema,
  signIn: signInSchema,
  awsRoles: z.boolean().optional().meta({
    description:
      'Give pods the IAM role that the annotation "eks.amazonaws.com/role-arn" of their service account names. Run "zonewright aws issuer" first. Changing it replaces the directors. Default: false.',
  }),
  containerImages: containerImagePolicySchema,
  hostVolumes: z.array(hostPathSchema).optional().meta({
    description:
      'Additional directories on worker nodes that services may mount, including with ":rw". A service that can write to files that root reads can take over the node. Default: none.',
  }),
  monitoring: monitoringSchema,
  router: routerPlacementSchema,
  alerts: alertsSchema,
  resources: initialResourcesSchema,
  tags: tagsSchema,
  labels: nodeLabelsSchema.meta({
    description: 'Kubernetes labels for every worker node of the zone. Default: none.',
  }),
});

function checkAcrossFields(spec: z.output<typeof fields>, context: z.RefinementCtx): void {
  for (const { path, message } of crossFieldErrors(spec, invalidKeys(context.issues))) {
    context.addIssue({ code: 'custom', path: [...path], message });
  }
}

/** The spec of a new zone; see `examples/zone.yaml`. Parsing is idempotent. */
export const zoneSpecSchema = fields.superRefine(checkAcrossFields, REFINE_EVEN_IF_INVALID);

/**
 * The spec of an existing zone. It accepts any Kubernetes version, so zones on unsupported versions can still be
 * managed.
 */
export const existingZoneSpecSchema = fields
  .extend({ kubernetes: kubernetes.extend({ version: kubernetesVersion }) })
  .superRefine(checkAcrossFields, REFINE_EVEN_IF_INVALID);

/** The zone file's schema for editors. The `zone` number is optional, because `zone create` can choose it. */
export const zoneFileSchema = fields.partial({ zone: true });

export type ZoneSpec = z.output<typeof zoneSpecSchema>;
export type ZoneSpecInput = z.input<typeof zoneSpecSchema>;

/** Returns a zone's DNS domain, e.g. `zone03.prod.example.com`. */
export const zoneDomain = (spec: Pick<ZoneSpec, 'environment' | 'zone'>): string =>
  `${zoneName(spec.zone)}.${spec.environment.domain}`;

/** The fields that cross-field validation reads. */
interface Fields {
  readonly environment: { readonly index: number };
  readonly zone: number;
  readonly network: {
    readonly nat: string;
    readonly cidr?: string | undefined;
    readonly vpc?: ExistingVpc | undefined;
    readonly routes?: readonly OutsideRoute[] | undefined;
    readonly securityGroups?: z.output<typeof securityGroupsSchema>;
  };
  readonly api?: z.output<typeof apiAccessSchema>;
  readonly region: string;
  readonly availabilityZones: readonly string[];
  readonly kubernetes: { readonly podCidr: string; readonly serviceCidr: string };
  readonly workers: readonly WorkerPool[];
  readonly border: EtcdQuotaFields['border'] & { readonly publicPorts: readonly number[] };
  readonly director: EtcdQuotaFields['director'];
  readonly hosts?: { readonly cidr: string } | undefined;
  readonly dns: PublicDomainFields['dns'] & { readonly privateZone?: boolean | undefined };
  readonly https?: object | undefined;
  readonly signIn?: object | undefined;
  readonly monitoring?: boolean | undefined;
  readonly alerts?: readonly unknown[] | undefined;
}

export interface CrossFieldError {
  readonly path: readonly PropertyKey[];
  /** A description of the expected value, printed after the word "expected". */
  readonly message: string;
}

/** Cross-field rules, each with the fields that it reads. */
const RULES: readonly (readonly [
  needs: readonly (keyof Fields)[],
  find: (fields: Fields) => CrossFieldError[],
])[] = [
  [['region', 'availabilityZones'], availabilityZoneProblems],
  [['environment', 'zone', 'network', 'kubernetes'], rangeProblems],
  [['environment', 'zone', 'network', 'kubernetes'], routeProblems],
  [['workers', 'network', 'kubernetes'], workerProblems],
  [['workers', 'network', 'kubernetes', 'availabilityZones'], poolProblems],
  [['environment', 'zone', 'network', 'kubernetes', 'hosts'], hostProblems],
  [['network', 'dns', 'hosts'], existingVpcProblems],
  [['network', 'api'], publicIngressProblems],
  [['border', 'https'], httpsProblems],
  [['border', 'director'], etcdQuotaProblems],
  [['dns', 'https', 'api'], publicDomainProblems],
  [['https', 'signIn'], signInProblems],
  [['monitoring', 'alerts'], alertsProblems],
];

/** Runs the cross-field rules, except those that read a field in `wrong`, which is already known to be invalid. */
const crossFieldErrors = (fields: Fields, wrong: ReadonlySet<PropertyKey>): CrossFieldError[] =>
  RULES.filter(([needs]) => !needs.some((field) => wrong.has(field))).flatMap(([, find]) => find(fields));

function availabilityZoneProblems({ region, availabilityZones }: Fields): CrossFieldError[] {
  return availabilityZones.flatMap((name, at) => {
    const path = ['availabilityZones', at];
    if (!new RegExp(`^${region}[a-z]$`).test(name)) {
      return [{ path, message: `an availability zone of ${region}: ${region}a, ${region}b, …` }];
    }
    return availabilityZones.indexOf(name) === at
      ? []
      : [{ path, message: 'three different availability zones' }];
  });
}

function rangeProblems({ environment, zone, network, kubernetes }: Fields): CrossFieldError[] {
  const vpcCidr = network.cidr ?? zoneCidr(environment.index, zone);
  const pods = parseCidr(kubernetes.podCidr);
  const services = parseCidr(kubernetes.serviceCidr);
  const vpc = parseCidr(vpcCidr);
  const clashes: [clash: boolean, field: string, other: string][] = [
    [cidrsOverlap(pods, vpc), 'podCidr', `the zone's own ${vpcCidr}`],
    [cidrsOverlap(services, vpc), 'serviceCidr', `the zone's own ${vpcCidr}`],
    [cidrsOverlap(pods, services), 'serviceCidr', `podCidr ${kubernetes.podCidr}`],
  ];
  return clashes
    .filter(([clash]) => clash)
    .map(([, field, other]) => ({
      path: ['kubernetes', field],
      message: `a range that does not overlap ${other}`,
    }));
}

function routeProblems({ environment, zone, network, kubernetes }: Fields): CrossFieldError[] {
  const own = [network.cidr ?? zoneCidr(environment.index, zone), kubernetes.podCidr, kubernetes.serviceCidr];
  return (network.routes ?? []).flatMap((route, at, all) => {
    const message = routeDestinationProblem(route, all.slice(0, at), own);
    return message === undefined ? [] : [{ path: ['network', 'routes', at, 'cidr'], message }];
  });
}

function hostProblems({ environment, zone, network, kubernetes, hosts }: Fields): CrossFieldError[] {
  return [network.cidr ?? zoneCidr(environment.index, zone), kubernetes.podCidr, kubernetes.serviceCidr]
    .filter((own) => hosts !== undefined && cidrsOverlap(parseCidr(own), parseCidr(hosts.cidr)))
    .map((own) => ({
      path: ['hosts', 'cidr'],
      message: `a range that does not overlap the zone's own ${own}`,
    }));
}

/** Behind a NAT gateway, a rule for 0.0.0.0/0 admits only connected networks. Without one, it admits the internet. */
function publicIngressProblems({ network, api }: Fields): CrossFieldError[] {
  if (network.nat !== 'none') return [];
  const toDirectors = (api?.by === 'dns' ? api.from : []).map((cidr, at) => ({
    cidr,
    path: ['api', 'from', at],
  }));
  const toWorkers = Object.entries(network.securityGroups ?? {}).flatMap(([name, { ingress = [] }]) =>
    ingress.map(({ cidr }, at) => ({
      cidr,
      path: ['network', 'securityGroups', name, 'ingress', at, 'cidr'],
    })),
  );
  const message = 'a private range: with "network.nat: none", this range would open machines to the internet';
  return [...toDirectors, ...toWorkers]
    .filter(({ cidr }) => !isPrivateCidr(parseCidr(cidr)))
    .map(({ path }) => ({ path, message }));
}

/** Checks that ports 80 and 443 are public if `https` is set. Port 80 serves ACME challenges and plain HTTP clients. */
function httpsProblems({ border: { publicPorts }, https }: Fields): CrossFieldError[] {
  if (https === undefined || [80, 443].every((port) => publicPorts.includes(port))) return [];
  return [
    { path: ['border', 'publicPorts'], message: 'a list that includes 80 and 443, which "https" needs' },
  ];
}

function etcdQuotaProblems(fields: Fields): CrossFieldError[] {
  return etcdQuotaDiskProblems(fields).map((message) => ({ path: ['director', 'etcdQuotaGib'], message }));
}

function signInProblems({ https, signIn }: Fields): CrossFieldError[] {
  if (signIn === undefined || https !== undefined) return [];
  return [{ path: ['signIn'], message: '"https" to be set too: sign-in does not work over plain HTTP' }];
}

function alertsProblems({ monitoring, alerts = [] }: Fields): CrossFieldError[] {
  if (alerts.length === 0 || monitoring) return [];
  return [{ path: ['alerts'], message: '"monitoring: true" to be set too: alerts come from Prometheus' }];
}

const atMaximum = (workers: Fields['workers']): string =>
  hasScalingPool({ workers }) ? ' (with every pool at its "max")' : '';

function workerProblems({ workers, network, kubernetes: { podCidr } }: Fields): CrossFieldError[] {
  const total = workers.reduce((sum, pool) => sum + poolBounds(pool).max, 0);
  const most = maxMachinesOfRole('worker', network.cidr);
  const room = maxNodesInPodCidr(podCidr);
  if (total > most)
    return [
      {
        path: ['workers'],
        message: `at most ${most} worker nodes in total, not ${total}${atMaximum(workers)}; set "network.cidr" for more addresses`,
      },
    ];
  if (total <= room) return [];
  const message = `a range with a /24 for each of ${total} worker nodes${atMaximum(workers)}; this range has room for ${room}`;
  return [{ path: ['kubernetes', 'podCidr'], message }];
}

function poolProblems(spec: Fields): CrossFieldError[] {
  const unknown = (key: 'availabilityZones' | 'securityGroups', source: string, known: readonly string[]) =>
    spec.workers.flatMap((pool, index) =>
      (pool[key] ?? []).flatMap((name, at) => {
        const message = `one of the zone's "${source}": ${known.join(', ') || 'it has none'}`;
        return known.includes(name) ? [] : [{ path: ['workers', index, key, at], message }];
      }),
    );
  const problems = [
    ...unknown('availabilityZones', 'availabilityZones', spec.availabilityZones),
    ...unknown('securityGroups', 'network.securityGroups', Object.keys(spec.network.securityGroups ?? {})),
  ];
  if (
    problems.length + workerProblems(spec).length > 0 ||
    (hasSlotsForMaximums(spec) && initialWorkerSlots(spec))
  )
    return problems;
  const most = Math.floor(maxWorkerNodes(spec) / AVAILABILITY_ZONE_COUNT);
  const message = `at most ${most} worker nodes${atMaximum(spec.workers)} in each availability zone, which has a third of the addresses of "network.cidr" and "kubernetes.podCidr"`;
  return [{ path: ['workers'], message }];
}
