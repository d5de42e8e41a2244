/**
 * Records the histories for the replay tests, under the version in `package.json`.
 *
 *     node test/replay/record.ts            everything: toy operations, then those of the product in a sandbox; root, 20 minutes
 *     node test/replay/record.ts toys       toy operations and lock managers only
 *     node test/replay/record.ts services   operations on services only, without machines
 */
import { assertUnreleased } from './histories.ts';
import { recordKeepers } from './keeper-scenes.ts';
import { recordProduct } from './product-scenes.ts';
import { recordServices } from './service-scenes.ts';
import { recordToys } from './toy-scenes.ts';

const recordRuntime = async () => {
  await recordToys();
  await recordKeepers();
};
const recordAll = async () => {
  await recordRuntime();
  await recordProduct();
};

const parts: Readonly<Record<string, () => Promise<void>>> = {
  toys: recordRuntime,
  services: recordServices,
};
assertUnreleased();
await (parts[process.argv[2] ?? ''] ?? recordAll)();
