import { startCloud, type Cloud } from '../activities/emulator.ts';
import { ToyOperations } from '../clients/cli/toy-operations.ts';

/** A Temporal server and emulated AWS without workers. Tests start their own with `startWorker`. */
export interface Environment {
  readonly toys: ToyOperations;
  readonly cloud: Cloud;
  readonly close: () => Promise<unknown>;
}

/** @param bucket the name of the zone store */
export async function openEnvironment(bucket: string): Promise<Environment> {
  const [toys, cloud] = await Promise.all([ToyOperations.open(), startCloud()]);
  await cloud.bucket(bucket);
  await toys.stopWorker();
  toys.writeContext(toys.address, 'toy', { aws: cloud.aws, store: { bucket } });
  return { toys, cloud, close: () => Promise.all([toys.close(), cloud.stop()]) };
}
