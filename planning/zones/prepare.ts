/** Gathers what is needed to plan a zone from its zone file: account facts, DNS, image and quotas. Read-only. */
import { dirname } from 'node:path';
import type { AwsClients } from '../../connections/aws.ts';
import {
  borderTemporalEndpoint,
  type ZonewrightContext,
  assertContextHasDomain,
} from '../../connections/contexts.ts';
import { DnsLookup } from '../../connections/dns-lookup.ts';
import { closestDomainWithNameServers } from '../../connections/state/dns.ts';
import { InvalidInput, ZonewrightError } from '../../domain/errors.ts';
import { imageEncryptsSecrets } from '../../domain/image/encryption-support.ts';
import { imageSupportsHardening } from '../../domain/image/hardening-support.ts';
import { imageEnforcesPolicies } from '../../domain/image/network-policy-support.ts';
import { IMAGE_FEATURES } from '../../domain/recipe.ts';
import type { ZoneFacts } from '../../domain/zone/layout/facts.ts';
import type { DelegationStatus } from '../../domain/zone/dns/delegation.ts';
import { planZone, type ZonePlan } from '../../domain/plans/zone/create.ts';
import { withKubernetesDefaults } from '../../domain/zone/spec/new-zone-defaults.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { verifyAwsAccount } from '../account/account.ts';
import { assertNoUrlCredentialsInZone, withoutChartCredentials } from '../input/credentials-in-files.ts';
import { dnsDelegationIssues, findHostedZoneId } from '../account/delegation.ts';
import { findVerifiedImage } from '../images/catalog.ts';
import { prepareBakeRequest, type BakeRequest } from '../images/request-bake.ts';
import { findZoneImage, type ImageArchAndVersion } from '../images/source-image.ts';
import { assertWithinQuotas, quotaNeedsOf, type QuotaUsage } from '../account/quotas.ts';
import type { ToolResolver } from '../recipes/sources.ts';
import { assertTemporalTlsTrusted } from '../account/temporal-identity.ts';
import {
  initialResourcesForPlan,
  renderInitialResources,
  withoutSecretValues,
  type RenderedResourceEntry,
} from './initial-resources.ts';
import { checkZoneDomain } from './naming.ts';
import { assertPlacementAvailable } from './placement.ts';
import { withDownloadedPrivateCharts } from './private-charts.ts';
import { assertRecipeSuitsZone, readZoneSpec, type LoadedZoneSpec } from './read-spec.ts';
import { hasPublicDomain } from '../../domain/zone/dns/public-domain.ts';
import { assertPoolsCanGrow, type PlannedGrowth } from './pool-growth.ts';
import { placementForZone } from '../images/bake-network.ts';
import { assertFileFitsVpc } from './existing-vpc.ts';

/** Placeholder AMI id in a plan whose image is not baked yet. */
export const UNBAKED_IMAGE_ID = 'ami-00000000';

export interface PreparedZone {
  readonly spec: ZoneSpec;
  /** The bake that must run first if the recipe has no verified image. */
  readonly bake?: BakeRequest;
  /** The account, zone store and Temporal settings that the plan is computed from. */
  readonly facts: Omit<ZoneFacts, 'imageId'>;
  /** Undefined for a zone without a public domain. */
  readonly naming: DelegationStatus | undefined;
  /** The account's usage of the relevant quotas. */
  readonly quotas: readonly QuotaUsage[];
  /** Initial Kubernetes resources. They must be uploaded before the operation starts. */
  readonly resources: readonly RenderedResourceEntry[];
  readonly imageId?: string;
  /** The account that owns the image, if the image was specified by id. */
  readonly imageOwner?: string;
}

export interface PrepareZoneOptions extends Pick<PlannedGrowth, 'leaving'> {
  readonly resolveTool: ToolResolver;
  readonly onProgress?: (what: string) => void;
  /** Bake the zone's recipe again, with the distribution's security updates. */
  readonly securityUpdates?: boolean;
}

/**
 * Gathers and validates everything needed to plan a zone.
 *
 * @throws {InvalidInput} if the zone file is invalid
 */
