import type { DescribeImagesCommandInput, Image } from '@aws-sdk/client-ec2';
import { loadEc2Sdk, type AwsClients } from '../../connections/aws.ts';
import { AGENTS } from '../../domain/agents.ts';
import { imageEncryptionProblem } from '../../domain/image/encryption-support.ts';
import { imageHardeningProblem } from '../../domain/image/hardening-support.ts';
import { AGENTS_TAG, KUBERNETES_TAG } from '../../domain/image/tags.ts';
import type { Agent } from '../../domain/machines/agent.ts';
import { collectPages } from '../../connections/pagination.ts';
import type { Tags } from '../../domain/zone/state/releases.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { kubernetesVersionMismatch } from '../../domain/zone/spec/versions.ts';
import { AMI_ID } from '../../domain/aws/identifiers.ts';
import { tooOldImageProblem } from '../../domain/zone/state/supported-machines.ts';

const { paginateDescribeImages } = loadEc2Sdk();

/** An AMI as EC2 describes it. */
export interface SourceImage {
  readonly id: string;
  readonly name: string;
  /** The account that owns the image. */
  readonly owner: string;
  readonly architecture: string;
  /** The operating system, if EC2's description shows that it has no apt. */
  readonly withoutApt?: string;
  readonly rootDevice?: string | undefined;
  /** Names of the zonewright agents (daemons) installed in the image, if zonewright baked it. */
  readonly agents?: readonly string[];
  readonly tags: Tags;
  /** Kubernetes minor version, if the image is tagged with one. */
  readonly kubernetes?: string | undefined;
}

/** The facts about an image that are known even before it is baked. */
export type ImageArchAndVersion = Pick<SourceImage, 'architecture' | 'kubernetes'>;

type Ec2 = Pick<AwsClients, 'ec2'>;

/** `owner/name`: an account id or AWS owner alias, then a name in which `*` and `?` are wildcards. */
const OWNER_AND_NAME = /^(\d{12}|amazon|aws-marketplace)\/(.+)$/;

/** The AWS account in which Debian publishes its cloud images. */
const DEBIAN_ACCOUNT = '136693071363';
const DEBIAN_ARCHITECTURES = { x86_64: 'amd64', arm64: 'arm64' } as const;

/**
 * Debian 12's official release images, in the `owner/name` form that `findSourceImage` takes. A release is named like
 * `debian-12-amd64-20231013-1532`. The pattern includes the start of the date so that it matches neither
 * `debian-12-amd64-daily-…` nor `debian-12-backports-amd64-…`.
 */
export function debianImagePattern(architecture: keyof typeof DEBIAN_ARCHITECTURES): string {
  return `${DEBIAN_ACCOUNT}/debian-12-${DEBIAN_ARCHITECTURES[architecture]}-20*`;
}

/**
 * Finds an image by id, by `name` in this account, or by `owner/name`. Any account can publish an image under any name,
 * so a bare name never matches another account's image.
 *
 * @param architecture the required architecture. Default: any.
 * @returns the newest bootable match, or the unmet requirement
 */
export async function findSourceImage(
  aws: Ec2,
  wanted: string,
  architecture?: string,
): Promise<SourceImage | { readonly expected: string }> {
  const images = await imagesOf(aws, requestFor(wanted));
  const usable = images.filter(
    (image) => isBootable(image) && (architecture === undefined || image.Architecture === architecture),
  );
  const newest = usable.toSorted((a, b) => (a.CreationDate ?? '').localeCompare(b.CreationDate ?? '')).at(-1);
  if (newest !== undefined) return sourceImage(newest);
  const [other] = images;
  return { expected: other ? unmetRequirement(other, architecture) : await notFoundHint(aws, wanted) };
}

function requestFor(wanted: string): DescribeImagesCommandInput {
  if (AMI_ID.test(wanted)) return { Filters: [{ Name: 'image-id', Values: [wanted] }] };
  const [, owner = 'self', name = wanted] = OWNER_AND_NAME.exec(wanted) ?? [];
  return { Owners: [owner], Filters: [{ Name: 'name', Values: [name] }] };
}

const imagesOf = ({ ec2 }: Ec2, request: DescribeImagesCommandInput): Promise<Image[]> =>
  collectPages(paginateDescribeImages({ client: ec2 }, request), ({ Images }) => Images);

const isBootable = ({ State, RootDeviceType }: Image): boolean =>
  State === 'available' && RootDeviceType === 'ebs';

