/** Collects the issues of several checks, which may read files or call AWS. */
import { InvalidInput } from '../../domain/errors.ts';
import { withLineNumbers } from '../../domain/input/line-numbers.ts';

export type Checks<T extends readonly unknown[]> = { readonly [K in keyof T]: () => T[K] | Promise<T[K]> };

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

/** `validateAll` for the checks of one document. */
export const validateDocument = <T extends readonly unknown[]>(
  where: string,
  document: unknown,
  checks: Checks<T>,
): Promise<T> =>
  validateAll<T>(where, checks).catch((error: unknown) => {
    throw withLineNumbers(error, document);
  });
