/**
 * Does several things at the same time. When one fails, the others come to their end before that is thrown: nothing is
 * under way any more when it is undone.
 */
export async function inParallel<T extends readonly unknown[]>(
  ...tasks: { readonly [N in keyof T]: Promise<T[N]> }
): Promise<T> {
  await Promise.allSettled(tasks);
  return (await Promise.all(tasks)) as unknown as T;
}
