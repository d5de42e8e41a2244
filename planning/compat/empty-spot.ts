import { printDeprecationWarning } from '../../connections/deprecation.ts';
import { isRecord, valueAt } from '../../domain/applications/references.ts';

/** Removes each pool's `spot:` without a value from an unvalidated zone file. 0.4.0 read it as on demand. */
export function dropEmptySpot(document: unknown, file: string): void {
  const pools = valueAt(document, 'workers');
  if (!Array.isArray(pools)) return;
  for (const [at, pool] of pools.entries()) {
    if (!isRecord(pool) || pool['spot'] !== null) continue;
    delete pool['spot'];
    printDeprecationWarning(
      `${file}: workers[${at}].spot has no value, so the pool runs on demand: write true or false`,
    );
  }
}
