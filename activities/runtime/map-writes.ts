import pMap from 'p-map';

/**
 * Like `pMap`, but after a failure it waits for the calls that have begun. They would otherwise go on after their activity
 * has ended, and write beside its next attempt or its undo.
 */
export async function mapWrites<Item, Result>(
  items: Iterable<Item>,
  write: (item: Item) => Promise<Result> | Result,
  options: { readonly concurrency: number },
): Promise<Result[]> {
  const begun: (Promise<Result> | Result)[] = [];
  const begin = (item: Item): Promise<Result> | Result => {
    const result = write(item);
    begun.push(result);
    return result;
  };
  try {
    return await pMap(items, begin, options);
  } finally {
    await Promise.allSettled(begun);
  }
}
