/** Reads paginated APIs. */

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
