/** What the plan of `zone upgrade` says about the Kubernetes objects that users created in the old zone. */
import {
  ACTIVE_AT_ONCE_NOTE,
  objectListText,
  OTHER_ZONE_NOTES,
  type UserObjects,
} from '../../domain/objects/summary.ts';
import type { UpgradePlan } from '../../domain/plans/zone/upgrade.ts';

/** @param objects `undefined` if the old zone could not list them */
export function objectsText(
  { zone, to, carryObjects }: UpgradePlan,
  objects: UserObjects | undefined,
): string {
  const which =
    objects === undefined
      ? `all that users created (the border of ${zone} did not respond)`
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
