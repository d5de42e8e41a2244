/**
 * A production-like zone with three directors and two borders. A replaced director, running or dead, passes its address
 * and data on to the new machine. The zone works without one of
 * its borders. Finally the manifest is deleted and the zone is wiped.
 */
import { DeleteObjectCommand } from '@aws-sdk/client-s3';
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { withAws } from '../../connections/aws.ts';
import { loadContext } from '../../connections/contexts.ts';
import type { ZoneHealth } from '../../clients/overview/health.ts';
import type { Explanation } from '../../domain/explain.ts';
import { ZONEWRIGHT_VERSION } from '../../domain/release.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import type { ZoneWatchStatus } from '../../domain/zone/automation/watch.ts';
import { assertRequests } from '../request-loss.ts';
import { inside, kubectl, machinesOf, powerCut, type Machine } from '../system/machines.ts';
import { awsProxy, good, inventory, json, OUTLIVES_ZONE, run, until } from '../system/cli.ts';
import { DIRECTOR_OUTAGE, startApiRequests } from './api-requests.ts';
import { sharedSandbox, ZONE_FILE } from './shared-zone.ts';

const ZONE = 'zone06';
const NAMES = ['border-0', 'border-1', 'director-0', 'director-1', 'director-2', 'worker-0', 'worker-1'];

