/** Like `Promise.all`, but waits for all tasks before it throws, so that nothing is still running during a rollback. */
export async function inParallel<T extends readonly unknown[]>(
  ...tasks: { readonly [N in keyof T]: Promise<T[N]> }
): Promise<T> {
  await Promise.allSettled(tasks);
  return (await Promise.all(tasks)) as unknown as T;
}