export async function prepareZone(
  context: ZonewrightContext,
  aws: AwsClients,
  read: LoadedZoneSpec,
  file: string,
  options: PrepareZoneOptions,
): Promise<PreparedZone> {
  assertContextHasDomain(context);
  const given = withoutChartCredentials(read.spec);
  const helm = { program: () => options.resolveTool('helm'), kubernetesVersion: given.kubernetes.version };
  const resources = await withDownloadedPrivateCharts(read.spec.resources ?? [], (sources) =>
    renderInitialResources(sources, dirname(file), helm),
  );
  const [known] = await Promise.all([factsOf(context, aws, given), assertTemporalTlsTrusted(context)]);
  const [
    naming,
    { architecture, kubernetes: _, lacksPolicyAgent, encryptsSecrets, supportsHardening, ...image },
  ] = await Promise.all([
    checkZoneDomain(context, aws, known.accountId, given, file),
    resolveZoneImage(context, aws, read, file, options),
  ]);
  const spec = withKubernetesDefaults(given, {
    encryptSecrets: encryptsSecrets || undefined,
    hardened: supportsHardening || undefined,
    networkPolicy: lacksPolicyAgent ? undefined : true,
  });
  const planned = initialResourcesForPlan(resources);
  const facts = { ...known, ...(planned.length === 0 ? {} : { resources: planned }) };
  const quotas = await mustFitAccount(context, aws, file, { spec, facts }, architecture, options.leaving);
  return { spec: withoutSecretValues(spec, resources), facts, naming, quotas, resources, ...image };
}

/**
 * Checks that the region offers the zone's machines and that they fit the account's quotas. Returns the quota usage.
 *
 * @param architecture the image's architecture, if known
 * @throws {InvalidInput} if the region or the account's quotas cannot accommodate the zone
 */
async function mustFitAccount(
  context: ZonewrightContext,
  aws: AwsClients,
  file: string,
  zone: Pick<PreparedZone, 'spec' | 'facts'>,
  architecture?: string,
  leaving?: PlannedGrowth['leaving'],
): Promise<QuotaUsage[]> {
  await assertPlacementAvailable(aws, file, zone.spec, architecture);
  const { steps } = planPreparedZone(zone, UNBAKED_IMAGE_ID);
  const quotas = await assertWithinQuotas(aws, context, file, quotaNeedsOf(steps));
  await assertPoolsCanGrow(aws, context, { file, spec: zone.spec, architecture, steps, leaving });
  return quotas;
}

/** Runs the checks of a zone file that need no image. @throws {InvalidInput} */
export async function validateZoneFile(
  context: ZonewrightContext,
  aws: AwsClients,
  file: string,
): Promise<void> {
  const { spec } = await readZoneSpec(file);
  assertNoUrlCredentialsInZone(spec, file);
  assertSpecMatchesContext(spec, context, file);
  await assertFileFitsVpc(aws, context.store.bucket, spec, file);
  await mustFitAccount(context, aws, file, { spec, facts: await factsOf(context, aws, spec) });
}

/**
 * Checks that a zone file is for the context's environment and region, so that no zone is created in the wrong account.
 *
 * @throws {InvalidInput} if the file's environment or region differs from the context's
 */
export function assertSpecMatchesContext(
  spec: ZoneSpec,
  { name, environment, aws }: ZonewrightContext,
  file: string,
): void {
  const issues = [];
  if (spec.environment.domain !== environment.domain) {
    const expected = `"${environment.domain}", the environment of context "${name}"`;
    issues.push({ path: 'environment.domain', value: spec.environment.domain, expected });
  }
  if (environment.publicDomain === false && hasPublicDomain(spec)) {
    const expected = `false, because context "${name}" has no public domain ("environment.publicDomain: false")`;
    issues.push({ path: 'dns.public', value: spec.dns.public, expected });
  }
  if (spec.region !== aws.region) {
    issues.push({
      path: 'region',
      value: spec.region,
      expected: `"${aws.region}", the region of context "${name}"`,
    });
  }
  if (issues.length > 0) throw new InvalidInput(file, issues);
}

type FoundImage = Pick<PreparedZone, 'bake' | 'imageId' | 'imageOwner'> &
  ImageArchAndVersion & {
    /** True unless the image is known to support `kubernetes.networkPolicy`, as one that is baked now does. */
    readonly lacksPolicyAgent?: boolean;
    /** Whether the image is known to support `kubernetes.encryptSecrets`. */
    readonly encryptsSecrets: boolean;
    /** Whether the image is known to support `kubernetes.hardened`. */
    readonly supportsHardening: boolean;
  };

const factsIn = ({ architecture, kubernetes }: ImageArchAndVersion): ImageArchAndVersion => ({
  architecture,
  kubernetes,
});

