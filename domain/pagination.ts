/** Reads paginated APIs, and splits long lists to fit the limits of requests. */

/** Collects all items from an SDK paginator. An empty page need not be the last. */
export async function collectPages<Page, T>(
  pages: AsyncIterable<Page>,
  itemsOf: (page: Page) => readonly T[] | undefined,
): Promise<T[]> {
  const all: T[] = [];
  for await (const page of pages) all.push(...(itemsOf(page) ?? []));
  return all;
}

/** Collects all items from an API that has no SDK paginator. The last page's `next` is undefined. */
export async function allPages<T, Marker = string>(
  page: (marker: Marker | undefined) => Promise<{ items: readonly T[]; next: Marker | undefined }>,
): Promise<T[]> {
  const all: T[] = [];
  let marker: Marker | undefined;
  do {
    const { items, next } = await page(marker);
    all.push(...items);
    marker = next;
  } while (marker !== undefined);
  return all;
}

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
