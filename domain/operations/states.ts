/** The states of operations, as they say them themselves and as people filter by them. */
export const OPEN_STATES = ['running', 'waiting', 'blocked', 'undoing'] as const;
const ENDED_STATES = ['done', 'failed', 'aborted'] as const;
export type OperationState = (typeof OPEN_STATES)[number] | (typeof ENDED_STATES)[number];

/** How operations end; the last three are what others did to them. */
export const OUTCOMES = [...ENDED_STATES, 'terminated', 'timed out', 'cancelled'] as const;
export type OperationOutcome = (typeof OUTCOMES)[number];

export const hasEnded = (state: OperationState): boolean => ENDED_STATES.some((one) => one === state);
