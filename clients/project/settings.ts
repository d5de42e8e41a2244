/** The settings of a new project: the user's options plus defaults, validated with the schemas of the target files. */
import { randomBytes } from 'node:crypto';
import { z } from 'zod';
import { SANDBOX_CONTEXT_NAME, type ZonewrightContext } from '../../connections/contexts.ts';
import { regionSpellingProblem } from '../../domain/aws/partitions.ts';
import { contextSchema } from '../../domain/context.ts';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import { patternSchema } from '../../domain/zone/spec/fields.ts';
import { zoneFileSchema } from '../../domain/zone/spec/spec.ts';
import { DEFAULT_KUBERNETES_VERSION } from '../../domain/zone/spec/versions.ts';
import { existingVpcSchema, outboundGatewaySchema } from '../../domain/zone/spec/existing-vpc.ts';

/** The flags of `zonewright init` for a project on AWS. */
export interface ProjectOptions {
  readonly region: string;
  /** False with `--no-domain`. */
  readonly domain: string | false;
  readonly name?: string;
  readonly availabilityZones?: readonly string[];
  readonly sshFrom?: readonly string[];
  readonly small?: boolean;
  readonly vpc?: string;
  readonly cidr?: string;
  readonly internetGateway?: string;
  readonly outbound?: string;
  /** False with `--no-https`. */
  readonly https?: boolean;
  readonly contact?: string;
  readonly email?: string;
  readonly bucket?: string;
  readonly profile?: string;
  readonly temporal?: string;
  readonly namespace?: string;
  readonly zoneProxy?: string;
}

export interface ZoneSettings extends Pick<ProjectOptions, 'vpc' | 'cidr' | 'internetGateway' | 'outbound'> {
  /** Name of the environment, and of its context. */
  readonly name: string;
  readonly domain: string;
  /** False if the domain is only a name. */
  readonly publicDomain: boolean;
  readonly region: string;
  readonly availabilityZones: readonly string[];
  readonly kubernetesVersion: string;
  readonly sshFrom: readonly string[];
  readonly small: boolean;
  /** The e-mail address of the Let's Encrypt account. Undefined if the zone serves only HTTP. */
  readonly contact: string | undefined;
}

export interface ContextSettings {
  readonly email?: string;
  readonly bucket: string;
  readonly profile: string | undefined;
  readonly temporal: string;
  /** True if `serve` runs Temporal and the zone proxy has its own CA. */
  readonly embedded: boolean;
  readonly namespace: string;
  readonly zoneProxy: string;
  /** True if the user runs `serve`, instead of `control-plane up`. */
  readonly selfHosted: boolean;
}

export type ProjectSettings = ZoneSettings & ContextSettings;

/** The `init` options whose values are written only to the context file, not to the zone file. */
export const CONTEXT_OPTIONS = ['email', 'bucket', 'profile', 'temporal', 'namespace', 'zoneProxy'] as const;

/** Default availability zone letters for the regions in which a new account does not have a, b and c. */
const ZONE_LETTERS: Readonly<Record<string, readonly string[]>> = {
  'ap-northeast-1': ['a', 'c', 'd'],
  'ca-central-1': ['a', 'b', 'd'],
  'cn-north-1': ['a', 'b', 'd'],
};

export const defaultAvailabilityZones = (region: string): string[] =>
  (ZONE_LETTERS[region] ?? ['a', 'b', 'c']).map((letter) => `${region}${letter}`);

const zoneFields = zoneFileSchema.shape;
const hostAndPort = contextSchema.shape.temporal.unwrap().shape.address;

const RULES = {
  region: zoneFields.region.superRefine((region, context) => {
    const message = context.issues.length === 0 ? regionSpellingProblem(region) : undefined;
    if (message !== undefined) context.addIssue({ code: 'custom', message });
  }),
  domain: zoneFields.environment.shape.domain,
  name: zoneFields.environment.shape.name.refine(
    (name) => name !== SANDBOX_CONTEXT_NAME,
    `another name: "${SANDBOX_CONTEXT_NAME}" is the context of the local sandbox (see --sandbox)`,
  ),
  availabilityZones: zoneFields.availabilityZones,
  sshFrom: zoneFields.border.shape.sshFrom,
  small: z.boolean(),
  vpc: existingVpcSchema.shape.id,
  cidr: zoneFields.network.unwrap().shape.cidr,
  internetGateway: existingVpcSchema.shape.internetGateway,
  outbound: outboundGatewaySchema,
  https: z.boolean(),
  contact: zoneFields.https.unwrap().shape.contact,
  email: contextSchema.shape.alerts.unwrap().shape.email,
  bucket: contextSchema.shape.store.shape.bucket,
  profile: patternSchema(/^\S(.*\S)?$/, 'the name of an AWS profile'),
  temporal: hostAndPort,
  namespace: patternSchema(/^\S+$/, 'the name of a Temporal namespace'),
  zoneProxy: hostAndPort,
} as const satisfies Record<keyof ProjectOptions, z.ZodType>;

