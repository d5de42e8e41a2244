/** Refuses an image whose release is too old for the zone or for one of its settings. */
import { InvalidInput } from '../errors.ts';
import { imageEncryptionProblem } from '../image/encryption-support.ts';
import { isOlderRelease } from '../release.ts';
import { type Tags, zonewrightVersionOfImage } from '../zone/state/releases.ts';
import { componentsWithSettings, type ComponentSettings } from '../machines/component-settings.ts';
import type { WorkerPool } from '../zone/spec/machine-fields.ts';
import { poolScales } from '../zone/spec/pool-size.ts';

/** Returns the "expected" text of a validation error if an image is too old to read the current `machine.json`. */
export function outdatedImageProblem(imageId: string, tags: Tags): string | undefined {
  if (zonewrightVersionOfImage(tags) !== '0.1.0') return undefined;
  return `an image of zonewright 0.2.0 or later: ${imageId} was baked by 0.1.0, and its machines cannot read the configuration that they get now. Bake a new image with "zonewright image bake builtin:zone"; for an existing zone, run "zonewright migrate ZONE"`;
}

/** Returns the "expected" text of a validation error if an image's agents would refuse `director.etcdQuotaGib`. */
export function imageWithoutEtcdQuotaProblem(imageId: string, tags: Tags): string | undefined {
  const release = zonewrightVersionOfImage(tags);
  if (release === undefined || !isOlderRelease(release, '0.3.0')) return undefined;
  return `an image of zonewright 0.3.0 or later, or no "director.etcdQuotaGib": ${imageId} was baked by ${release}, and its directors cannot set etcd's quota. For an existing zone, "zonewright zone update FILE --image" bakes a new image from the recipe`;
}

/**
 * Throws `InvalidInput` if any of the images is too old for its machines to join the zone.
 *
 * @param withEtcdQuota the images that directors with an etcd quota will boot
 */
export function assertImagesNotOutdated(
  zone: string,
  images: ReadonlyMap<string, Tags>,
  encryptsSecrets = false,
  withEtcdQuota: readonly string[] = [],
): void {
  const issues = [...images].flatMap(([id, tags]) => {
    const expected =
      outdatedImageProblem(id, tags) ??
      (encryptsSecrets ? imageEncryptionProblem(id, tags) : undefined) ??
      (withEtcdQuota.includes(id) ? imageWithoutEtcdQuotaProblem(id, tags) : undefined);
    return expected === undefined ? [] : [{ path: 'image', value: id, expected }];
  });
  if (issues.length > 0) throw new InvalidInput(`zone "${zone}"`, issues);
}

/**
 * Returns the "expected" text of a validation error if an image is known to lack support. A copied or shared image has
 * no tags; if it is too old, its join agent refuses the format of `machine.json`.
 */
export function imageComponentSettingsProblem(
  settings: ComponentSettings,
  imageId: string,
  tags: Tags,
): string | undefined {
  const [key] = componentsWithSettings(settings);
  return imageProblem(key && `kubernetes.${key}`, imageId, tags);
}

/** The same for pools: older agents neither register taints nor report a spot interruption, and older borders report no demand. */
export function imagePoolsProblem(
  pools: readonly WorkerPool[],
  imageId: string,
  tags: Tags,
): string | undefined {
  const [key] = pools.flatMap(({ taints = [], spot }, at) =>
    taints.length > 0 || spot ? [`workers[${at}].${spot ? 'spot' : 'taints'}`] : [],
  );
  const scaling = pools.findIndex(poolScales);
  return (
    imageProblem(key, imageId, tags) ??
    imageProblem(scaling < 0 ? undefined : `workers[${scaling}].max`, imageId, tags, '0.5.0')
  );
}

/** Earlier agents do not masquerade traffic to the rest of an existing VPC. */
export const imageVpcProblem = (vpc: object | undefined, imageId: string, tags: Tags): string | undefined =>
  imageProblem(vpc && 'network.vpc', imageId, tags, '0.5.0');

function imageProblem(
  key: string | undefined,
  imageId: string,
  tags: Tags,
  since = '0.4.0',
): string | undefined {
  const release = zonewrightVersionOfImage(tags);
  if (key === undefined || release === undefined || !isOlderRelease(release, since)) return undefined;
  return `an image that supports "${key}": ${imageId} was baked by ${release}. Use a new image; "zonewright zone update FILE --image" bakes one from the zone's recipe`;
}

export const oldBorderProblem = (
  imageId: string,
  release: string | undefined,
  need: string | false,
): string | undefined =>
  need && release !== undefined && isOlderRelease(release, '0.3.0')
    ? `an image of zonewright 0.3.0 or later: ${imageId} was baked by ${release}, whose borders cannot ${need}`
    : undefined;