suite('a zone of three directors and two borders', { timeout: 1_800_000 }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-production-'));
  let machines = new Map<string, Machine>();
  let atStart: readonly string[] = [];
  const named = (name: string): Machine => machines.get(name) ?? assert.fail(`no ${name}`);
  const show = () =>
    json<{ health: ZoneHealth; problems: readonly string[]; watched: ZoneWatchStatus | null }>(
      'zone',
      'show',
      ZONE,
    );

  /** Answers every question of an operation with `choice` until the operation is done. */
  const answerUntilDone = (operation: string, choice: string): Promise<unknown> =>
    until(
      `${operation} to be done`,
      900,
      async () => {
        const { explanation } = await json<{ explanation: Explanation }>('op', 'explain', operation);
        if (explanation.question !== undefined) await run('op', 'decide', operation, choice);
        return explanation.state === 'done';
      },
      3_000,
    );

  before(async () => {
    await sharedSandbox();
    atStart = await inventory();
    const file = join(folder, 'zone.yaml');
    const text = readFileSync(ZONE_FILE, 'utf8')
      .replace('../../examples', join(import.meta.dirname, '../../examples'))
      .replace('zone: 5', 'zone: 6')
      .replace('10.65.', '10.66.')
      .replace('10.97.', '10.98.')
      .replace('border:', 'border:\n  count: 2')
      .replace('director:', 'director:\n  count: 3\n  etcdVolume: {}');
    writeFileSync(file, text);
    await good('zone', 'create', file, '--yes');
    machines = await machinesOf(ZONE);
  });
  after(() => rmSync(folder, { recursive: true }));

  test('is healthy, and each director has a vote', async () => {
    assert.deepEqual([...machines.keys()].toSorted(), NAMES);
    assert.deepEqual(await show().then(({ health, problems }) => [health, problems]), ['healthy', []]);
    for (const name of ['director-0', 'director-1', 'director-2']) {
      const pki = '/etc/etcd/pki';
      const tlsFlags = [`--cacert=${pki}/ca.crt`, `--cert=${pki}/server.crt`, `--key=${pki}/server.key`];
      const listed = await inside(named(name), 'etcdctl', ...tlsFlags, 'member', 'list');
      assert.equal(
        listed
          .trim()
          .split('\n')
          .filter((line) => /, started, .*, false$/.test(line)).length,
        3,
        listed,
      );
    }
  });

  test('tags every taggable resource with the version that created it', async () => {
    const resources = (await awsProxy().inventory()).filter(({ tags }) => tags['zonewright:zone'] === ZONE);
    assert.ok(new Set(resources.map(({ kind }) => kind)).size > 10);
    const others = resources.filter(({ tags }) => tags['zonewright:version'] !== ZONEWRIGHT_VERSION);
    assert.deepEqual(others, []);
  });

  /** Returns a director's etcd member id, as its local member reports it. */
  const memberOf = async (director: Machine, port: number, certificates: string): Promise<string> => {
    const ca = `${certificates}ca.crt`;
    const own = `${certificates}server`;
    const tlsFlags = [`--cacert=${ca}`, `--cert=${own}.crt`, `--key=${own}.key`];
    const ask = [`--endpoints=https://127.0.0.1:${port}`, 'endpoint', 'status', '--write-out=fields'];
    const output = await inside(director, 'etcdctl', ...tlsFlags, ...ask);
    return /"MemberID" : (\w+)/.exec(output)?.[1] ?? assert.fail(output);
  };
  const identity = async (name: string): Promise<readonly string[]> => [
    named(name).privateIp,
    await memberOf(named(name), 2379, '/etc/etcd/pki/'),
    await memberOf(named(name), 2389, '/etc/zonewright/pki/discovery-'),
  ];

  for (const [name, state] of [
    ['director-1', 'running'],
    ['director-2', 'dead'],
  ] as const)
    test(`replaces a ${state} director with a machine that is the same etcd member`, async (t) => {
      const old = named(name).id;
      const before = await identity(name);
      if (state === 'dead') await powerCut(named(name));
      const stop = startApiRequests(named('border-0'));
      const since = Date.now();
      await good('node', 'replace', ZONE, name, '--yes').finally(stop);
      const requests = await stop();
      t.diagnostic(`${((Date.now() - since) / 1000).toFixed(1)} s; API: ${JSON.stringify(requests)}`);
      machines = await machinesOf(ZONE);
      assert.notEqual(named(name).id, old);
      assert.deepEqual(await identity(name), before);
      assertRequests(requests, { minSent: 10, outage: state === 'dead' ? DIRECTOR_OUTAGE : undefined });
      await until('the zone to be healthy', 60, async () => (await show()).health === 'healthy');
    });

  test('is restored after two directors lose power and etcd loses quorum', async () => {
    const ask = (...args: string[]) => kubectl(named('border-0'), ...args);
    await ask('create', 'configmap', 'before-backup', '--from-literal=word=kept');
    await good('etcd', 'backup', ZONE);
    await ask('create', 'configmap', 'after-backup');
    for (const name of ['director-1', 'director-2']) await powerCut(named(name));
    await good('node', 'remove', ZONE, 'director-1', '--force', '--yes', '--detach');
    await answerUntilDone(`remove-${ZONE}-director-1`, 'terminate');
    await good('etcd', 'restore', ZONE, 'latest', '--yes', '--detach');
    await answerUntilDone(`restore-${ZONE}`, 'restore');
    await until('the zone to be healthy', 120, async () => (await show()).health === 'healthy');
    assert.equal(await ask('get', 'configmap', 'before-backup', '-o', 'jsonpath={.data.word}'), 'kept');
    assert.equal(await ask('get', 'configmap', 'after-backup', '--ignore-not-found'), '');
  });

  test('keeps working when one border loses power', async () => {
    await powerCut(named('border-0'));
    assert.equal((await kubectl(named('border-1'), 'get', '--raw', '/readyz')).trim(), 'ok');
    // Temporal may still dispatch tasks to the dead border's worker for a while.
    const reportsBorder = async () => isDeepStrictEqual((await show()).problems, ['border-0 is stopped']);
    await until('the zone to report only the stopped border', 120, reportsBorder);
  });

  test('is found by its tags and wiped after its manifest is lost', async () => {
    const refused = await run('zone', 'wipe', ZONE, '--yes');
    assert.match(
      refused.stderr,
      /it still has a zone manifest that tracks its resources; use "zonewright zone destroy zone06"/,
    );
    const context = loadContext('sandbox');
    const lost = new DeleteObjectCommand({ Bucket: context.store.bucket, Key: manifestKey(ZONE) });
    await withAws(context, (aws) => aws.s3.send(lost));
    // The directors keep uploading their audit logs.
    const withoutAuditLog = async () => (await inventory()).filter((one) => !one.includes('/audit/'));
    const all = await withoutAuditLog();
    assert.match((await good('zone', 'wipe', ZONE, '--plan')).stdout, new RegExp(named('border-1').id));
    assert.deepEqual(await withoutAuditLog(), all);
    await good('zone', 'wipe', ZONE, '--yes');
    const left = (await inventory()).filter((one) => !atStart.includes(one) && !OUTLIVES_ZONE.test(one));
    assert.deepEqual(left, []);
  });
});
