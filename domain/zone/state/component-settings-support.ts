/** Whether the agents of an image apply `kubernetes.kubelet`, `kubernetes.apiServer` and the settings of pools. */
import { componentsWithSettings, type ComponentSettings } from '../../machines/component-settings.ts';
import { isOlderRelease } from './border-activities.ts';
import { zonewrightVersionOfImage, type Tags } from './releases.ts';
import type { WorkerPool } from '../spec/machine-fields.ts';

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

/** The same for pools: older agents neither register taints nor report a spot interruption. */
export function imagePoolsProblem(
  pools: readonly WorkerPool[],
  imageId: string,
  tags: Tags,
): string | undefined {
  const [key] = pools.flatMap(({ taints = [], spot }, at) =>
    taints.length > 0 || spot ? [`workers[${at}].${spot ? 'spot' : 'taints'}`] : [],
  );
  return imageProblem(key, imageId, tags);
}

function imageProblem(key: string | undefined, imageId: string, tags: Tags): string | undefined {
  const release = zonewrightVersionOfImage(tags);
  if (key === undefined || release === undefined || !isOlderRelease(release, '0.4.0')) return undefined;
  return `an image that supports "${key}": ${imageId} was baked by ${release}. Use a new image; "zonewright zone update FILE --image" bakes one from the zone's recipe`;
}
