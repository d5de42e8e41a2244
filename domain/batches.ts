/** A list in parts of at most so many: no payload grows with the zone. */
export const batchesOf = <T>(all: readonly T[], most: number): T[][] =>
  Array.from({ length: Math.ceil(all.length / most) }, (_, at) => all.slice(at * most, (at + 1) * most));

/**
 * For `pMap`, over a list that grows with a zone or an account. A client of AWS has fifty connections, and the wait for one counts as
 * the time-out of connecting: of hundreds of requests at once the last would fail, in every attempt.
 */
export const SOME_AT_ONCE = { concurrency: 16 } as const;

/** That one request to EC2 may have: https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_Filter.html */
export const FILTER_VALUES = 200;
