/** The Temporal identity of a zone's worker that a test has taken over. */
export const zoneIdentity = (variant: string): string => `harness, zone worker, ${variant}`;
