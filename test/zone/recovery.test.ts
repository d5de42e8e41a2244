/**
 * Recovers one zone in three ways, each with its Temporal workers killed in the middle: one namespace, a drill, and
 * the whole zone from the replica. The tests build on each other, and the third deletes the sandbox's zone store.
 */
import { GetObjectCommand } from '@aws-sdk/client-s3';
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { before, suite, test } from 'node:test';
import type { DrillSummary } from '../../clients/etcd/drills.ts';
import { withAws } from '../../connections/aws.ts';
import { loadContext } from '../../connections/contexts.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { SERVICE_LABEL } from '../../domain/discovery/values.ts';
import { recoveryTimeText, type RecoveryReport } from '../../domain/recovery/report.ts';
import type { EtcdBackupResult } from '../../domain/operations/etcd.ts';
import { awsProxy, good, json, keysBelow, run, until } from '../system/cli.ts';
import { inside, kubectl } from '../system/machines.ts';
import { textIn } from './history-text.ts';
import { OwnZone } from './own-zone.ts';
import {
  assertCanaries,
  assertServiceAnswers,
  createCanaries,
  runWithKilledWorkers,
  waitForOperationStep,
  type Canaries,
} from './recovery-checks.ts';
import { addReplica, loseBucketAndKey } from './replica.ts';
import { assertShopAnswers, keepBadShop, releaseShop } from './shop.ts';

/** Without it a failed step would wait for an answer, and the test would hang. */
const UNATTENDED = ['--yes', '--on-failure', 'keep'];

