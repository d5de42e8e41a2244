import { z } from 'zod';
import { withAws, type AwsClients } from '../../connections/aws.ts';
import { InvalidInput, ZonewrightError } from '../../domain/errors.ts';
import { recipeArchiveKey } from '../../domain/image/archive.ts';
import { bakeId, bakeWorkflowId, withSecurityUpdates, type BakeInputs } from '../../domain/image/bake.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import {
  testedEtcdVersion,
  testedKubernetesPatch,
  testedKubernetesVersion,
  type ImageFeature,
  type Recipe,
} from '../../domain/recipe.ts';
import { ZONEWRIGHT_VERSION } from '../../domain/release.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { verifyAwsAccount } from '../account/account.ts';
import { assertWithinQuotas } from '../account/quotas.ts';
import { chooseAvailabilityZones } from '../account/offers.ts';
import type { ToolResolver } from '../recipes/sources.ts';
import { packRecipe, type PackedRecipe } from '../recipes/pack.ts';
import { readStoredArchiveChecksum, uploadRecipe } from '../recipes/upload.ts';
import { listVerifiedImages, type BakedImage } from './catalog.ts';
import { debianImagePattern, findSourceImage, type SourceImage } from './source-image.ts';
import type { BakeNetwork } from '../../domain/zone/spec/bake-network.ts';
import type { BakePlacement } from './bake-network.ts';
import { progressBar } from '../../domain/transfers.ts';

export interface BakeRequest {
  readonly workflowId: string;
  readonly packed: PackedRecipe;
  readonly sourceImage: SourceImage;
  /** The verified image of this bake, if it already exists. No builder is launched then. */
  readonly baked: BakedImage | undefined;
  /** The input of the `BakeAmi` workflow, except for actor and reason. */
  readonly input: {
    readonly environment: string;
    readonly content: BakeInputs;
    readonly bucket: string;
    readonly availabilityZone: string;
    readonly network?: BakeNetwork;
  };
}

/** Overrides for the builder instance. */
export interface BuilderInstanceOptions {
  /** Where to launch the builder. Default: any availability zone that offers the instance type. */
  readonly availabilityZone?: string;
  /** The builder's EC2 instance type. Default: the recipe's instance type. */
  readonly instanceType?: string;
  /** Default: a temporary VPC. */
  readonly placement?: BakePlacement | undefined;
}

export interface BakeRequestOptions extends BuilderInstanceOptions {
  readonly folder: string;
  readonly resolveTool: ToolResolver;
  readonly extras?: readonly ImageFeature[];
  /** Version of the Kubernetes tools. Default: the recipe's own, or else `DEFAULT_KUBERNETES_VERSION`. */
  readonly kubernetes?: string | undefined;
  /** The source AMI for recipes that specify none, in `findSourceImage` syntax. Default: Debian's official image. */
  readonly defaultSource?: string;
  /** Bake with the distribution's security updates, even if an image of the same content exists. */
  readonly securityUpdates?: boolean | undefined;
  readonly onProgress?: (what: string) => void;
}

/** Packs a recipe and computes its bake request. Starts nothing and changes nothing in AWS. */
export async function prepareBakeRequest(
  context: ZonewrightContext,
  options: BakeRequestOptions,
): Promise<BakeRequest> {
  const { folder, resolveTool, extras = [], defaultSource, onProgress = () => undefined } = options;
  onProgress('packing the recipe');
  const packed = await packRecipe(folder, { resolveTool, extras, kubernetes: options.kubernetes });
  const { recipe, lacks, digest, archiveSha256 } = packed;
  const source = recipe.source?.image ?? defaultSource ?? debianImagePattern(recipe.architecture);
  const { name, architecture, rootVolume, options: imageOptions } = recipe;
  const { instanceType = recipe.instanceType, availabilityZone: place, placement } = options;
  const builder = { instanceType, placement, ...(place === undefined ? {} : { availabilityZone: place }) };
  const { accountId, sourceImage, availabilityZone } = await withAws(context, (aws) =>
    resolveInAws(context, aws, `${folder}/recipe.yaml`, source, { architecture, ...builder }),
  );
  const plain: BakeInputs = {
    accountId,
    region: context.aws.region,
    sourceImageId: sourceImage.id,
    recipe: {
      name,
      digest,
      archiveSha256,
      architecture,
      instanceType,
      options: imageOptions,
      ...(rootVolume && { rootVolume }),
      ...(lacks.length > 0 && { lacks: [...lacks] }),
      ...testedVersions(recipe),
      release: ZONEWRIGHT_VERSION,
      ...(packed.encryptsSecrets && { encryptsSecrets: true }),
      ...(packed.supportsAwsRoles && { supportsAwsRoles: true }),
      ...(packed.supportsHardening && { supportsHardening: true }),
    },
  };
  const images = await withAws(context, listVerifiedImages);
  const content = withSecurityUpdates(plain, images, options.securityUpdates === true);
  const baked = images.find(({ bake }) => bake === bakeId(content));
  const needs = { vpcs: placement ? 0 : 1, addresses: 0, instanceTypes: [instanceType] };
  if (baked === undefined)
    await withAws(context, (aws) => assertWithinQuotas(aws, context, `${folder}/recipe.yaml`, needs));
  const workflowId = bakeWorkflowId(content);
  const network =
    placement &&
    !baked &&
    (await withAws(context, (aws) => placement.networkFor(aws, availabilityZone, workflowId)));
  const { environment, store } = context;
  return {
    baked,
    workflowId,
    packed,
    sourceImage,
    input: {
      environment: environment.name,
      content: baked ? content : await withStoredArchive(context, content),
      bucket: store.bucket,
      availabilityZone,
      ...(network && { network }),
    },
  };
}

