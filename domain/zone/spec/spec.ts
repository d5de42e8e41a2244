import { z } from 'zod';
import { hostsSchema } from '../../hosts.ts';
import { overlaps, parseCidr } from '../../network/cidr.ts';
import { EVEN_IF_WRONG, wrongKeys } from '../../input/parse.ts';
import { REGION } from '../../aws/partitions.ts';
import { aclSchema } from './acl.ts';
import { AVAILABILITY_ZONES, ENVIRONMENTS, nodePodRanges, slotsOf, zoneCidr } from '../layout/addresses.ts';
import {
  domainName,
  kubernetesVersion,
  labels,
  monitoring,
  notYet,
  privateRange,
  router,
  supportedKubernetesVersion,
  text,
  wholeNumber,
} from './fields.ts';
import { hostPath } from './host-paths.ts';
import { httpsSchema } from './https.ts';
import { imageRules } from './image-rules.ts';
import { resourcesSchema } from '../kubernetes/initial-resources.ts';
import { api, border, director, selfReplace, workers } from './machine-fields.ts';
import { signInSchema } from './sign-in.ts';
import { tagsSchema } from './tags.ts';
import { zoneName, zoneNumber } from './zone-names.ts';

/** As the rules of the zone's Prometheus have it. */
const severity = z.enum(['page', 'ticket'], { error: '"page" or "ticket"' });

/** `alerts` of a zone's file. */
const alertsSchema = z
  .array(
    z.strictObject({
      webhook: z.url({ protocol: /^https?$/, error: 'an http or https URL' }).meta({
        description:
          'Where Alertmanager sends what fires and what is over. Everybody who may see the machines of the zone can read it.',
      }),
      severity: severity.optional().meta({ description: 'Only alerts of this one; all without it.' }),
    }),
    { error: 'a list of receivers, e.g. "- { webhook: https://alerts.example.com/ }"' },
  )
  .max(20)
  .optional()
  .meta({ description: 'Who is told of the alerts of a zone with "monitoring"; nobody without it.' });

const environment = z.strictObject({
  /** As people call it; what tells environments apart is their domain. */
  name: text(/^[a-z][a-z0-9-]{0,30}$/, 'lower-case letters, digits and dashes, at most 31, e.g. "prod"'),
  domain: domainName,
  index: wholeNumber(0, ENVIRONMENTS - 1).meta({ description: 'Decides the /19 of the environment.' }),
});

const image = z
  .strictObject({
    id: text(/^ami-[0-9a-f]{8,17}$/, 'the id of an AMI, e.g. "ami-0123456789abcdef0"').optional(),
    recipe: text(/\S/, '"builtin:zone", or the path of a recipe folder relative to this file').optional(),
    digest: text(/^[0-9a-f]{64}$/, 'the digest of a recipe: 64 lower-case hexadecimal digits').optional(),
  })
  .refine((given) => Object.values(given).filter((value) => value !== undefined).length === 1, {
    error: 'exactly one of id, recipe, digest',
  })
  .meta({
    description:
      'An image by id, by its recipe ("builtin:zone" or a folder), or by the digest of its recipe.',
  });

const kubernetes = z.strictObject({
  version: supportedKubernetesVersion,
  podCidr: privateRange(8, 24, '10.64.0.0/16').meta({ description: 'Each worker has a /24 of it.' }),
  serviceCidr: privateRange(12, 24, '10.96.0.0/16'),
});

const NAT = ['single', 'per-availability-zone'] as const;

const network = z
  .strictObject({
    nat: z
      .string({ error: 'the name of a way out' })
      .superRefine((value, context) => {
        if (NAT.some((known) => known === value)) return;
        const why = value === 'none' ? ': a zone without NAT gateways is not supported yet' : '';
        context.addIssue({ code: 'custom', message: `"single" or "per-availability-zone"${why}` });
      })
      .default('single')
      .meta({ enum: [...NAT] }),
    cidr: privateRange(20, 23, '10.20.0.0/20').optional().meta({
      description:
        'Range of the VPC instead of the /23 that the indices give, which has room for 129 workers.',
    }),
    acl: aclSchema,
    ipv6: notYet('IPv6 is'),
  })
  .prefault({});

