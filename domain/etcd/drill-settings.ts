import { HOUR } from '../durations.ts';

/** How long a drill waits for the services of its temporary zone to answer. */
export const DEFAULT_DRILL_TIMEOUT_MS = 2 * HOUR;

/** A scheduled drill must build and destroy a zone before the next one starts. */
export const MIN_DRILL_INTERVAL_MS = 2 * HOUR;

/** The id of a zone's drill, and of its schedule. */
export const drillId = (zone: string): string => `drill-${zone}`;
