import { InvalidInput } from './errors.ts';

type Checks<T extends readonly unknown[]> = { readonly [K in keyof T]: () => T[K] | Promise<T[K]> };

/**
 * Runs all checks in order, so that the user sees every problem at once.
 *
 * @throws {InvalidInput} with the issues of all checks. Any other error is rethrown immediately.
 */
export async function validateAll<T extends readonly unknown[]>(
  where: string,
  checks: Checks<T>,
): Promise<T> {
  const refused: InvalidInput[] = [];
  const passed: unknown[] = [];
  for (const check of checks) {
    try {
      passed.push(await check());
    } catch (error) {
      if (!(error instanceof InvalidInput)) throw error;
      refused.push(error);
    }
  }
  const [cause] = refused;
  if (cause === undefined) return passed as unknown as T;
  throw new InvalidInput(
    where,
    refused.flatMap(({ issues }) => issues),
    { cause },
  );
}
