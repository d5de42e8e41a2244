/** A zone of three directors moves from Kubernetes 1.33 to 1.34 while it serves. The tests build on each other. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { findActiveZone } from '../../planning/zones/find-zone.ts';
import { loadContext } from '../../connections/contexts.ts';
import type { LoadGenerator } from '../../sandbox/load/load.ts';
import { assertRequests } from '../request-loss.ts';
import { good, run, until } from '../system/cli.ts';
import { kubectl, machinesOf, nodes } from '../system/machines.ts';
import { OwnZone } from './own-zone.ts';
import {
  assertCanaries,
  assertServiceAnswers,
  createCanaries,
  runWithKilledWorkers,
  waitForOperationStep,
  type Canaries,
} from './recovery-checks.ts';

const OLD = '1.33.4';
const NEW = '1.34.3';
const NO_QUESTIONS = ['--yes', '--on-failure', 'roll-back'];

suite('a Kubernetes upgrade', { timeout: 2_400_000 }, () => {
  const zone = new OwnZone(10);
  const id = `update-${zone.name}`;
  let canaries: Canaries;
  let load: LoadGenerator;
  let keptAlive: LoadGenerator;
  before(async () => {
    await zone.create({ 'kubernetes.version': OLD, 'director.count': 3, 'border.count': 2 });
    await zone.serve(2);
    canaries = await createCanaries(zone);
    [load, keptAlive] = [zone.load([false]), zone.load([true])];
  });
  after(async () => {
    await Promise.all([load?.stop(), keptAlive?.stop()]);
    await zone.destroy();
  });

  const newFile = () => zone.file({ 'kubernetes.version': NEW });
  const readManifest = () => findActiveZone(zone.name, loadContext('sandbox'));
  const backupBeforeUpgrade = async () =>
    (await readManifest()).kubernetesUpgrade?.backup ?? assert.fail('no backup is recorded');

  /** Asks each API server and each kubelet for its version. */
  async function runningVersions() {
    const border = await zone.machine('border-0');
    const directors = await Promise.all(
      [...(await machinesOf(zone.name, 'director-*')).values()].map(async ({ privateIp }) => {
        const text = await kubectl(border, `--server=https://${privateIp}:6443`, 'get', '--raw=/version');
        return (JSON.parse(text) as { gitVersion: string }).gitVersion.slice(1);
      }),
    );
    const kubelets = (await nodes(border)).map(({ status }) => status.nodeInfo.kubeletVersion.slice(1));
    return { directors: directors.toSorted(), kubelets };
  }

  /** Starts the upgrade, aborts it once a step has started, and returns what the operation says. */
  async function abortUpgradeAt(step: RegExp): Promise<string> {
    await good('zone', 'update', newFile(), ...NO_QUESTIONS, '--detach');
    await waitForOperationStep({ id, step });
    await good('op', 'abort', id, '--yes');
    const { stdout, stderr } = await run('op', 'show', id, '--follow');
    return stdout + stderr;
  }

  test('has a plan that bakes the image, takes a backup, and checks the zone for removed APIs', async (t) => {
    const { stdout } = await good('zone', 'update', newFile(), '--plan');
    t.diagnostic(stdout);
    assert.match(stdout, /^Kubernetes 1\.33\.4 → 1\.34\.3: directors one at a time/m);
    assert.match(stdout, /^etcd is backed up first/m);
    assert.match(stdout, /^no use was found of APIs that Kubernetes 1\.34 removes$/m);
  });

  test('is undone completely by an abort before the first director has changed', async () => {
    const was = await readManifest();
    const machines = await machinesOf(zone.name);
    assert.match(await abortUpgradeAt(/^back up etcd$/), /Aborted; everything was undone/);
    const is = await readManifest();
    assert.deepEqual([is.spec, is.imageId, is.made], [was.spec, was.imageId, was.made]);
    assert.deepEqual(await machinesOf(zone.name), machines);
  });

  test('names the way back if it is aborted after the first director', async (t) => {
    const said = await abortUpgradeAt(/^machines\/director-1\/instance$/);
    t.diagnostic(said);
    assert.ok(
      said.includes(`zone create FILE --from-backup ${zone.name}/${await backupBeforeUpgrade()}`),
      said,
    );
    assert.deepEqual(await runningVersions(), { directors: [OLD, NEW], kubelets: [OLD] });
    const { code, stderr } = await run('zone', 'update', zone.file({ 'kubernetes.version': OLD }), '--plan');
    assert.equal(code, 2);
    assert.match(stderr, /cannot be downgraded/);
  });

  test('gives a worker node that is replaced half way the old kubelet', async () => {
    await good('node', 'replace', zone.name, 'worker-0', ...NO_QUESTIONS);
    assert.deepEqual((await runningVersions()).kubelets, [OLD]);
    assertRequests(keptAlive.report(), { minSent: 200 });
  });

  test('is finished by the next update, although the Temporal workers are killed', async (t) => {
    const point = { id, step: /^machines\/director-2\/instance$/ };
    const { seconds } = await runWithKilledWorkers(point, 'zone', 'update', newFile(), ...NO_QUESTIONS);
    t.diagnostic(`the rest of the upgrade took ${seconds} s`);
    assert.deepEqual(await runningVersions(), { directors: [NEW, NEW, NEW], kubelets: [NEW] });
    await assertCanaries(zone, canaries);
    assert.match((await good('zone', 'update', newFile(), '--plan')).stdout, /needs no changes/);
    await zone.waitUntilHealthy();
  });

  test('has failed no request', async (t) => {
    const [report, kept] = await Promise.all([load.stop(), keptAlive.stop()]);
    t.diagnostic(`${report.sent} requests on new connections, ${kept.sent} on keep-alive connections`);
    assertRequests(report, { minSent: 1_000 });
    assertRequests(kept, { minSent: 1_000 });
  });

  test('leaves the backup from before it restorable, on the new version', async () => {
    await kubectl(await zone.machine('border-0'), '-n', canaries.namespace, 'delete', 'secret', 'canary');
    await good('etcd', 'restore', zone.name, await backupBeforeUpgrade(), ...NO_QUESTIONS);
    await assertCanaries(zone, canaries);
    assert.deepEqual(await runningVersions(), { directors: [NEW, NEW, NEW], kubelets: [NEW] });
    await until('the service to answer', 120, () => assertServiceAnswers(zone).then(() => true));
  });
});
