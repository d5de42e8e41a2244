import type { ActivityRetry } from '../../domain/explain.ts';

/** Whether a retry is caused by a real error. A `NotYet` retry is just an activity polling for a condition. */
export const isRetryCausedByError = ({ type }: ActivityRetry): boolean => type !== 'NotYet';
