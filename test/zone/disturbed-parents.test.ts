/**
 * Runs the operations that consist of child operations while every activity runs twice and all Temporal workers are killed
 * again and again. Each must run every child once, and leave only the zone that it was asked for. The other files named
 * `disturbed` cover the children themselves.
 */
import assert from 'node:assert/strict';
import { after, before, suite, test, type TestContext } from 'node:test';
import type { Documents } from '../../clients/terminal/documents.ts';
import type { Explanation } from '../../domain/explain.ts';
import { bringSandboxUp } from '../../sandbox/up.ts';
import { MAY_STAY } from '../faults/harness/end-state.ts';
import { closeLaboratory, openLaboratory, type Laboratory } from '../faults/harness/laboratory.ts';
import { childOperationsOf, killUntilEnd, PARENT_OPERATIONS } from '../faults/harness/parent-operations.ts';
import { Workers } from '../faults/harness/workers.ts';
import { sampleCases, seed } from '../sampling.ts';
import { awsProxy, good, json, until } from '../system/cli.ts';
import { machinesOf } from '../system/machines.ts';
import { OwnZone } from './own-zone.ts';
import { assertCanaries, assertServiceAnswers, createCanaries, type Canaries } from './recovery-checks.ts';

const MIN_KILLS = 4;
const ifSampled = sampleCases('parents', ['drill', 'recovery', 'upgrade'], 1);

suite('operations with child operations, disturbed', { timeout: 3_600_000 }, () => {
  const original = new OwnZone(2);
  const recovered = new OwnZone(3);
  const upgraded = new OwnZone(4);
  const workers = new Workers('twice');
  /** A recovery and an upgrade each replace this zone. */
  let current = original;
  let lab: Laboratory;
  let canaries: Canaries;

  before(async () => {
    await original.create({});
    await original.serve(2);
    canaries = await createCanaries(original);
    await good('etcd', 'backup', original.name);
    lab = await openLaboratory();
    await workers.start();
  });
  after(async () => {
    await workers.stop();
    await closeLaboratory(lab);
    await bringSandboxUp();
  });

  /** Starts an operation with a CLI command, and kills the workers until it ends. */
  async function runKilled(
    t: TestContext,
    type: keyof typeof PARENT_OPERATIONS,
    id: string,
    ...command: string[]
  ) {
    await good(...command, '--yes', '--detach');
    const events = await killUntilEnd(lab.temporal, workers, id);
    t.diagnostic(`seed ${seed}: ${type} was killed after events ${events.join(', ')}`);
    await lab.temporal.workflow.getHandle(id).result();
    const children = PARENT_OPERATIONS[type];
    assert.deepEqual(await childOperationsOf(lab.temporal, id), { started: children, completed: children });
    assert.ok(events.length >= MIN_KILLS, `only ${events.length} kills`);
  }

  /** Lists the AWS resources that must not outlive their zone, each with that zone. */
  const resources = async () =>
    (await awsProxy().inventory())
      .filter((item) => !MAY_STAY.test(JSON.stringify(item)))
      .map(({ kind, id, tags }) => `${tags['zonewright:zone']} ${kind} ${id}`)
      .toSorted();

  async function assertIsCopyOfOriginal(zone: OwnZone): Promise<void> {
    assert.deepEqual([...(await machinesOf(zone.name)).keys()].toSorted(), [
      'border-0',
      'director-0',
      'worker-0',
    ]);
    assert.match((await good('zone', 'drift', zone.name)).stdout, /matches its zone manifest/);
    await assertCanaries(zone, canaries);
    await assertServiceAnswers(zone);
  }

  async function assertNoBackupIsPinned(): Promise<void> {
    const { retention } = await json<Documents['backups/1']>('etcd', 'backups', original.name);
    assert.deepEqual(retention.pins, {});
  }

  test('a drill leaves nothing', ifSampled('drill'), async (t) => {
    const earlier = await resources();
    await runKilled(t, 'RecoveryDrill', `drill-${original.name}`, 'etcd', 'drill', original.name);
    assert.deepEqual(await resources(), earlier);
    await assertNoBackupIsPinned();
  });

  test('a recovery leaves one copy of the zone', ifSampled('recovery'), async (t) => {
    await original.destroy();
    const command = ['zone', 'create', recovered.file({}), '--from-backup', original.name];
    await runKilled(t, 'RecoverZone', `recover-${recovered.name}`, ...command, '--on-failure', 'keep');
    current = recovered;
    await assertIsCopyOfOriginal(recovered);
    await assertNoBackupIsPinned();
  });

  test('an upgrade leaves only the new zone, with the traffic', ifSampled('upgrade'), async (t) => {
    await good('zone', 'promote', current.name, '--yes');
    const id = `upgrade-${current.name}`;
    const command = ['zone', 'upgrade', current.name, '--file', upgraded.file({}), '--carry-objects'];
    const asksToDestroy = async () =>
      (await json<{ explanation: Explanation }>('op', 'explain', id)).explanation.question !== undefined;
    await Promise.all([
      runKilled(t, 'UpgradeZone', id, ...command, '--soak', '5s', '--on-failure', 'keep'),
      until('the question about the old zone', 1_500, asksToDestroy, 10_000).then(() =>
        until('the approval to be accepted', 120, () => good('op', 'approve', id)),
      ),
    ]);
    current = upgraded;
    await assertIsCopyOfOriginal(upgraded);
    const { zones } = await json<{ zones: { zone: string; promoted: boolean }[] }>('zone', 'list');
    assert.deepEqual(
      zones.map(({ zone, promoted }) => [zone, promoted]),
      [[upgraded.name, true]],
    );
    await good('zone', 'promote', upgraded.name, '--withdraw', '--yes');
  });

  test('destroying the last zone leaves nothing', async () => {
    await current.destroy();
    assert.deepEqual(
      (await resources()).filter((line) => line.startsWith('zone')),
      [],
    );
  });
});