const dns = z
  .strictObject({
    ttlSeconds: wholeNumber(1, 86_400).default(60),
    /** `automatic` writes the NS records where the parent is in the account; `manual` never does, and waits. */
    delegation: z.enum(['automatic', 'manual']).default('automatic'),
    privateZone: z.boolean().optional().meta({
      description:
        'Names of machines stand in a private hosted zone, too: the resolver of the VPC knows them, without a border.',
    }),
    forwarding: z
      .strictObject({
        allow: z.array(domainName).max(200).default([]),
        deny: z.array(domainName).max(200).default([]),
      })
      .refine(({ allow, deny }) => !deny.some((domain) => allow.includes(domain)), {
        error: 'no domain both in "allow" and in "deny"',
      })
      .refine(({ allow, deny }) => ![...allow, ...deny].some((domain) => /(^|\.)zone\.local$/.test(domain)), {
        error: 'no domain of the zone itself, "zone.local"',
      })
      .prefault({})
      .meta({
        description:
          'Domains of the world that pods may ask for: all but those of "deny", or only those of "allow". Of two the longer counts.',
      }),
  })
  .prefault({});

const fields = z.strictObject({
  environment,
  zone: zoneNumber.meta({
    description: 'Index of the zone: 3 is zone03. A file without it creates the first that is free.',
  }),
  region: text(REGION, 'an AWS region, e.g. "us-east-1"'),
  availabilityZones: z
    .array(z.string({ error: 'the name of an availability zone' }), {
      error: 'a list of 3 availability zones',
    })
    .length(AVAILABILITY_ZONES, { error: '3 availability zones' }),
  image,
  kubernetes,
  network,
  border,
  director,
  api,
  workers,
  hosts: hostsSchema,
  selfReplace,
  dns,
  https: httpsSchema,
  signIn: signInSchema,
  containerImages: imageRules,
  hostVolumes: z.array(hostPath).optional().meta({
    description:
      'Further folders of worker nodes that services may mount, also with ":rw". A service that writes where root reads can take over the node.',
  }),
  monitoring,
  router,
  alerts: alertsSchema,
  resources: resourcesSchema,
  tags: tagsSchema,
  labels: labels.meta({ description: 'Labels of every node of the zone.' }),
});

function checkAcrossFields(spec: z.output<typeof fields>, context: z.RefinementCtx): void {
  for (const { path, message } of disagreements(spec, wrongKeys(context.issues))) {
    context.addIssue({ code: 'custom', path: [...path], message });
  }
}

/** What a person writes to describe a new zone; see `examples/zone.yaml`. Parsing what was parsed changes nothing. */
export const zoneSpecSchema = fields.superRefine(checkAcrossFields, EVEN_IF_WRONG);

/** A zone that exists stays readable and can be updated after its version of Kubernetes is no longer supported. */
export const existingZoneSpecSchema = fields
  .extend({ kubernetes: kubernetes.extend({ version: kubernetesVersion }) })
  .superRefine(checkAcrossFields, EVEN_IF_WRONG);

/** The same for editors: a file may leave out which zone it is until there is one. */
export const zoneFileSchema = fields.partial({ zone: true });

export type ZoneSpec = z.output<typeof zoneSpecSchema>;
export type ZoneSpecInput = z.input<typeof zoneSpecSchema>;

export { zoneName };
/** `zone03.prod.example.com` */
export const zoneDomain = (spec: Pick<ZoneSpec, 'environment' | 'zone'>): string =>
  `${zoneName(spec.zone)}.${spec.environment.domain}`;

/** The fields of a zone's specification that must agree with each other. */
interface Fields {
  readonly environment: { readonly index: number };
  readonly zone: number;
  readonly network: { readonly cidr?: string | undefined };
  readonly region: string;
  readonly availabilityZones: readonly string[];
  readonly kubernetes: { readonly podCidr: string; readonly serviceCidr: string };
  readonly workers: readonly { readonly count: number }[];
  readonly border: { readonly publicPorts: readonly number[] };
  readonly hosts?: { readonly cidr: string } | undefined;
  readonly https?: object | undefined;
  readonly signIn?: object | undefined;
  readonly monitoring?: boolean | undefined;
  readonly alerts?: readonly unknown[] | undefined;
}

export interface CrossFieldError {
  readonly path: readonly PropertyKey[];
  /** What was expected. */
  readonly message: string;
}

