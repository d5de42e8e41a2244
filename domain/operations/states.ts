/** The states that operations report, and that users filter by. */
export const OPEN_STATES = ['running', 'waiting', 'blocked', 'undoing'] as const;
const ENDED_STATES = ['done', 'failed', 'aborted'] as const;
export type OperationState = (typeof OPEN_STATES)[number] | (typeof ENDED_STATES)[number];

/** How an operation can end. The last three are imposed from outside the workflow. */
export const OUTCOMES = [...ENDED_STATES, 'terminated', 'timed out', 'cancelled'] as const;
export type OperationOutcome = (typeof OUTCOMES)[number];

export const hasEnded = (state: OperationState): boolean => ENDED_STATES.some((one) => one === state);