/** The builder downloads the archive that is already stored, which another build of Node may have compressed. */
async function withStoredArchive(context: ZonewrightContext, content: BakeInputs): Promise<BakeInputs> {
  const { recipe } = content;
  const stored = await withAws(context, ({ s3 }) =>
    readStoredArchiveChecksum(s3, context.store.bucket, recipeArchiveKey(recipe.digest)),
  );
  const { data: archiveSha256 = recipe.archiveSha256 } = z.hash('sha256').safeParse(stored);
  return { ...content, recipe: { ...recipe, archiveSha256 } };
}

function testedVersions(
  recipe: Recipe,
): Pick<BakeInputs['recipe'], 'kubernetes' | 'kubernetesPatch' | 'etcd'> {
  const kubernetes = testedKubernetesVersion(recipe);
  const kubernetesPatch = testedKubernetesPatch(recipe);
  const etcd = testedEtcdVersion(recipe);
  return {
    ...(kubernetes !== undefined && { kubernetes }),
    ...(kubernetesPatch !== undefined && { kubernetesPatch }),
    ...(etcd !== undefined && { etcd }),
  };
}

/** Resolves the account, source image and availability zone. @throws {InvalidInput} if one is unavailable */
async function resolveInAws(
  context: ZonewrightContext,
  aws: AwsClients,
  file: string,
  source: string,
  {
    architecture,
    placement,
    ...builder
  }: Pick<Recipe, 'architecture' | 'instanceType'> & BuilderInstanceOptions,
) {
  const [accountId, sourceImage, [availabilityZone = '']] = await Promise.all([
    verifyAwsAccount(aws, context),
    findSourceImage(aws, source, architecture),
    chooseAvailabilityZones(
      aws,
      file,
      architecture,
      [{ path: 'instanceType', ...builder }],
      placement?.availabilityZones,
    ),
  ]);
  if ('expected' in sourceImage)
    throw new InvalidInput(file, [{ path: 'source.image', value: source, expected: sourceImage.expected }]);
  if (sourceImage.withoutApt !== undefined) {
    const expected = `an image with apt, such as Debian: ${sourceImage.id} is ${sourceImage.withoutApt}`;
    throw new InvalidInput(file, [{ path: 'source.image', value: source, expected }]);
  }
  return { accountId, sourceImage, availabilityZone };
}

/** Uploads a bake's recipe to the zone store for the builder. Must be called before the bake starts. */
export async function uploadBakeRecipe(
  context: ZonewrightContext,
  { packed, baked, input }: BakeRequest,
  onProgress: (what: string) => void = () => undefined,
): Promise<void> {
  onProgress(`uploading the recipe (${Math.ceil(packed.bytes / 1_000_000)} MB)`);
  const onBytes = progressBar('uploading the recipe', onProgress);
  const stored = await withAws(context, ({ s3 }) =>
    uploadRecipe(s3, context.store.bucket, packed, { onBytes }),
  );
  if (baked === undefined && stored !== input.content.recipe.archiveSha256)
    throw new ZonewrightError(
      'Conflict',
      `Cannot bake recipe "${packed.digest}": another client has uploaded it since the plan was made; run the command again`,
    );
}

/**
 * Uploads the image's recipe if the zone has non-EC2 hosts, which install from it, and no bake will upload it. An
 * existing image might have been baked with another zone store.
 */
export async function uploadRecipeForExternalHosts(
  context: ZonewrightContext,
  { hosts }: Pick<ZoneSpec, 'hosts'>,
  bake: BakeRequest | undefined,
): Promise<void> {
  if (hosts !== undefined && bake?.baked !== undefined) await uploadBakeRecipe(context, bake);
}