/** Finds a zone's image by id and checks its Kubernetes version and agents. Returns the unmet requirement if any. */
export async function findZoneImage(
  aws: Ec2,
  id: string,
  spec: ZoneSpec,
): Promise<SourceImage | { readonly expected: string }> {
  const image = await findSourceImage(aws, id);
  if ('expected' in image) return image;
  const { agents, kubernetes } = image;
  const expected =
    tooOldImageProblem(id, image.tags) ??
    kubernetesVersionMismatch(kubernetes, spec.kubernetes.version) ??
    (spec.kubernetes.encryptSecrets ? imageEncryptionProblem(id, image.tags) : undefined) ??
    imageHardeningProblem(spec, id, image.tags);
  if (expected !== undefined) return { expected };
  if (agents === undefined) return image;
  const isWanted = ({ onlyIfTold, settings }: Agent): boolean =>
    !onlyIfTold || Boolean((spec as Readonly<Record<string, unknown>>)[settings?.key ?? '']);
  const lacking = Object.entries(AGENTS).flatMap(([name, agent]) =>
    agents.includes(name) || !isWanted(agent) ? [] : [name],
  );
  if (lacking.length === 0) return image;
  return {
    expected: `an image with the agent "${lacking.join('", "')}": ${id} was baked by another zonewright version, or for zones that do not need that agent`,
  };
}

/** Maps image ids to their Kubernetes versions. Deleted and untagged images have none. */
export async function imageKubernetesVersions(
  aws: Ec2,
  ids: readonly string[],
): Promise<Map<string, string | undefined>> {
  const images = await imagesOf(aws, { Filters: [{ Name: 'image-id', Values: [...new Set(ids)] }] });
  return new Map(images.map(sourceImage).map(({ id, kubernetes }) => [id, kubernetes]));
}

const sourceImage = (image: Image): SourceImage => ({
  id: image.ImageId ?? '',
  name: image.Name ?? '',
  owner: image.OwnerId ?? '',
  architecture: image.Architecture ?? '',
  rootDevice: image.RootDeviceName,
  tags: Object.fromEntries((image.Tags ?? []).map(({ Key = '', Value = '' }) => [Key, Value])),
  kubernetes: image.Tags?.find(({ Key }) => Key === KUBERNETES_TAG)?.Value,
  ...agentsIn(image),
  ...systemWithoutApt(image),
});

/** The image name is trusted only for Amazon's images. The builder checks other images before it installs anything. */
export function systemWithoutApt({
  PlatformDetails = '',
  ImageOwnerAlias,
  Name = '',
}: Image): Pick<SourceImage, 'withoutApt'> {
  if (/^(Windows|Red Hat|SUSE)/.test(PlatformDetails)) return { withoutApt: PlatformDetails };
  if (ImageOwnerAlias !== 'amazon') return {};
  if (Name.startsWith('bottlerocket-')) return { withoutApt: 'Bottlerocket' };
  return /^(amzn2?|al20\d\d|amazon-eks)-/.test(Name) ? { withoutApt: 'Amazon Linux' } : {};
}

function agentsIn({ Tags = [] }: Image): Pick<SourceImage, 'agents'> {
  const tag = Tags.find(({ Key }) => Key === AGENTS_TAG);
  return tag?.Value === undefined ? {} : { agents: tag.Value.split(' ') };
}

function unmetRequirement(
  { ImageId, State, RootDeviceType, Architecture }: Image,
  architecture?: string,
): string {
  if (State !== 'available') return `an image that is available: ${ImageId} is ${State}`;
  if (RootDeviceType !== 'ebs') return `an image on EBS: the root device of ${ImageId} is ${RootDeviceType}`;
  return `an image for ${architecture}: ${ImageId} is for ${Architecture}`;
}

async function notFoundHint(aws: Ec2, wanted: string): Promise<string> {
  const expected =
    'an image that exists in this region: an AMI id, the name of an image that this account owns, or owner/name';
  if (/^ami-/.test(wanted) || OWNER_AND_NAME.test(wanted)) return expected;
  const others = await imagesOf(aws, { Filters: [{ Name: 'name', Values: [wanted] }] });
  const owners = [...new Set(others.map(({ OwnerId = '' }) => OwnerId))].slice(0, 3);
  if (owners.length === 0) return expected;
  return `${expected}; other accounts have images with this name: ${owners.map((owner) => `"${owner}/${wanted}"`).join(', ')}`;
}
