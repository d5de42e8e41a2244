/** Splits long lists into pages that fit the limits of requests. */

/** Splits a list into chunks of at most `maxSize` items, so that payloads do not grow with the zone. */
export const chunksOf = <T>(all: readonly T[], maxSize: number): T[][] =>
  Array.from({ length: Math.ceil(all.length / maxSize) }, (_, at) =>
    all.slice(at * maxSize, (at + 1) * maxSize),
  );

/**
 * `pMap` options for a list that grows with a zone or an account. An AWS client has 50 connections, and waiting for one
 * counts against the connection timeout, so the last of hundreds of concurrent requests would fail in every attempt.
 */
export const BOUNDED_CONCURRENCY = { concurrency: 16 } as const;

/**
 * Maximum number of filter values per request: https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_Filter.html
 */
export const MAX_FILTER_VALUES = 200;