/** Converts an option name to its flag, e.g. `zoneProxy` to `--zone-proxy`. */
export const optionToFlag = (option: string): string =>
  `--${option.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;

/** Validates the options of `zonewright init`. Each returned issue names its command-line flag. */
export function projectOptionIssues(options: Partial<ProjectOptions>): InputIssue[] {
  return Object.entries(RULES).flatMap(([option, rule]) => {
    const value = options[option as keyof ProjectOptions];
    if (value === undefined || value === false) return [];
    const flag = optionToFlag(option);
    try {
      parse(z.object({ [flag]: rule }), { [flag]: value }, flag);
      return [];
    } catch (error) {
      if (error instanceof InvalidInput) return error.issues;
      throw error;
    }
  });
}

function missingVpcOptions(options: Partial<ProjectOptions>): InputIssue[] {
  if ((options.vpc ?? options.cidr ?? options.internetGateway ?? options.outbound) === undefined) return [];
  const expected = 'a value: a zone in an existing VPC needs --vpc, --cidr and --internet-gateway';
  return (['vpc', 'cidr', 'internetGateway'] as const)
    .filter((option) => options[option] === undefined)
    .map((option) => ({ path: optionToFlag(option), value: undefined, expected }));
}

/** @throws {InvalidInput} naming every flag that is wrong */
export function assertValidProjectOptions(options: Partial<ProjectOptions>): void {
  const issues = [...projectOptionIssues(options), ...missingVpcOptions(options)];
  if (options.domain === false && options.contact !== undefined)
    issues.push({
      path: '--contact',
      value: options.contact,
      expected: 'no value: a public certificate needs a public domain',
    });
  if (issues.length > 0) throw new InvalidInput('the options of "init"', issues);
}

/** Validates the options of `init` and fills in defaults. @throws {InvalidInput} naming every invalid flag */
export function projectSettings(options: ProjectOptions): ProjectSettings {
  assertValidProjectOptions(options);
  const { region } = options;
  const publicDomain = options.domain !== false;
  // ICANN reserves ".internal" for private use.
  const domain = options.domain || `${options.name ?? 'main'}.internal`;
  // Bucket names are global, and only a public domain is unique.
  const unique = publicDomain ? '' : `-${randomBytes(4).toString('hex')}`;
  return {
    ...options,
    name: options.name ?? defaultName(domain),
    domain,
    publicDomain,
    region,
    availabilityZones: options.availabilityZones ?? defaultAvailabilityZones(region),
    kubernetesVersion: DEFAULT_KUBERNETES_VERSION,
    sshFrom: options.sshFrom ?? [],
    small: options.small ?? false,
    contact:
      options.https === false || !publicDomain ? undefined : (options.contact ?? `hostmaster@${domain}`),
    bucket: options.bucket ?? `zonewright-${domain.replaceAll('.', '-')}${unique}`,
    profile: options.profile,
    temporal: options.temporal ?? 'localhost:7233',
    embedded: options.temporal === undefined,
    namespace: options.namespace ?? 'default',
    zoneProxy: options.zoneProxy ?? placeholderProxyAddress(domain),
    selfHosted: options.zoneProxy !== undefined || options.temporal !== undefined,
  };
}

/** The zone proxy's address until `control-plane up` or the user replaces it. */
const placeholderProxyAddress = (domain: string): string => `zone-proxy.${domain}:7234`;

/** Whether a context has the user's own Temporal or zone proxy, instead of those of `control-plane up`. */
export function isSelfHosted({ temporal, zoneProxy, environment }: ZonewrightContext): boolean {
  if (temporal.awsIdentity === true) return false;
  return temporal.embedded !== true || zoneProxy?.address !== placeholderProxyAddress(environment.domain);
}

/** Derives the environment's default name from its domain, e.g. `prod` for `prod.example.com`. */
function defaultName(domain: string): string {
  const [label = ''] = domain.split('.');
  return RULES.name.safeParse(label).success ? label : 'main';
}
