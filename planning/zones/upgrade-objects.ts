/** What the plan of `zone upgrade` checks and says about the Kubernetes objects that users created in the old zone. */
import { withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import {
  ACTIVE_AT_ONCE_NOTE,
  objectListText,
  OTHER_ZONE_NOTES,
  type UserObjects,
} from '../../domain/objects/summary.ts';
import type { UpgradePlan } from '../../domain/plans/zone/upgrade.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { activitiesServedByBorder } from '../../domain/zone/state/border-activities.ts';
import { zonewrightVersionOfImage } from '../../domain/zone/state/releases.ts';
import { findZoneImage } from '../images/source-image.ts';

/** @throws {ClientError} if the image's tags show that the new zone's border could not restore objects */
export async function assertImageRestoresObjects(
  context: ZonewrightContext,
  imageId: string,
  spec: ZoneSpec,
): Promise<void> {
  const image = await withAws(context, (aws) => findZoneImage(aws, imageId, spec));
  const release = 'id' in image ? zonewrightVersionOfImage(image.tags) : undefined;
  if (release === undefined || activitiesServedByBorder(release).includes('objects.restore')) return;
  throw new ClientError(
    'refused',
    `Cannot use --carry-objects with image ${imageId}: zonewright ${release} baked it, which cannot restore objects`,
    { expectation: 'a newer image, from "zonewright image bake builtin:zone"' },
  );
}

/** @param objects `undefined` if the old zone could not list them */
export function objectsText(
  { zone, to, carryObjects }: UpgradePlan,
  objects: UserObjects | undefined,
): string {
  const which =
    objects === undefined
      ? `all that users created (the border of ${zone} did not respond, or is too old to list them)`
      : objectListText(objects);
  if (carryObjects !== true)
    return objects?.count === 0
      ? `Kubernetes objects: users have created none in ${zone}`
      : `Kubernetes objects left behind: ${which}; --carry-objects copies them`;
  const notes = [
    `later changes in ${zone} are not copied, and workloads run in both zones until ${zone} is destroyed`,
    ACTIVE_AT_ONCE_NOTE,
    ...OTHER_ZONE_NOTES,
  ];
  return [
    `Kubernetes objects: restored into ${to} from a new backup of ${zone}, before traffic moves: ${which || 'none so far'}`,
    ...notes.map((note) => `  ${note}`),
  ].join('\n');
}
