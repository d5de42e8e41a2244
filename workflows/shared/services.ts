import { chunksOf } from '../../domain/pagination.ts';
import type { RecordedService } from '../../domain/services/state/record.ts';
import type { Operation } from '../runtime/operation.ts';

interface Place {
  readonly bucket: string;
  readonly zone: string;
}

/** Services per activity. The result for one service can take two kilobytes. */
const BATCH = 10;

/** Calls `read` on batches of service names and merges the results, so that no Temporal payload grows with the zone. */
export async function readServicesInBatches<T>(
  names: readonly string[],
  read: (services: readonly string[]) => Promise<Readonly<Record<string, T>>>,
): Promise<Readonly<Record<string, T>>> {
  const results = await Promise.all(chunksOf(names, BATCH).map(read));
  return Object.assign({}, ...results) as Readonly<Record<string, T>>;
}

/** Reads the named services from the zone store's record of deployed services. */
export const readRecordedServices = (
  operation: Operation,
  { bucket, zone }: Place,
  names: readonly string[],
): Promise<Readonly<Record<string, RecordedService>>> =>
  readServicesInBatches(names, async (services) => {
    const summary = `reading the stored service state of ${services.join(', ')} in ${zone}`.slice(0, 200);
    return (await operation.read['services.ground']({ bucket, zone, services }, summary)).recorded;
  });
