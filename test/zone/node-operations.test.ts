/** Drains, waves, maintenance windows, pools and spot interruptions on one zone that serves requests. */
import { after, before, suite } from 'node:test';
import { testDrain } from './node-operations/drain.ts';
import { testPools } from './node-operations/pools.ts';
import { testSpotInterruptions } from './node-operations/spot.ts';
import { testWaves, testWindows } from './node-operations/waves.ts';
import { OwnZone } from './own-zone.ts';

suite('node operations', () => {
  const zone = new OwnZone(9);
  before(async () => {
    await zone.create({ 'workers.0.count': 2 });
    await zone.serve(3);
  });
  after(() => zone.destroy());

  testDrain(zone);
  testPools(zone);
  testSpotInterruptions(zone);
  testWaves(zone);
  testWindows(zone);
});
