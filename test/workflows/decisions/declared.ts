import { ZONEWRIGHT_VERSION } from '../../../domain/release.ts';
import { activitiesServedByBorder } from '../../../domain/zone/state/border-activities.ts';
import { borderRequirementsOf, type OperationOnMachine } from '../../../domain/zone/state/border-needs.ts';

const SERVED_BY_ALL = activitiesServedByBorder('0.1.0').filter((name) =>
  activitiesServedByBorder(ZONEWRIGHT_VERSION).includes(name),
);

/** True if every border serves the activity, or the operation declares that it needs it. */
export function isDeclared(operation: OperationOnMachine, activity: string): boolean {
  // Its activities run in the user's process, and not on a border.
  if (operation.type === 'NodeRoll') return true;
  const { activities = [], optional = [] } = borderRequirementsOf(operation);
  return [...SERVED_BY_ALL, ...activities, ...optional].includes(activity);
}
