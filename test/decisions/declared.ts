import { RELEASE } from '../../domain/release.ts';
import { borderActivities } from '../../domain/zone/state/border-activities.ts';
import { borderNeeds, type OperationOnMachine } from '../../domain/zone/state/border-needs.ts';

const SERVED_BY_ALL = borderActivities('0.1.0').filter((name) => borderActivities(RELEASE).includes(name));

/** True if every border serves the activity, or the operation declares that it needs it. */
export function isDeclared(operation: OperationOnMachine, activity: string): boolean {
  const { activities = [], optional = [] } = borderNeeds(operation);
  return [...SERVED_BY_ALL, ...activities, ...optional].includes(activity);
}
