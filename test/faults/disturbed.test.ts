/**
 * CreateZone, BakeAmi and DestroyZone are run while activities run twice, calls fail before and after their effects,
 * and workers are killed, including the one on the zone's border. Each time they succeed and leave what an undisturbed
 * run leaves: no duplicate, no orphan. The gate runs all disturbances at once, with kill points drawn from the seed;
 * `--exhaustive` also runs each alone, and kills at every point. Other operations: `test/zone/disturbed.test.ts`.
 */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { KINDS_HANDLED_ON_BORDER, type Kind } from '../../domain/resources/index.ts';
import { isExhaustive, onlyIfSampled } from '../sampling.ts';
import { faultsOf, FAILURE_MODES, type FailureMode } from './harness/call-faults.ts';
import { ReferenceRun } from './harness/reference-run.ts';
import { drawnPoints } from './harness/killed-runs.ts';
import { KILL_ROUNDS, killPointsOfRound } from './harness/kill-points.ts';
import { resetAccount } from './harness/reset-account.ts';
import type { Phase } from './harness/run.ts';
import { problems, withWorker } from './harness/scenario.ts';
import { SCENARIO_TYPES } from './harness/scenarios.ts';
import { creationsOf, undo } from './harness/undo-on-nothing.ts';
import { zoneWorkerIdentities } from './harness/zone-hosts.ts';
import { zoneIdentity } from './harness/zone-identity.ts';

const EXHAUSTIVE = onlyIfSampled(isExhaustive);

suite('disturbed operations', () => {
  let chain: ReferenceRun;
  before(async () => {
    chain = await ReferenceRun.open();
  });
  after(() => chain.close());

  test('succeed when nothing disturbs them', () => {
    const { reference } = chain;
    assert.deepEqual(problems(reference, reference), []);
    const types = reference.flatMap(({ ended }) => ended.map(({ type }) => type));
    assert.deepEqual(types, SCENARIO_TYPES);
    assert.ok(
      reference[0]?.endState.some((line) => line.includes('"kind":"vpc"')),
      'a zone was created',
    );
    assert.ok(
      !reference.at(-1)?.endState.some((line) => line.includes('"kind":"vpc"')),
      'the zone was destroyed',
    );
  });

  test('all at once: activities run twice, calls fail before and after their effect, workers are killed', async (t) => {
    const phases = await chain.killed((text) => t.diagnostic(text), drawnPoints, {
      variant: 'twice',
      faults: (n) => faultsOf(chain.callsOf(n), 'dropped'),
    });
    const struck = countFaults(phases);
    assert.ok(
      struck.every((count) => count > 30),
      `${struck.join(' and ')} calls failed`,
    );
    assert.deepEqual(await zoneWorkerIdentities(chain.lab.temporal, workflowsOf(phases)), [
      zoneIdentity('twice'),
    ]);
  });

  test('each activity runs twice', EXHAUSTIVE, async () => {
    await chain.assertSameEndState({ variant: 'twice' });
  });

  for (const lost of Object.keys(FAILURE_MODES) as FailureMode[]) {
    for (const shift of [0, 1, 2]) {
      test(`calls fail (${lost}), starting after ${shift} successful ones`, EXHAUSTIVE, async () => {
        await chain.assertSameEndState({ faults: (n) => faultsOf(chain.callsOf(n), lost, shift) });
      });
    }
  }

  for (let round = 0; round < KILL_ROUNDS; round++) {
    test(`workers are killed at every ${KILL_ROUNDS}th point from ${round + 1} on`, EXHAUSTIVE, async (t) => {
      const pointsOf = await killPointsOfRound(chain.lab.temporal, chain.reference, round);
      assert.ok(SCENARIO_TYPES.every((type) => pointsOf({ type }).length > (round === 0 ? 1 : 0)));
      await chain.killed((text) => t.diagnostic(text), pointsOf);
    });
  }

  test('each undo succeeds and changes nothing if its resource does not exist', async () => {
    const { lab, reference } = chain;
    await withWorker('plain', () => resetAccount(lab));
    const creations = await Promise.all(workflowsOf(reference).map((id) => creationsOf(lab.temporal, id)));
    const undone = creations
      .flat()
      .filter(({ kind }) => !(KINDS_HANDLED_ON_BORDER as readonly Kind[]).includes(kind));
    const before_ = await lab.front.inventory();
    await undo(lab, undone);
    assert.deepEqual(await lab.front.inventory(), before_);
    const tried = new Set(creations.flat().map(({ kind }) => kind));
    // Other kinds are covered by the tests on an existing zone, where each undo runs twice.
    assert.ok(tried.size > 20, `only these kinds were tried: ${[...tried].join(', ')}`);
  });
});

const workflowsOf = (phases: readonly Phase[]): string[] =>
  phases.flatMap(({ ended }) => ended.map(({ workflowId }) => workflowId));

/** Counts the calls that failed before they took effect, and those that failed after. */
function countFaults(phases: readonly Phase[]): number[] {
  const struck = phases.flatMap(({ calls }) => calls.flatMap(({ fault }) => fault ?? []));
  const before_ = struck.filter((fault) => fault === 'timeout-before').length;
  return [before_, struck.length - before_];
}
