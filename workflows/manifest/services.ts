import { batchesOf } from '../../domain/batches.ts';
import type { RecordedService } from '../../domain/services/state/record.ts';
import type { Operation } from '../runtime/operation.ts';

interface Place {
  readonly bucket: string;
  readonly zone: string;
}

/** Services that one activity is about: what is known of one may take two kilobytes. */
const BATCH = 10;

/** Calls `read` with so many names that no answer grows with the zone, and puts the answers together. */
export async function inBatches<T>(
  names: readonly string[],
  read: (services: readonly string[]) => Promise<Readonly<Record<string, T>>>,
): Promise<Readonly<Record<string, T>>> {
  const answers = await Promise.all(batchesOf(names, BATCH).map(read));
  return Object.assign({}, ...answers) as Readonly<Record<string, T>>;
}

/** What is recorded of services. */
export const recordedOf = (
  operation: Operation,
  { bucket, zone }: Place,
  names: readonly string[],
): Promise<Readonly<Record<string, RecordedService>>> =>
  inBatches(names, async (services) => {
    const summary = `reading what ${zone} has of ${services.join(', ')}`.slice(0, 200);
    return (await operation.look('services.ground', { bucket, zone, services }, summary)).recorded;
  });
