/** The counter by which zonewright notices that Temporal's database was restored. Temporal and the zone store each hold it. */
import { z } from 'zod';
import { OPERATIONS_FOLDER } from '../store/operation-text.ts';

export const restoreMarkerSchema = z.object({
  format: z.literal(1),
  /** Written after Temporal has stored it. Temporal therefore has a lower count only if it has lost data. */
  count: z.int().min(1),
  /** When the count was raised, ISO 8601. */
  at: z.string(),
});
export type RestoreMarker = z.output<typeof restoreMarkerSchema>;

export const RESTORE_MARKERS_FOLDER = `${OPERATIONS_FOLDER}.temporal/`;
export const restoreMarkerKey = (namespaceId: string): string =>
  `${RESTORE_MARKERS_FOLDER}marker-${namespaceId}.json`;

/** The paused Temporal schedule that holds the count. Unlike a workflow, it adds nothing to the list of runs. */
export const RESTORE_MARKER_SCHEDULE = 'zonewright-restore-marker';

/** The signal that tells an operation that it comes from a restored database. */
export const RESTORED_SIGNAL = 'databaseRestored';

/** The signal that tells such an operation that it has already written its final record. Its data is the operation id. */
export const ALREADY_ENDED_SIGNAL = 'alreadyEnded';
