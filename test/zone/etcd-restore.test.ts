/** Restores the shared zone from backups. Each test leaves the director in its original slot. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, suite, test } from 'node:test';
import { startHttpLoadGenerator } from '../../sandbox/load/load.ts';
import { good, json, root, until, run } from '../system/cli.ts';
import { isReady, kubectl, machinesOf, nodes, emptyEtcd } from '../system/machines.ts';
import { sampleCases } from '../sampling.ts';
import { DOMAIN, sharedZone, ZONE } from './shared-zone.ts';

interface Restored {
  readonly result: {
    readonly director: { readonly machine: string; readonly instanceId: string };
    readonly replaced: string;
    readonly safety?: string;
    readonly revision: string;
  };
}

const SERVICES = join(root, 'examples/services.yml');
const folder = mkdtempSync(join(tmpdir(), 'zonewright-restore-'));
const nothing = join(folder, 'nothing.yml');
writeFileSync(nothing, '{}\n');
after(() => rmSync(folder, { recursive: true, force: true }));

/** These tests do not depend on each other, and no other test depends on them. */
const ifSampled = sampleCases('etcd restore', ['data', 'workers', 'emptied'], 1);

suite('an etcd restore', () => {
  test(
    'returns to the state of the backup without a failed request, and restoring the safety backup undoes it',
    ifSampled('data'),
    async (t) => {
      const zone = await sharedZone();
      const border = zone.get('border-0');
      const director = zone.get('director-0');
      assert.ok(border && director);
      await good('service', 'apply', SERVICES, '--zone', ZONE, '--yes', '--soak', '2s');
      const load = startHttpLoadGenerator({
        url: `http://${border.publicIp}/`,
        host: `web.${DOMAIN}`,
        rate: 50,
        keepAlive: true,
      });
      after(() => load.stop());
      const names = async () => (await kubectl(border, 'get', 'configmap', '-o', 'name')).split('\n');
      await kubectl(border, 'create', 'configmap', 'canary-before');
      await good('etcd', 'backup', ZONE);
      await kubectl(border, 'create', 'configmap', 'canary-after');
      const { result } = await json<Restored>('etcd', 'restore', ZONE, 'latest', '--yes');
      assert.equal(result.replaced, director.id);
      assert.equal(result.director.machine, 'director-1');
      assert.ok(Number(result.revision) > 1_000_000_000);
      assert.ok((await names()).includes('configmap/canary-before'));
      assert.ok(!(await names()).includes('configmap/canary-after'));
      assert.ok((await nodes(border)).every(isReady));
      const slice = ['get', 'endpointslice', 'kubernetes', '-o', 'jsonpath={.endpoints[*].addresses[*]}'];
      const now = (await machinesOf(ZONE)).get('director-1');
      assert.equal((await kubectl(border, ...slice)).trim(), now?.privateIp);
      assert.ok(result.safety);
      const seen = JSON.parse(await kubectl(border, 'get', '--raw=/api/v1/namespaces')).metadata
        .resourceVersion;
      const back = await json<Restored>('etcd', 'restore', ZONE, result.safety, '--yes');
      assert.equal(back.result.director.machine, 'director-0');
      // The revision follows the clock in microseconds, so it is ahead of anything that a client has seen.
      assert.ok(
        Number(back.result.revision) > Number(seen) + 1_000_000,
        `${back.result.revision} after ${seen}`,
      );
      assert.ok((await names()).includes('configmap/canary-after'));
      const report = await load.stop();
      t.diagnostic(JSON.stringify(report));
      assert.deepEqual([report.failed, report.errors], [0, {}]);
      assert.ok(report.sent / report.seconds > 45, `${report.sent} requests in ${report.seconds} s`);
      assert.equal(Object.keys(report.answers).length, 5);
      // The new discovery etcd still follows changes: a removed service is no longer routed.
      await good('service', 'apply', nothing, '--zone', ZONE, '--prune', '--yes');
      const answer = await fetch(`http://${border.publicIp}/web`);
      assert.equal(answer.status, 404);
      await kubectl(border, 'delete', 'configmap', 'canary-before', 'canary-after');
    },
  );

  test('repairs an emptied etcd, whose backups were refused meanwhile', ifSampled('emptied'), async () => {
    const zone = await sharedZone();
    const border = zone.get('border-0');
    const backups = async () => (await json('etcd', 'backups', ZONE)).backups.map(({ backup }) => backup);
    await kubectl(border, 'create', 'configmap', 'before-the-loss');
    await good('etcd', 'backup', ZONE);
    const before = await backups();
    await emptyEtcd(zone.get('director-0'));
    const refused = await run('etcd', 'backup', ZONE);
    assert.match(refused.stderr, /etcd (has been emptied|holds another cluster)/);
    assert.deepEqual([refused.code, await backups()], [3, before]);
    // The second restore returns the director to its slot. It must not choose the safety backup of the first.
    for (const _ of [1, 2]) await good('etcd', 'restore', ZONE, 'latest', '--yes', '--on-failure', 'keep');
    await kubectl(border, 'delete', 'configmap', 'before-the-loss');
    assert.match((await good('etcd', 'backup', ZONE, '--strict')).stdout, /: proven/);
  });

  test(
    'drops worker nodes that left after the backup, and rejoins those that joined after it',
    ifSampled('workers'),
    async () => {
      const border = (await sharedZone()).get('border-0');
      assert.ok(border);
      const restore = (backup: string) => json<Restored>('etcd', 'restore', ZONE, backup, '--yes');
      const running = async () =>
        (
          await kubectl(
            border,
            'get',
            'pods',
            '-l',
            'zonewright.dev/service=web',
            '-o',
            'wide',
            '--no-headers',
          )
        )
          .split('\n')
          .filter((line) => /\bRunning\b/.test(line));
      await good('service', 'apply', SERVICES, '--zone', ZONE, '--yes', '--soak', '1s');
      const { result: taken } = await json<{ result: { backup: string } }>('etcd', 'backup', ZONE);
      await good('node', 'join', ZONE, '--yes');
      await good('node', 'remove', ZONE, 'worker-0', '--yes');
      const machines = await machinesOf(ZONE);
      const workers = ['worker-1', 'worker-2'].map((name) => `${machines.get(name)?.id}.worker.zone.local`);
      const { result } = await restore(taken.backup);
      const restoredNodes = await nodes(border);
      assert.deepEqual(restoredNodes.map(({ metadata }) => metadata.name).toSorted(), workers.toSorted());
      assert.ok(restoredNodes.every(isReady));
      await until(
        'five instances to run, none of them on a machine that is gone',
        120,
        async () => (await running()).length === 5,
      );
      assert.ok((await running()).every((line) => workers.some((worker) => line.includes(worker))));
      // The worker that joined after the backup was readmitted, so it can take over the pods.
      await good('node', 'remove', ZONE, 'worker-1', '--yes');
      assert.ok((await running()).every((line) => line.includes(workers[1] ?? '')));
      // Return the zone to the state that other tests expect.
      assert.ok(result.safety);
      await good('service', 'apply', nothing, '--zone', ZONE, '--prune', '--yes');
      await good('node', 'join', ZONE, '--yes');
      await good('node', 'join', ZONE, '--yes');
      await good('node', 'remove', ZONE, 'worker-2', '--yes');
      await good('etcd', 'backup', ZONE);
      await restore('latest');
      assert.ok((await machinesOf(ZONE)).has('director-0'));
    },
  );
});
