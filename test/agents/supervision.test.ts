/** Dead, crashing and hung routers, with real HAProxy and etcd. `test/zone/node-router.test.ts` adds systemd. */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Etcd3 } from 'etcd3';
import type { EtcdAccess } from '../../activities/cloud/etcd/client.ts';
import { withDiscoveryEtcd } from '../../activities/cloud/etcd/discovery.ts';
import { asReadOnlyActivities } from '../../activities/runtime/wrappers.ts';
import { findDeadRoutingProcesses } from '../../activities/zone/routing-processes.ts';
import * as keys from '../../domain/discovery/keys.ts';
import { failuresFile, repeatedFailure } from '../../domain/machines/supervision.ts';
import { pythonProgram } from '../../machine/python.ts';
import { inActivity } from '../activities/run-handler.ts';
import { deadlineMs, eventually, until } from '../waiting.ts';
import { BORDER, nodeOf, TestDiscovery } from './discovery-fixture.ts';
import { TestBorder } from './router-fixture.ts';
import { unitText } from './unit-files.ts';

const UNITS = ['haproxy', 'border-agent', 'ingress', 'node-router', 'presence'];

test('every routing unit has a watchdog, and no start limit', () => {
  for (const unit of UNITS)
    for (const line of [/^WatchdogSec=45$/m, /^NotifyAccess=all$/m, /^StartLimitIntervalSec=0$/m])
      assert.match(unitText(`zonewright-${unit}.service`), line, unit);
});

test('a unit keeps failing after three failures in five minutes, until it has run for two', () => {
  const verdict = (result: string, ...agesInSeconds: number[]) =>
    repeatedFailure('unit', agesInSeconds.map((age) => `${1_000 - age} ${result}\n`).join(''), 1_000_000);
  assert.match(verdict('signal', 290, 200, 110) ?? '', /^unit keeps crashing/);
  assert.match(verdict('watchdog', 92, 46, 0) ?? '', /^unit keeps hanging/);
  for (const ages of [[], [2, 1], [310, 2, 1], [132, 131, 130]])
    assert.equal(verdict('signal', ...ages), undefined, ages.join());
});

