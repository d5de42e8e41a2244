/** One command restores a zone of three directors, whatever is left of it. */
import assert from 'node:assert/strict';
import { after, before, suite, test, type TestContext } from 'node:test';
import type { EtcdRestoreResult } from '../../domain/operations/etcd.ts';
import { sample } from '../sampling.ts';
import { good, run } from '../system/cli.ts';
import { kubectl, machinesOf } from '../system/machines.ts';
import { StoryZone } from './stories.ts';
import {
  assertCanaries,
  assertServiceAnswers,
  createCanaries,
  runWithKilledWorkers,
  terminate,
  waitForOperationStep,
  type Canaries,
} from './recovery-checks.ts';

const DIRECTORS = ['director-0', 'director-1', 'director-2'];

const DISKS = { 'root volumes': {}, 'etcd volumes': { 'director.etcdVolume': {} } };

for (const [disks, settings] of sample('lost directors', Object.entries(DISKS), 1))
  suite(`a zone of three directors with ${disks}`, { timeout: 1_800_000 }, () => declareTests(settings));

function declareTests(settings: object): void {
  const zone = new StoryZone('three directors');
  const id = `restore-${zone.name}`;
  const restore = ['etcd', 'restore', zone.name, 'latest', '--yes', '--on-failure', 'roll-back'];
  let canaries: Canaries;

  const ask = async (...args: string[]) => kubectl(await zone.machine('border-0'), ...args);
  const laterWrite = () => ask('get', 'configmap', 'after-backup', '--ignore-not-found', '-o', 'name');
  const machines = (names: readonly string[]) => Promise.all(names.map((name) => zone.machine(name)));

  before(async () => {
    // A new zone is quicker than replacing three directors.
    if ('director.etcdVolume' in settings) await zone.discard();
    await zone.open(settings);
    await zone.serve(2);
    canaries = await createCanaries(zone, 'lost-directors');
    await good('etcd', 'backup', zone.name);
    await ask('create', 'configmap', 'after-backup');
  });
  after(() => zone.destroy());

  async function assertInOrder(): Promise<void> {
    await zone.waitUntilHealthy();
    const running = [...(await machinesOf(zone.name)).keys()];
    assert.deepEqual(running.toSorted(), ['border-0', ...DIRECTORS, 'worker-0']);
    const { stdout } = await good('zone', 'update', zone.file({}), '--plan', '--json');
    assert.match(stdout, /"moves": \[\]/);
    await assertCanaries(zone, canaries);
    await assertServiceAnswers(zone);
  }

  /** Terminates the machines, and restores the zone while the Temporal workers are killed at `step`. */
  async function loseAndRestore(t: TestContext, lost: readonly string[], step: RegExp) {
    await terminate(await machines(lost));
    assert.match((await good(...restore.slice(0, 4), '--plan')).stdout, /there is no safety backup/);
    const { output, seconds } = await runWithKilledWorkers<{ result: EtcdRestoreResult }>(
      { id, step },
      ...restore,
    );
    t.diagnostic(`restored in ${seconds} s after losing ${lost.join(', ')}`);
    await assertInOrder();
    assert.equal(await laterWrite(), '');
    return output.result;
  }

  test('keeps its data when a restore is aborted after the old directors have stopped', async () => {
    const kept = await machines(DIRECTORS.slice(0, 2));
    await good(...restore, '--detach');
    await waitForOperationStep({ id, step: /director-2\/snapshot/ });
    await good('op', 'abort', id, '--yes');
    assert.match((await run('op', 'show', id, '--follow', '--json')).stdout, /later steps were undone/);
    assert.deepEqual(await machines(DIRECTORS.slice(0, 2)), kept);
    await good('op', 'show', `replace-${zone.name}-director-2`, '--follow', '--wait', '5m');
    await assertInOrder();
    assert.match(await laterWrite(), /after-backup/);
    // The later tests need a backup of the zone with its new director.
    await ask('delete', 'configmap', 'after-backup');
    await good('etcd', 'backup', zone.name);
    await ask('create', 'configmap', 'after-backup');
  });

  test('is restored after all directors are terminated', async (t) => {
    const { safety, joined } = await loseAndRestore(t, DIRECTORS, /director-2\/certificates/);
    assert.deepEqual([safety, joined], [undefined, ['director-0', 'director-1']]);
  });

  test('is restored after all directors and the border are terminated', async (t) => {
    await ask('create', 'configmap', 'after-backup');
    const { borders } = await loseAndRestore(t, [...DIRECTORS, 'border-0'], /border-0\/certificates/);
    assert.deepEqual(borders, ['border-0']);
    assert.match((await good('migrate', zone.name)).stdout, /needs no migration/);
  });
}
