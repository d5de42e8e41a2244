/**
 * Disturbs operations on an existing zone: activities run twice, AWS calls fail before or after they take effect, Temporal
 * workers are killed (including the border's), or the operation is aborted. Afterwards AWS and the zone must be in the
 * same state as after an undisturbed run or, after an abort, as before the operation.
 */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { differences } from '../faults/harness/end-state.ts';
import { onlyIfSampled, sample, seed } from '../sampling.ts';
import { applyService, SERVICE } from '../faults/harness/service-steps.ts';
import { DisturbedZone, modesOf } from '../faults/harness/zone-modes.ts';
import { DIRECTOR_ROWS, WORKER_ROWS, ZONE_ROWS } from '../faults/harness/zone-rows.ts';
import { zoneState } from '../faults/harness/zone-state.ts';
import { kubectl, machinesOf } from '../system/machines.ts';
import { ZONE } from './shared-zone.ts';

const ROWS = [...ZONE_ROWS, ...WORKER_ROWS, ...DIRECTOR_ROWS];
const casesOf = (rows: typeof ROWS): string[] =>
  rows.flatMap((row) => [...modesOf(row)].map(([mode]) => `${row.name}; ${mode}`));
/** Rows that add or replace machines take minutes each, so a sample has only one of them. */
const chosen = [
  ...sample('zone rows', casesOf([...ZONE_ROWS]), 2),
  ...sample('machine rows', casesOf([...WORKER_ROWS, ...DIRECTOR_ROWS]), 1),
];

suite('operations on a zone, disturbed', () => {
  let zone: DisturbedZone;
  before(async () => {
    zone = await DisturbedZone.open();
  });
  after(() => zone.close());

  for (const row of ROWS) {
    for (const [name, disturb] of modesOf(row)) {
      const isSampled = chosen.includes(`${row.name}; ${name}`);
      test(`${row.name}; ${name}`, onlyIfSampled(isSampled), async (t) => {
        t.diagnostic(`seed ${seed}`);
        await disturb(zone, row, (text) => t.diagnostic(text));
      });
    }
  }

  test('a foreign disruption budget is neither adopted nor deleted, and the operation is rolled back', async () => {
    const border = (await machinesOf(ZONE)).get('border-0');
    assert.ok(border);
    const budget = ['poddisruptionbudget', SERVICE];
    await kubectl(border, 'create', ...budget, '--selector=app=foreign', '--min-available=1');
    try {
      const original = await zoneState(zone.lab, ZONE);
      const phases = await zone.run({ name: 'planted', steps: [applyService] }, { variant: 'twice' });
      const [ended] = phases[0]?.ended ?? [];
      assert.match(ended?.failure ?? 'it succeeded', /is not managed by zonewright[^]*everything was undone/);
      assert.equal(ended?.record?.outcome, 'rolled back');
      assert.deepEqual(differences(original, await zoneState(zone.lab, ZONE)), []);
    } finally {
      await kubectl(border, 'delete', ...budget);
    }
  });
});