suite('dead routers', { timeout: deadlineMs(180) }, () => {
  const nodes = [
    { name: nodeOf('a'), machine: 'worker-0' },
    { name: nodeOf('b'), machine: 'worker-1' },
  ];
  let discovery: TestDiscovery, border: TestBorder, router: TestBorder, root: Etcd3, access: EtcdAccess;

  before(async () => {
    discovery = await TestDiscovery.start();
    root = await discovery.root();
    access = await discovery.access('border', BORDER, 'discovery-operator');
    const { runner, border: first, a, b } = await discovery.members();
    // Only the first node has a router.
    for (const member of [first, { ...a, plan: { ...a.plan, router: true } }, b]) await runner.create(member);
    border = await TestBorder.start(discovery);
    router = await TestBorder.start(discovery, { worker: 'a' });
    await reports();
  });
  after(async () => {
    await router?.stop();
    await border?.stop();
    root?.close();
    await discovery?.stop();
  });

  /** As in `cluster.watch`, which fails on any request that is not known to be a read. */
  const query = asReadOnlyActivities({
    find: () => withDiscoveryEtcd(access, (client) => findDeadRoutingProcesses(client, nodes, false)),
  });
  const reports = (...expected: string[]) =>
    eventually(async () => assert.deepEqual(await inActivity(query.find), expected), 40);
  /** A node's router looks at HAProxy only once a minute, unless the routes change. */
  const wakeRouters = () => root.put(`${keys.SERVICES_PREFIX}none/scheme`).value('http').exec();

  test('the watchdog is fed only while the master and the worker of HAProxy respond', async (t) => {
    const socket = join(border.folder, 'notify');
    const fed = { count: 0 };
    const listen = `import socket,sys\ns=socket.socket(socket.AF_UNIX,socket.SOCK_DGRAM);s.bind(sys.argv[1])\nwhile 1: print(s.recv(99).decode(),flush=True)`;
    const systemd = spawn('python3', ['-c', listen, socket]);
    systemd.stdout.on('data', (data) => (fed.count += Number(String(data).startsWith('WATCHDOG=1'))));
    t.after(() => systemd.kill());
    await until('the socket exists', 20, () => existsSync(socket));
    const args = ['-c', pythonProgram('haproxy-watchdog'), join(border.folder, 'master.sock'), '0.2'];
    const env = { ...process.env, NOTIFY_SOCKET: socket };
    const feeder = spawn('python3', args, { env, detached: true, stdio: 'ignore' });
    t.after(() => process.kill(-feeder.pid!));
    assert.deepEqual(await once(feeder, 'exit'), [0, null], 'systemd waits for this process');
    const isFedAgain = (count = fed.count) => until('the watchdog is fed', 20, () => fed.count > count);
    await isFedAgain();
    await border.process.reload();
    await isFedAgain();

    const { current } = await border.process.loadedWithin(10_000, ({ former }) => former.length === 0);
    const master = /^PPid:\s+(\d+)/m.exec(readFileSync(`/proc/${current!.pid}/status`, 'utf8'))![1];
    for (const pid of [Number(current!.pid), Number(master)]) {
      process.kill(pid, 'SIGSTOP');
      try {
        await sleep(500);
        const count = fed.count;
        await reports('border-0: HAProxy is not responding');
        assert.equal(fed.count, count);
      } finally {
        process.kill(pid, 'SIGCONT');
      }
      await isFedAgain();
      await reports();
    }
  });

  test('an HAProxy that has exited is reported, on a border and on a node', async () => {
    for (const one of [border, router]) await one.killHaproxy();
    await wakeRouters();
    await reports('border-0: HAProxy is not responding', 'worker-0: HAProxy is not responding');
    for (const one of [border, router]) await one.startHaproxy();
    await reports();
  });

  test('a unit that keeps crashing is reported even while it runs, unlike one that is stopped on purpose', async () => {
    const script = /^ExecStopPost=-\+\/bin\/sh -c '(.*)'$/m.exec(unitText('zonewright-haproxy.service'))![1]!;
    const file = failuresFile('zonewright-haproxy', border.folder);
    const expanded = script.replace(failuresFile('%N'), file).replaceAll(/([$%])\1/g, '$1');
    const stop = (SERVICE_RESULT: string) =>
      execFileSync('sh', ['-c', expanded], { env: { ...process.env, SERVICE_RESULT } });
    stop('success');
    assert.ok(!existsSync(file));
    for (let crashes = 0; crashes < 5; crashes++) stop('signal');
    assert.match(readFileSync(file, 'utf8'), /^(\d+ signal\n){3}$/);
    await reports('border-0: zonewright-haproxy keeps crashing, although systemd restarts it');
    writeFileSync(file, 'damaged');
    await reports();
    rmSync(file);
  });

  test('dead agents are reported once their leases have expired, but not on a node without a router', async () => {
    for (const one of [border, router]) await one.stopAgents();
    for (const key of [keys.routerReportKey(BORDER), keys.nodeRouterReportKey(nodeOf('a'))])
      await root.delete().key(key);
    await reports(
      "border-0: the router's agent (zonewright-border-agent) is not reporting",
      "worker-0: the router's agent (zonewright-presence) is not reporting",
    );
  });

  test('a dead ingress controller is reported, but a border before 0.7.0 need not show that its own lives', async () => {
    const problems = () => findDeadRoutingProcesses(root, [], true);
    const report = (fields: object) =>
      root
        .put(keys.routerReportKey(BORDER))
        .value(JSON.stringify({ revision: 1, drained: 1, at: new Date(), ...fields }));
    await report({ ingressRevision: 1 });
    assert.deepEqual(await problems(), ['no ingress controller is updating the routes of Ingresses']);
    assert.deepEqual(await findDeadRoutingProcesses(root, undefined, true), [], 'no API server responds');
    await root.put(keys.INGRESS_LOCK_KEY).value('i-other');
    assert.deepEqual(await problems(), []);
    await report({ hasIngressController: true });
    assert.deepEqual(await problems(), [
      'border-0: the ingress controller (zonewright-ingress) is not reporting',
    ]);
    await root.put(`${keys.INGRESS_CONTROLLERS_PREFIX}${BORDER}`).value('{}');
    assert.deepEqual(await problems(), []);
  });
});
