/** Lets a listing continue past a stored document that cannot be parsed. */
import { InvalidInput } from '../../domain/errors.ts';
import type { OnUnreadable } from '../../domain/store/formats.ts';

/**
 * For listings: reports an unreadable document and returns `undefined`. Other failures, such as those of S3, still
 * throw. Without `report` every failure throws: code that decides what to delete must not mistake unreadable for
 * absent.
 */
export async function skipUnreadable<T>(
  reading: Promise<T>,
  report: OnUnreadable | undefined,
): Promise<T | undefined> {
  try {
    return await reading;
  } catch (error) {
    if (report === undefined || !(error instanceof InvalidInput)) throw error;
    report(error);
    return undefined;
  }
}