/** Finds the zone file's image, or the bake that must run first. @throws {InvalidInput} if there is no usable image */
export async function resolveZoneImage(
  context: ZonewrightContext,
  aws: AwsClients,
  { spec, recipeFolder }: LoadedZoneSpec,
  file: string,
  options: PrepareZoneOptions,
): Promise<FoundImage> {
  const { id, digest } = spec.image;
  if (id !== undefined) {
    const found = await findZoneImage(aws, id, spec);
    if ('id' in found)
      return {
        ...factsIn(found),
        imageId: id,
        imageOwner: found.owner,
        lacksPolicyAgent: !imageEnforcesPolicies(found.tags),
        encryptsSecrets: imageEncryptsSecrets(found.tags),
        supportsHardening: imageSupportsHardening(found.tags),
      };
    throw new InvalidInput(file, [{ path: 'image.id', value: id, expected: found.expected }]);
  }
  if (digest !== undefined) {
    const verified = await findVerifiedImage(aws, { recipeDigest: digest });
    const found = verified && (await findZoneImage(aws, verified.id, spec));
    if (found && 'id' in found)
      return {
        ...factsIn(found),
        imageId: found.id,
        lacksPolicyAgent: !imageEnforcesPolicies(found.tags),
        encryptsSecrets: imageEncryptsSecrets(found.tags),
        supportsHardening: imageSupportsHardening(found.tags),
      };
    const none = 'the recipe digest of a verified image, as "zonewright image list --json" shows it';
    throw new InvalidInput(file, [
      { path: 'image.digest', value: digest, expected: found?.expected ?? none },
    ]);
  }
  const { resolveTool, onProgress } = options;
  const bake = await prepareBakeRequest(context, {
    folder: recipeFolder ?? '',
    placement: placementForZone(spec, file),
    resolveTool,
    kubernetes: spec.kubernetes.version,
    securityUpdates: options.securityUpdates,
    extras: IMAGE_FEATURES.filter((extra) => spec[extra]),
    ...(context.sourceImage === undefined ? {} : { defaultSource: context.sourceImage }),
    ...(onProgress === undefined ? {} : { onProgress }),
  });
  const facts = factsIn(bake.input.content.recipe);
  const { encryptsSecrets, supportsHardening } = bake.packed;
  assertRecipeSuitsZone(spec, bake.packed, file);
  const { baked } = bake;
  return {
    ...facts,
    bake,
    encryptsSecrets,
    supportsHardening,
    ...(baked === undefined ? {} : { imageId: baked.id }),
  };
}

/** Plans a prepared zone with the given image. */
export const planPreparedZone = (
  { spec, facts }: Pick<PreparedZone, 'spec' | 'facts'>,
  imageId: string,
): ZonePlan => planZone(spec, { ...facts, imageId }, nodeUserData);

/** Gathers the plan's facts except the image. @throws {InvalidInput} if the account is not set up for zones */
async function factsOf(
  context: ZonewrightContext,
  aws: AwsClients,
  spec: ZoneSpec,
): Promise<Omit<ZoneFacts, 'imageId'>> {
  const [accountId, hostedZone] = await Promise.all([
    verifyAwsAccount(aws, context),
    parentZoneOf(context, aws, spec),
  ]);
  return {
    accountId,
    bucket: context.store.bucket,
    storePrefix: '',
    temporal: borderTemporalEndpoint(context),
    ...(hostedZone === undefined ? {} : { environmentHostedZoneId: hostedZone }),
  };
}

/**
 * Finds this account's hosted zone that delegates to the environment's zones: the environment's own hosted zone, or else
 * that of its nearest parent domain. Returns undefined if those records are managed outside this account.
 *
 * @throws {InvalidInput} if the environment's hosted zone is not delegated in public DNS
 */
async function parentZoneOf(
  context: ZonewrightContext,
  aws: AwsClients,
  spec: ZoneSpec,
): Promise<string | undefined> {
  const { domain } = context.environment;
  const own = await findHostedZoneId(aws, domain);
  // Nothing is delegated to such a zone, but "zone destroy" looks there for the user's records with its addresses.
  if (!hasPublicDomain(spec)) return own;
  if (own !== undefined) {
    const issues = await dnsDelegationIssues(aws, context);
    if (issues.length > 0) throw new InvalidInput(`context "${context.name}"`, issues);
    return own;
  }
  const parent = await closestDomainWithNameServers(
    new DnsLookup(context.dns),
    domain,
    AbortSignal.timeout(8_000),
  ).catch((error: unknown) => {
    if (error instanceof ZonewrightError) return undefined;
    throw error;
  });
  return parent === undefined || parent.name === domain
    ? undefined
    : findHostedZoneId(aws, parent.name, parent.nameServers);
}
