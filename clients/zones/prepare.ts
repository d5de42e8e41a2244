/** From a person's zone file to the plan of a zone: finds out what the plan needs to know. Changes nothing. */
import { dirname } from 'node:path';
import type { AwsClients } from '../../connections/aws.ts';
import { temporalFromMachines, type ZonewrightContext } from '../../connections/contexts.ts';
import { DnsLookup } from '../../connections/dns-lookup.ts';
import { nearestServed } from '../../domain/network/dns.ts';
import { InvalidInput, ZonewrightError } from '../../domain/errors.ts';
import { EXTRAS } from '../../domain/recipe.ts';
import type { ZoneFacts } from '../../domain/zone/layout/facts.ts';
import type { Naming } from '../../domain/zone/dns/delegation.ts';
import { planZone, type ZonePlan } from '../../domain/zone/operations/create.ts';
import { imageRelease } from '../../domain/zone/state/releases.ts';
import { zoneDomain, type ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { otherKubernetes } from '../../domain/zone/spec/versions.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { mustBeAccount } from '../account.ts';
import { refuseZoneCredentials, withoutChartCredentials } from '../credentials-in-files.ts';
import { delegationIssues, hostedZoneOf } from '../delegation.ts';
import { findVerified } from '../images/catalog.ts';
import { requestBake, type BakeRequest } from '../images/request-bake.ts';
import { findZoneImage, type ImageFacts } from '../images/source-image.ts';
import { mustHaveQuota, needsOf, type QuotaUse } from '../quotas.ts';
import type { ToolResolver } from '../recipes/sources.ts';
import { mustBeTrusted } from '../temporal-identity.ts';
import { plannedResources, readResources, withoutSecretValues, type Rendered } from './initial-resources.ts';
import { namingOf } from './naming.ts';
import { mustBePlaced } from './place.ts';
import { withPrivateCharts } from './private-charts.ts';
import { readZoneSpec, type ReadZoneSpec } from './read-spec.ts';

/** An id that no image has: stands in the plan for the image that is still to be baked. */
export const UNBAKED = 'ami-00000000';

export interface PreparedZone {
  readonly spec: ZoneSpec;
  /** The bake that must come first, where no verified image of the recipe exists. */
  readonly bake?: BakeRequest;
  /** What the plan needs besides the image. */
  readonly facts: Omit<ZoneFacts, 'imageId'>;
  readonly naming: Naming;
  /** What the account has already of what it may have. */
  readonly quotas: readonly QuotaUse[];
  /** What its Kubernetes begins with, to be sent before the operation begins. */
  readonly resources: readonly Rendered[];
  readonly imageId?: string;
  /** Account of an image that was given by its id. */
  readonly imageOwner?: string;
}

export interface PrepareOptions {
  readonly resolveTool: ToolResolver;
  readonly onProgress?: (what: string) => void;
}

/**
 * Finds out everything that the plan of a zone needs to know.
 *
 * @throws {InvalidInput} naming what is wrong in the file
 */
export async function prepareZone(
  context: ZonewrightContext,
  aws: AwsClients,
  read: ReadZoneSpec,
  file: string,
  options: PrepareOptions,
): Promise<PreparedZone> {
  const spec = withoutChartCredentials(read.spec);
  const helm = { program: () => options.resolveTool('helm'), kubernetesVersion: spec.kubernetes.version };
  const resources = await withPrivateCharts(read.spec.resources ?? [], (sources) =>
    readResources(sources, dirname(file), helm),
  );
  const [known] = await Promise.all([factsOf(context, aws), mustBeTrusted(context)]);
  const [naming, { architecture, kubernetes: _, release, ...image }] = await Promise.all([
    namingOf(context, aws, known.accountId, zoneDomain(spec), file),
    imageOf(context, aws, read, file, options),
  ]);
  const planned = plannedResources(resources, { imageId: image.imageId, release });
  const facts = { ...known, ...(planned.length === 0 ? {} : { resources: planned }) };
  const quotas = await mustFitAccount(context, aws, file, { spec, facts }, architecture);
  return { spec: withoutSecretValues(spec, resources), facts, naming, quotas, resources, ...image };
}

/**
 * @param architecture of the zone's image, where that is known
 * @throws {InvalidInput} naming what the region or the account does not have for the zone
 */
async function mustFitAccount(
  context: ZonewrightContext,
  aws: AwsClients,
  file: string,
  zone: Pick<PreparedZone, 'spec' | 'facts'>,
  architecture?: string,
): Promise<QuotaUse[]> {
  await mustBePlaced(aws, file, zone.spec, architecture);
  return mustHaveQuota(aws, context, file, needsOf(planOf(zone, UNBAKED).steps));
}

/** All that can be said of a zone's file without its image. @throws {InvalidInput} */
export async function examineZone(context: ZonewrightContext, aws: AwsClients, file: string): Promise<void> {
  const { spec } = await readZoneSpec(file);
  refuseZoneCredentials(spec, file);
  refuseOtherPlace(spec, context, file);
  await mustFitAccount(context, aws, file, { spec, facts: await factsOf(context, aws) });
}

/**
 * The context says which environment its connections belong to; a zone of another one would land in the wrong account.
 *
 * @throws {InvalidInput} where the file is of another environment or region
 */
export function refuseOtherPlace(
  spec: ZoneSpec,
  { name, environment, aws }: ZonewrightContext,
  file: string,
): void {
  const issues = [];
  if (spec.environment.domain !== environment.domain) {
    const expected = `"${environment.domain}", the environment of context "${name}"`;
    issues.push({ path: 'environment.domain', value: spec.environment.domain, expected });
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
  ImageFacts & {
    /** Of zonewright in it; absent where that is this one, or unknown. */
    readonly release?: string | undefined;
  };

const factsIn = ({ architecture, kubernetes }: ImageFacts): ImageFacts => ({ architecture, kubernetes });

/** The image that a zone's file names, or the bake that must come first. @throws {InvalidInput} where there is none */
export async function imageOf(
  context: ZonewrightContext,
  aws: AwsClients,
  { spec, recipeFolder }: ReadZoneSpec,
  file: string,
  options: PrepareOptions,
): Promise<FoundImage> {
  const { id, digest } = spec.image;
  if (id !== undefined) {
    const found = await findZoneImage(aws, id, spec);
    if ('id' in found)
      return { ...factsIn(found), imageId: id, imageOwner: found.owner, release: imageRelease(found.tags) };
    throw new InvalidInput(file, [{ path: 'image.id', value: id, expected: found.expected }]);
  }
  if (digest !== undefined) {
    const verified = await findVerified(aws, { recipeDigest: digest });
    const found = verified && (await findZoneImage(aws, verified.id, spec));
    if (found && 'id' in found)
      return { ...factsIn(found), imageId: found.id, release: imageRelease(found.tags) };
    const none = 'the recipe digest of a verified image, as "zonewright image list --json" shows it';
    throw new InvalidInput(file, [
      { path: 'image.digest', value: digest, expected: found?.expected ?? none },
    ]);
  }
  const { resolveTool, onProgress } = options;
  const bake = await requestBake(context, {
    folder: recipeFolder ?? '',
    resolveTool,
    kubernetes: spec.kubernetes.version,
    extras: EXTRAS.filter((extra) => spec[extra]),
    ...(context.sourceImage === undefined ? {} : { defaultSource: context.sourceImage }),
    ...(onProgress === undefined ? {} : { onProgress }),
  });
  const facts = factsIn(bake.input.content.recipe);
  const expected = otherKubernetes(facts.kubernetes, spec.kubernetes.version);
  if (expected !== undefined)
    throw new InvalidInput(file, [{ path: 'image.recipe', value: spec.image.recipe, expected }]);
  const { baked } = bake;
  return { ...facts, bake, ...(baked === undefined ? {} : { imageId: baked.id }) };
}

/** The plan of a prepared zone, with the image that it has or that was baked for it. */
export const planOf = ({ spec, facts }: Pick<PreparedZone, 'spec' | 'facts'>, imageId: string): ZonePlan =>
  planZone(spec, { ...facts, imageId }, nodeUserData);

// What the plan of a zone needs to know of its account and of the domain above it.

/** All but the image. @throws {InvalidInput} where the account is not made ready for zones */
async function factsOf(context: ZonewrightContext, aws: AwsClients): Promise<Omit<ZoneFacts, 'imageId'>> {
  const [accountId, hostedZone] = await Promise.all([
    mustBeAccount(aws, context),
    parentZoneOf(context, aws),
  ]);
  return {
    accountId,
    bucket: context.store.bucket,
    storePrefix: '',
    temporal: temporalFromMachines(context),
    ...(hostedZone === undefined ? {} : { environmentHostedZoneId: hostedZone }),
  };
}

/**
 * Hosted zone of this account that delegates the environment's zones: its own, or that of the nearest domain above it
 * where the environment has none. Undefined where others keep those records.
 *
 * @throws {InvalidInput} where it has one that the world does not see
 */
async function parentZoneOf(context: ZonewrightContext, aws: AwsClients): Promise<string | undefined> {
  const { domain } = context.environment;
  const own = await hostedZoneOf(aws, domain);
  if (own !== undefined) {
    const issues = await delegationIssues(aws, context);
    if (issues.length > 0) throw new InvalidInput(`context "${context.name}"`, issues);
    return own;
  }
  const parent = await nearestServed(new DnsLookup(context.dns), domain, AbortSignal.timeout(5_000)).catch(
    (error: unknown) => {
      if (error instanceof ZonewrightError) return undefined;
      throw error;
    },
  );
  return parent === undefined || parent.name === domain
    ? undefined
    : hostedZoneOf(aws, parent.name, parent.nameServers);
}
