/**
 * A terminated operation runs no undo and writes no record. The resources that it started to create are still in the
 * manifest, so destroying the zone leaves nothing behind.
 */
import type { WorkflowHandle } from '@temporalio/client';
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { MAY_STAY } from './harness/end-state.ts';
import { drawPoints, seed } from '../sampling.ts';
import { closeLaboratory, openLaboratory, type Laboratory } from './harness/laboratory.ts';
import { zoneImage } from './harness/recipes.ts';
import { resetAccount } from './harness/reset-account.ts';
import { runPhase, type Phase } from './harness/run.ts';
import { nextRun, withWorker } from './harness/scenario.ts';
import { createOtherZone, createZone, prepareDestroy } from './harness/scenarios.ts';
import { untilValue } from '../waiting.ts';

/** Longer than it takes to terminate the operation, shorter than a request may take. */
const LATE_MS = 1_500;
const [terminationEvent = 0] = drawPoints('termination of a zone', 1, 40, 330);

suite('zones whose creation was terminated', () => {
  let lab: Laboratory;
  let created: Phase;
  let destroyed: Phase;

  before(async () => {
    lab = await openLaboratory();
    await withWorker('plain', async () => {
      await resetAccount(lab);
      await zoneImage(lab);
      const run = nextRun();
      const starts = [await createZone(lab, run), await createOtherZone(lab, `${run}-other`)];
      const baseline = await lab.front.inventory();
      const machine = String(starts[0]?.own[0]);
      await lab.front.fault([
        {
          match: {
            service: 'ec2',
            action: 'RunInstances',
            params: { 'TagSpecification.1.Tag.1.Value': `${machine}*` },
            times: 1,
          },
          effect: { kind: 'delay-effect', ms: LATE_MS },
        },
      ]);
      created = await runPhase(lab, starts, baseline, async ([first, second]) => {
        await Promise.all([terminateAtLaunch(first), terminateAfter(second, terminationEvent)]);
      });
      const zones = starts.map(({ input }) => String(input['zone']));
      const ends = await Promise.all(zones.map((zone, n) => prepareDestroy(lab, zone, `${run}-${n}`)));
      destroyed = await runPhase(lab, ends, baseline);
    });
  });
  after(() => closeLaboratory(lab));

  /** Terminates the operation after RunInstances was sent and before it takes effect. */
  async function terminateAtLaunch(handle: WorkflowHandle | undefined): Promise<void> {
    await untilValue(() => lab.front.hasFaultFired('RunInstances'), Boolean, 120, 50);
    await handle?.terminate('by the harness, as its machines are launched');
  }

  async function terminateAfter(handle: WorkflowHandle | undefined, events: number): Promise<void> {
    await untilValue(
      async () => ((await handle?.describe())?.historyLength ?? 0) >= events,
      Boolean,
      120,
      50,
    );
    await handle?.terminate(`by the harness, after event ${events}`);
  }

  test('the operations end without a record', (t) => {
    t.diagnostic(`seed ${seed}`);
    for (const { failure, record } of created.ended) {
      assert.match(failure ?? 'it succeeded', /by the harness/);
      assert.equal(record, undefined);
    }
  });

  test('an instance is launched after the termination', () => {
    const late = created.calls.concat(destroyed.calls).filter(({ fault }) => fault === 'delay-effect');
    assert.deepEqual(
      late.map(({ action }) => action),
      ['RunInstances'],
    );
  });

  test('their zones are destroyed from their manifests, and nothing is left', () => {
    assert.deepEqual(
      destroyed.ended.map(({ failure }) => failure),
      [undefined, undefined],
    );
    assert.deepEqual(
      destroyed.endState.filter((line) => !MAY_STAY.test(line)),
      [],
    );
  });
});
