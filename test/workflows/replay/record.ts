/** `node test/workflows/replay/record.ts [part…]` records the histories for the replay tests, under the version in `package.json`. */
import { withSharedSandbox } from '../../runner/shared-sandbox.ts';
import { root, USER_ENV } from '../../system/cli.ts';
import { recordAttached } from './attached-scenes.ts';
import { assertUnreleased } from './histories.ts';
import { recordKeepers } from './keeper-scenes.ts';
import { recordNodeRoll } from './node-roll-scenes.ts';
import { recordNodes } from './node-scenes.ts';
import { recordProduct } from './product-scenes.ts';
import { recordServices } from './service-scenes.ts';
import { recordTables } from './table-scenes.ts';
import { recordToys } from './toy-scenes.ts';

const PARTS = {
  toys: () => recordToys().then(recordKeepers),
  tables: recordTables,
  services: recordServices,
  attached: recordAttached,
  operations: recordProduct,
  nodes: recordNodes,
  roll: recordNodeRoll,
};

const wanted = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(PARTS);
const unknown = wanted.find((name) => !(name in PARTS));
if (unknown) throw new Error(`Cannot record "${unknown}": expected one of ${Object.keys(PARTS).join(', ')}`);
assertUnreleased();
Object.assign(process.env, USER_ENV);
await withSharedSandbox(root, console.log, async () => {
  for (const name of wanted) await PARTS[name]();
});