suite('disaster recovery', { timeout: 1_800_000 }, () => {
  const zone = new OwnZone(2);
  const temporary = new OwnZone(12);
  const password = randomUUID();
  let canaries: Canaries;

  before(async () => {
    await zone.create({});
    await addReplica();
    await good('secret', 'set', 'password', '--file', zone.write('password', password));
    await zone.serve(2, 'secrets: [password]');
    await releaseShop(zone, 'v1');
    canaries = await createCanaries(zone);
    const { snapshot } = (await json<{ result: EtcdBackupResult }>('etcd', 'backup', zone.name)).result;
    const context = loadContext('sandbox');
    const bytes = await withAws(context, async ({ s3 }) => {
      const { Body } = await s3.send(
        new GetObjectCommand({ Bucket: context.store.bucket, Key: snapshot.key }),
      );
      return Buffer.from((await Body?.transformToByteArray()) ?? []);
    });
    assert.ok(bytes.includes(canaries.configMap), 'the search finds the value of the ConfigMap');
    assertHasNoSecret(bytes.toString('latin1'), 'the snapshot');
  });

  function assertHasNoSecret(text: string, where: string): void {
    for (const value of [canaries.secret, password].flatMap((plain) => [plain, btoa(plain)]))
      assert.ok(!text.includes(value), `${where} contains a secret`);
  }

  /** Searches the history of every workflow so far, which must include those of the given types. */
  async function assertHistoriesHaveNoSecret(...expected: string[]): Promise<void> {
    const client = await connectTemporal(loadContext('sandbox'));
    const searched = new Set<string>();
    try {
      for await (const { workflowId, runId, type } of client.workflow.list()) {
        // The workflows of read-only commands delete themselves.
        const history = await client.workflow
          .getHandle(workflowId, runId)
          .fetchHistory()
          .catch(() => undefined);
        assertHasNoSecret(textIn(history), `the history of ${workflowId}`);
        if (history !== undefined) searched.add(type);
      }
    } finally {
      await client.connection.close();
    }
    assert.deepEqual(
      expected.filter((type) => !searched.has(type)),
      [],
    );
  }

  async function assertServiceHasItsSecret(where: OwnZone): Promise<void> {
    const border = await where.machine('border-0');
    const pods = await kubectl(border, 'get', 'pods', '-A', '-l', `${SERVICE_LABEL}=web`, '--no-headers');
    const [namespace = '', pod = ''] = pods.split(/\s+/);
    const print = `process.stdout.write(require('fs').readFileSync('/run/secrets/password'))`;
    assert.equal(
      await kubectl(border, '-n', namespace, 'exec', pod, '--', '/usr/local/bin/node', '-e', print),
      password,
    );
  }

  test('restores one namespace, and leaves the others alone', async (t) => {
    const border = await zone.machine('border-0');
    const later = await createCanaries(zone, 'later');
    const inNamespace = (...args: string[]) => kubectl(border, '-n', canaries.namespace, ...args);
    await inNamespace('delete', 'secret', 'canary');
    await inNamespace('patch', 'configmap', 'canary', '-p', '{"data":{"value":"damaged"}}');
    const restore = ['etcd', 'restore', zone.name, 'latest', '--namespace', canaries.namespace];
    assert.match((await good(...restore, '--plan')).stdout, /Secret.*canary/i);
    const { seconds } = await runWithKilledWorkers(
      { id: `restore-objects-${zone.name}`, step: /^snapshot$/ },
      ...restore,
      ...UNATTENDED,
    );
    t.diagnostic(`one namespace was restored in ${seconds} s`);
    await assertCanaries(zone, canaries);
    await assertCanaries(zone, later);
    await assertServiceAnswers(zone);
    await assertHistoriesHaveNoSecret('EtcdBackupRestore', 'RestoreObjects');
    // The safety backup, with the damaged namespace, is now the newest.
    await good('etcd', 'backup', zone.name);
  });

  /** Pauses the drill once its services run, and looks into the temporary zone. Returns the seconds that this took. */
  async function inspectTemporaryZone(id: string): Promise<number> {
    await waitForOperationStep({ id, step: /^start the services/ });
    await good('op', 'pause', id);
    try {
      await good('op', 'show', `services-${temporary.name}`, '--follow');
      const startedAt = Date.now();
      await assertCanaries(temporary, canaries);
      await assertServiceHasItsSecret(temporary);
      await assertShopAnswers(temporary, 'v1');
      const border = await temporary.machine('border-0');
      assert.match(await inside(border, 'curl', '-sS', 'http://127.0.0.1/web'), /^web v1 /);
      await assert.rejects(fetch(`http://${border.publicIp}/web`, { signal: AbortSignal.timeout(3_000) }));
      assert.match(
        (await run('zone', 'promote', temporary.name, '--yes')).stderr,
        /temporary zone of a recovery drill/,
      );
      assert.match((await good('zone', 'list')).stdout, /active, drill of zone02/);
      // This needs the lock of the original zone.
      await good('node', 'label', zone.name, 'worker-0', 'example.com/drilled=yes', '--yes');
      return Math.round((Date.now() - startedAt) / 1_000);
    } finally {
      await good('op', 'resume', id);
    }
  }

  test('rehearses the recovery in a temporary zone, and leaves nothing of it', async (t) => {
    const cloudResources = async () =>
      (await awsProxy().inventory())
        .filter(({ count }) => count === undefined)
        .map(({ kind, id }) => `${kind} ${id}`)
        .toSorted();
    assert.match((await good('etcd', 'drill', zone.name, '--plan')).stdout, /can reach the internet/);
    const earlier = await cloudResources();
    const { pins } = (await json('etcd', 'backups', zone.name)).retention;
    const id = `drill-${zone.name}`;
    const [{ output }, paused] = await Promise.all([
      runWithKilledWorkers<{ result: RecoveryReport }>(
        { id: `create-${temporary.name}`, step: /^machines\/.*\/instance$/ },
        'etcd',
        'drill',
        zone.name,
        '--yes',
      ),
      inspectTemporaryZone(id),
    ]);
    t.diagnostic(
      `the drill recovered in ${recoveryTimeText(output.result)}, of which it was paused for ${paused} s`,
    );
    assert.deepEqual(output.result.answered.toSorted(), ['shop', 'web']);
    assert.deepEqual(await cloudResources(), earlier);
    assert.deepEqual(await keysBelow(`zones/${temporary.name}/backups/`), []);
    const { drills, retention } = await json<{ drills: DrillSummary[]; retention: { pins: object } }>(
      'etcd',
      'backups',
      zone.name,
    );
    assert.deepEqual([drills.map(({ result }) => result), retention.pins], [[output.result], pins]);
    await assertCanaries(zone, canaries);
    await assertServiceAnswers(zone);
    await assertHistoriesHaveNoSecret('RecoveryDrill');
  });

  test('recovers the zone from the replica after losing it, its bucket and its key', async (t) => {
    await good('zone', 'destroy', zone.name, ...UNATTENDED);
    await loseBucketAndKey();
    const file = zone.file({ backups: { every: '1d', drill: { cron: '0 6 29 2 *' } } });
    const create = ['zone', 'create', file, '--from-backup', zone.name, ...UNATTENDED];
    assert.match((await run(...create)).stderr, /Cannot find a proven backup/);
    assert.match((await good('etcd', 'backups', zone.name, '--replica')).stdout, /\bproven\b/);
    const startedAt = Date.now();
    await good('etcd', 'import', zone.name, 'latest');
    const { output } = await runWithKilledWorkers<{ result: RecoveryReport }>(
      { id: `recover-${zone.name}`, step: /^restore the Kubernetes objects/ },
      ...create,
    );
    t.diagnostic(
      `the zone was recovered from the replica in ${Math.round((Date.now() - startedAt) / 1_000)} s; without the import: ${recoveryTimeText(output.result)}`,
    );
    await assertCanaries(zone, canaries);
    await assertServiceAnswers(zone);
    await assertServiceHasItsSecret(zone);
    await until('the schedules to be listed', 30, async () => {
      const { schedules } = await json<{ schedules: { id: string }[] }>('schedule', 'list');
      return [`backup-${zone.name}`, `drill-${zone.name}`].every((id) =>
        schedules.some((one) => one.id === id),
      );
    });
    assert.equal(
      (await json<{ result: EtcdBackupResult }>('etcd', 'backup', zone.name)).result.verdict,
      'proven',
    );
    await assertHistoriesHaveNoSecret('RecoverZone');
  });

  test('has recovered the application, which stops a bad release and takes a good one', async () => {
    await assertShopAnswers(zone, 'v1');
    await keepBadShop(zone);
    await assertShopAnswers(zone, 'v1');
    await releaseShop(zone, 'v2');
  });

  test('rotates the Kubernetes CA under the application, which can then be released', async () => {
    await good('pki', 'rotate', zone.name, 'kubernetes-ca', ...UNATTENDED);
    await assertShopAnswers(zone, 'v2');
    await releaseShop(zone, 'v3');
  });
});
