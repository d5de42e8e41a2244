/** Every reader of discovery handles 20,000 service instances on 500 nodes, with real etcd, CoreDNS and HAProxy. */
import type { Etcd3 } from 'etcd3';
import assert from 'node:assert/strict';
import { spawn, type ChildProcess } from 'node:child_process';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import type { EtcdAccess } from '../../activities/cloud/etcd/client.ts';
import { readEtcdKeysWithPrefix, withDiscoveryEtcd } from '../../activities/cloud/etcd/discovery.ts';
import { enforceServiceEtcdQuotas } from '../../activities/service/coordination-quota.ts';
import { discoveryQueries } from '../../activities/service/discovery-queries.ts';
import { readServiceRouting } from '../../activities/service/routing.ts';
import { corefile } from '../../agents/configs/coredns.ts';
import { connectToDiscoveryEtcd } from '../../agents/discovery/client.ts';
import { readEtcdPrefixSnapshot } from '../../agents/discovery/snapshot.ts';
import { HaproxyProcess } from '../../agents/router/haproxy-process.ts';
import { readRouterInput } from '../../agents/router/input.ts';
import { haproxyServersMatchConfig, updateHaproxyServers } from '../../agents/router/servers.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { SERVER_CHECK_OPTIONS } from '../../domain/discovery/haproxy-servers.ts';
import { renderHaproxy } from '../../domain/discovery/haproxy.ts';
import * as keys from '../../domain/discovery/keys.ts';
import { readServices } from '../../domain/discovery/layout.ts';
import type { ServiceRoutes } from '../../domain/discovery/values.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { inActivity } from '../activities/run-handler.ts';
import { BORDER, type TestDiscovery } from './discovery-fixture.ts';
import { instanceAt, INSTANCES, LargeDiscovery, serviceOf, SERVICES } from './large-discovery.ts';
import { until, deadlineMs } from '../waiting.ts';

/** Temporal's limit for an activity's result. */
const MAX_PAYLOAD_BYTES = 2 * 2 ** 20;

const countHosts = (services: Iterable<{ readonly hosts: object }>): number =>
  [...services].reduce((sum, { hosts }) => sum + Object.keys(hosts).length, 0);

