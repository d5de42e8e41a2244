/** Tests the router on a worker node with real HAProxy and etcd, authenticated as the node's etcd user. */
import assert from 'node:assert/strict';
import type { Etcd3 } from 'etcd3';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { outdatedRouters, readServiceRouting, undrainedRouters } from '../../activities/service/routing.ts';
import { discoveryQueries } from '../../activities/service/discovery-queries.ts';
import type { EtcdAccess } from '../../activities/cloud/etcd/client.ts';
import {
  agentLivenessKey,
  routingDefinitionKey,
  nodeRouterReportKey,
  instanceRegistrationKey,
} from '../../domain/discovery/keys.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { startHttpLoadGenerator } from '../../sandbox/load/load.ts';
import { inActivity } from '../activities/run-handler.ts';
import { BORDER, nodeOf, TestDiscovery } from './discovery-fixture.ts';
import { TestBorder, TestInstance } from './router-fixture.ts';
import { until, deadlineMs } from '../waiting.ts';

suite('node router', { timeout: deadlineMs(120) }, () => {
  const node = nodeOf('a');
  let discovery: TestDiscovery;
  let border: TestBorder;
  let router: TestBorder;
  let root: Etcd3;
  let worker: Etcd3;
  let access: EtcdAccess;
  const instances: TestInstance[] = [];

  before(async () => {
    discovery = await TestDiscovery.start();
    root = await discovery.root();
    access = await discovery.access('border', BORDER, 'discovery-operator');
    const { runner, border: first, a } = await discovery.members();
    await runner.create(first);
    await runner.create({ ...a, plan: { ...a.plan, router: true, withheld: 'router' } });
    worker = await discovery.worker('a');
    await worker.put(agentLivenessKey(node)).value('{}');
    border = await TestBorder.start(discovery);
    router = await TestBorder.start(discovery, { worker: 'a' });
    await root.put(routingDefinitionKey('web')).value('{"scheme":"http","port":80}');
  });
  after(async () => {
    for (const one of instances) one.die();
    await router?.stop();
    await border?.stop();
    for (const client of [worker, root]) client?.close();
    await discovery?.stop();
  });

  const registerAt = (number: number, address: string) =>
    worker
      .put(instanceRegistrationKey(node, 'web', number))
      .value(JSON.stringify({ address, pod: `web-${number}`, uid: 'u' }))
      .exec();
  const register = async (number: number): Promise<void> => {
    const instance = await TestInstance.start(`web-${number}`, `127.0.1.${number}`);
    instances.push(instance);
    await registerAt(number, instance.address);
  };
  const httpGet = async (): Promise<string> => {
    // After a reload, the old process would serve one more request on a kept-alive connection.
    const headers = { connection: 'close' };
    const response = await fetch(`http://127.0.0.1:${router.httpPort}/web/`, { headers });
    return (await response.text()).split('\n')[0] ?? '';
  };
  const routing = () => readServiceRouting(access, 'web');
  const upToDate = () =>
    until(
      'all routers have loaded the registered instances',
      30,
      async () => {
        const found = await routing();
        return found.hosts.size > 0 && outdatedRouters(found).length === 0 && found.routers.has(node);
      },
      20,
    );

  test('cannot read routes until it is granted access, and then routes like a border', async () => {
    await register(1);
    await until('the instance is projected', 10, async () => (await routing()).hosts.size === 1, 20);
    await assert.rejects(httpGet(), ({ cause }) => cause.code === 'ECONNREFUSED');
    await assert.rejects(worker.getAll().prefix('/services/').strings(), /permission denied/);
    const { runner, a } = await discovery.members();
    await runner.create({ ...a, plan: { ...a.plan, router: true } });
    await upToDate();
    assert.equal(await httpGet(), 'web-1');
    await assert.rejects(worker.put('/services/web/scheme').value('tcp').exec(), /permission denied/);
  });

  test('holds up rolls like a border while it is behind, but only until its lease expires', async () => {
    await upToDate();
    await router.stopAgents();
    await register(2);
    const late = await until(
      'the border routes to both',
      10,
      async () => {
        const found = await routing();
        return (
          found.hosts.size === 2 &&
          !undrainedRouters(found, found.revision, [1]).some((one) => one.includes(BORDER)) &&
          found
        );
      },
      20,
    );
    assert.match(
      outdatedRouters(late).join(),
      new RegExp(`^HAProxy router of ${node} is at \\d+, not yet at revision`),
    );
    assert.equal(undrainedRouters(late, late.revision, [1]).length, 1);
    const { nodeRouters } = await inActivity(() => discoveryQueries(access)['discovery.look']({}));
    assert.deepEqual([nodeRouters?.count, nodeRouters?.upToDate], [1, 0]);
    const { kvs } = await root.get(nodeRouterReportKey(node)).exec();
    const { TTL } = await root.leaseClient.leaseTimeToLive({ ID: kvs[0]!.lease });
    assert.ok(Number(TTL) <= 20, `${TTL} s`);
    await root.leaseClient.leaseRevoke({ ID: kvs[0]!.lease });
    assert.deepEqual(outdatedRouters(await routing()), []);
    await router.startAgents();
    await upToDate();
  });

  test('loses no request to an instance that died without deregistering, despite infrequent health checks', async () => {
    await registerAt(3, `127.0.1.3:${await findFreeLocalPort()}`);
    await until('the instance is projected', 10, async () => (await routing()).hosts.size === 3, 20);
    await upToDate();
    const load = startHttpLoadGenerator({
      url: `http://127.0.0.1:${router.httpPort}/web/`,
      rate: 50,
      keepAlive: false,
    });
    await sleep(2_000);
    const { errors, answers } = await load.stop();
    assert.deepEqual([errors, Object.keys(answers).toSorted()], [{}, ['web-1', 'web-2']]);
  });

  test('keeps routing without a border, and sends no report while nothing changes', async () => {
    // HAProxy spreads the first health checks over time, and each result is a change that the router reports.
    await until('the router has checked every instance', 60, async () => {
      const unreached = (await routing()).routers.get(node)?.unreached?.['web'] ?? {};
      return Object.keys(unreached).join() === '3' && unreached['3']?.failure !== undefined;
    });
    await border.stopAgents();
    await border.killHaproxy();
    assert.match(await httpGet(), /^web-/);
    const reported = async () => (await root.get(nodeRouterReportKey(node)).exec()).kvs[0]?.mod_revision;
    const before = await reported();
    await root.put('/elsewhere').value('changed');
    await sleep(500);
    assert.equal(await reported(), before);
  });
});