/** What must agree, and the fields that it is about. */
const RULES: readonly (readonly [
  needs: readonly (keyof Fields)[],
  find: (fields: Fields) => CrossFieldError[],
])[] = [
  [['region', 'availabilityZones'], availabilityZoneProblems],
  [['environment', 'zone', 'network', 'kubernetes'], rangeProblems],
  [['workers', 'network', 'kubernetes'], workerProblems],
  [['environment', 'zone', 'network', 'kubernetes', 'hosts'], hostProblems],
  [['border', 'https'], httpsProblems],
  [['https', 'signIn'], signInProblems],
  [['monitoring', 'alerts'], alertsProblems],
];

/** What is wrong between fields, as far as each is right by itself: `wrong` has the others. */
const disagreements = (fields: Fields, wrong: ReadonlySet<PropertyKey>): CrossFieldError[] =>
  RULES.filter(([needs]) => !needs.some((field) => wrong.has(field))).flatMap(([, find]) => find(fields));

function availabilityZoneProblems({ region, availabilityZones }: Fields): CrossFieldError[] {
  return availabilityZones.flatMap((name, at) => {
    const path = ['availabilityZones', at];
    if (!new RegExp(`^${region}[a-z]$`).test(name)) {
      return [{ path, message: `an availability zone of ${region}: ${region}a, ${region}b, …` }];
    }
    return availabilityZones.indexOf(name) === at ? [] : [{ path, message: 'three different ones' }];
  });
}

function rangeProblems({ environment, zone, network, kubernetes }: Fields): CrossFieldError[] {
  const vpcCidr = network.cidr ?? zoneCidr(environment.index, zone);
  const pods = parseCidr(kubernetes.podCidr);
  const services = parseCidr(kubernetes.serviceCidr);
  const vpc = parseCidr(vpcCidr);
  const clashes: [clash: boolean, field: string, other: string][] = [
    [overlaps(pods, vpc), 'podCidr', `the zone's own ${vpcCidr}`],
    [overlaps(services, vpc), 'serviceCidr', `the zone's own ${vpcCidr}`],
    [overlaps(pods, services), 'serviceCidr', `podCidr ${kubernetes.podCidr}`],
  ];
  return clashes
    .filter(([clash]) => clash)
    .map(([, field, other]) => ({
      path: ['kubernetes', field],
      message: `a range that does not overlap ${other}`,
    }));
}

function hostProblems({ environment, zone, network, kubernetes, hosts }: Fields): CrossFieldError[] {
  return [network.cidr ?? zoneCidr(environment.index, zone), kubernetes.podCidr, kubernetes.serviceCidr]
    .filter((own) => hosts !== undefined && overlaps(parseCidr(own), parseCidr(hosts.cidr)))
    .map((own) => ({
      path: ['hosts', 'cidr'],
      message: `a range that does not overlap the zone's own ${own}`,
    }));
}

/** An authority asks at port 80, and so does who does not know of HTTPS yet. */
function httpsProblems({ border: { publicPorts }, https }: Fields): CrossFieldError[] {
  if (https === undefined || [80, 443].every((port) => publicPorts.includes(port))) return [];
  return [{ path: ['border', 'publicPorts'], message: '80 and 443 among them, which "https" needs' }];
}

function signInProblems({ https, signIn }: Fields): CrossFieldError[] {
  if (signIn === undefined || https !== undefined) return [];
  return [{ path: ['signIn'], message: '"https" beside it: nobody signs in in clear' }];
}

function alertsProblems({ monitoring, alerts = [] }: Fields): CrossFieldError[] {
  if (alerts.length === 0 || monitoring) return [];
  return [{ path: ['alerts'], message: '"monitoring: true" beside it: nothing else knows of alerts' }];
}

function workerProblems({ workers, network, kubernetes: { podCidr } }: Fields): CrossFieldError[] {
  const total = workers.reduce((sum, { count }) => sum + count, 0);
  const most = slotsOf('worker', network.cidr);
  const room = nodePodRanges(podCidr);
  if (total > most)
    return [
      {
        path: ['workers'],
        message: `at most ${most} workers in all, not ${total}; "network.cidr" gives a zone more addresses`,
      },
    ];
  if (total <= room) return [];
  const message = `room for a /24 of each of ${total} workers; this has ${room}`;
  return [{ path: ['kubernetes', 'podCidr'], message }];
}