suite('discovery with 20,000 service instances', { timeout: deadlineMs(170) }, () => {
  let large: LargeDiscovery;
  let discovery: TestDiscovery;
  let root: Etcd3;
  let access: EtcdAccess;
  const children: ChildProcess[] = [];

  before(async () => {
    large = await LargeDiscovery.start();
    ({ discovery, root } = large);
    access = await discovery.access('border', BORDER, 'discovery-operator');
  });
  after(async () => {
    for (const child of children) if (child.kill('SIGTERM')) await once(child, 'exit');
    await large[Symbol.asyncDispose]();
  });

  /** Reads with the client and the etcd user of one of a border's agents. */
  async function readAs<T>(user: string, read: (client: Etcd3) => Promise<T>): Promise<T> {
    const client = await connectToDiscoveryEtcd(
      await discovery.access('border', BORDER, user),
      keys.ROUTING_CHANGED_KEY,
    );
    return read(client).finally(() => client.close());
  }

  test('the projector routes them all, and then follows a change', async () => {
    await large.withProjector(async () => {
      await large.addInstance();
      await large.removeInstance();
    });
    assert.equal(await root.get(keys.ROUTING_PROBLEMS_KEY).string(), '[]');
  });

  test('a router reads them all, and HAProxy loads them and removes one without a reload', async () => {
    const input = await readAs('discovery-router', (client) =>
      readRouterInput(client, [keys.SERVICES_PREFIX]),
    );
    const { services } = readServices(input.services);
    assert.equal(countHosts(services.values()), INSTANCES);

    const folder = mkdtempSync(join(discovery.folder, 'haproxy-'));
    const file = join(folder, 'haproxy.cfg');
    const master = join(folder, 'master.sock');
    const settings = {
      statsSocket: join(folder, 'stats.sock'),
      bind: '127.0.0.1',
      httpPort: await findFreeLocalPort(),
    };
    // Nothing listens at the instances' addresses, and each health check would need a file descriptor.
    // HAProxy reserves one for each server all the same, which can be more than this computer allows.
    const render = (routes: ServiceRoutes) =>
      renderHaproxy(routes, settings)
        .replace(SERVER_CHECK_OPTIONS, 'no-check')
        .replace('global\n', 'global\n  no strict-limits\n');
    writeFileSync(file, render(services));
    const program = await obtainToolByName('haproxy');
    const haproxy = new HaproxyProcess(program, master);
    await haproxy.check(file);
    children.push(spawn(program, ['-W', '-f', file, '-S', master], { stdio: 'ignore' }));
    const state = await haproxy.loadedWithin(30_000, ({ current }) => current !== undefined);
    assert.ok(haproxyServersMatchConfig(state.current, render(services)));

    const route = services.get(serviceOf(0))!;
    const { 0: _removed, ...hosts } = route.hosts;
    const updated = await updateHaproxyServers(
      haproxy,
      state,
      render(new Map(services).set(serviceOf(0), { ...route, hosts })),
    );
    assert.equal(
      [...(updated?.current?.servers.values() ?? [])].filter(({ isOut }) => !isOut).length,
      INSTANCES - 1,
    );
  });

  test("the certificate agent's snapshot has them all", async () => {
    const prefixes = [keys.SERVICES_PREFIX, keys.HTTPS_PREFIX, keys.ROUTER_REPORTS_PREFIX];
    const { byPrefix } = await readEtcdPrefixSnapshot(root, prefixes);
    assert.equal(
      countHosts(readServices(byPrefix.get(keys.SERVICES_PREFIX) ?? []).services.values()),
      INSTANCES,
    );
  });

  test('CoreDNS resolves an instance and a service', async () => {
    const address = '127.0.0.1';
    const port = await findFreeLocalPort();
    const names = await discovery.access('border', BORDER, 'discovery-names');
    const file = join(discovery.folder, 'Corefile');
    // Only the allowed domain would be forwarded, and the test does not ask for it.
    const forwarding = { resolver: `${address}:${port}`, allow: ['unused.test'], deny: [] };
    writeFileSync(file, corefile({ address, port, access: names, ...forwarding }));
    children.push(spawn(await obtainToolByName('coredns'), ['-conf', file], { stdio: 'ignore' }));
    const resolver = new Resolver({ timeout: deadlineMs(5), tries: 2 });
    resolver.setServers([`${address}:${port}`]);
    const { service, number, ip } = instanceAt(INSTANCES - 1);
    const resolveInstance = () => resolver.resolve4(`${number}.${service}.zone.local`).catch(() => undefined);
    assert.deepEqual(await until('CoreDNS answers', 30, resolveInstance, 20), [ip]);
    assert.equal((await resolver.resolve4(`${service}.zone.local`)).length, INSTANCES / SERVICES);
  });

  test("the zone's Temporal worker reads them all, and its result fits in a payload", async () => {
    const state = await inActivity(() => discoveryQueries(access)['discovery.look']({}));
    assert.equal(countHosts(Object.values(state.services)), INSTANCES);
    assert.ok(JSON.stringify(state).length < MAX_PAYLOAD_BYTES / 2);
    assert.equal((await readServiceRouting(access, serviceOf(7))).hosts.size, INSTANCES / SERVICES);
    // The read behind the scrape targets.
    const { entries } = await withDiscoveryEtcd(access, (client) =>
      readEtcdKeysWithPrefix(client, keys.SERVICES_PREFIX),
    );
    assert.equal(entries.length, INSTANCES + SERVICES);
    await assert.doesNotReject(enforceServiceEtcdQuotas(access));
  });
});
