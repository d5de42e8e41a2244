/** Whether an image supports `kubernetes.hardened` and `signIn.apiServer`. That takes both its agents and its recipe. */
import { UNIT_THAT_TAKES_ZONE_FLAGS } from '../machines/api-server.ts';
import { BAKE_TAG, HARDENING_TAG } from './tags.ts';
import { componentsWithSettings, type ComponentSettings } from '../machines/component-settings.ts';

type Tags = Readonly<Record<string, string>>;

/** The part of a zone file that matters here. */
interface ZoneSettings {
  readonly kubernetes: ComponentSettings & { readonly hardened?: boolean | undefined };
  readonly signIn?: { readonly apiServer?: object | undefined } | undefined;
}

export const imageSupportsHardening = (tags: Tags): boolean => tags[HARDENING_TAG] === 'true';

/** The key of the zone file that needs such an image, if any. */
function keyThatNeedsSupport({ kubernetes, signIn }: ZoneSettings): string | undefined {
  if (kubernetes.hardened) return 'kubernetes.hardened';
  if (componentsWithSettings(kubernetes).includes('apiServer')) return 'kubernetes.apiServer';
  return signIn?.apiServer === undefined ? undefined : 'signIn.apiServer';
}

/** Returns the "expected" text of a validation error if the zone needs support that its recipe lacks. */
export function recipeHardeningProblem(spec: ZoneSettings, supportsHardening: boolean): string | undefined {
  const key = keyThatNeedsSupport(spec);
  if (key === undefined || supportsHardening) return undefined;
  return `a recipe that supports "${key}": its kube-apiserver.service needs ${UNIT_THAT_TAKES_ZONE_FLAGS}. Change the unit, or use "extends: builtin:zone"`;
}

/** The same for an image. A copied or shared image has no tags, so only its join agent can tell. */
export function imageHardeningProblem(spec: ZoneSettings, imageId: string, tags: Tags): string | undefined {
  const key = keyThatNeedsSupport(spec);
  if (key === undefined || imageSupportsHardening(tags) || tags[BAKE_TAG] === undefined) return undefined;
  return `an image that supports "${key}": ${imageId} was baked from a recipe whose kube-apiserver.service does not take the zone's flags. Use a new image; "zonewright zone update FILE --image" bakes one from the zone's recipe`;
}
