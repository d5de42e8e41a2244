/** Tests a border's DNS for `*.zone.local` with real etcd (auth enabled), the projector and real CoreDNS. */
import assert from 'node:assert/strict';
import { spawn, type ChildProcess } from 'node:child_process';
import { Resolver } from 'node:dns/promises';
import type { Etcd3 } from 'etcd3';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { corefile } from '../../agents/configs/coredns.ts';
import { connectToDiscoveryEtcd } from '../../agents/discovery/client.ts';
import { runRoutingTableController } from '../../agents/discovery/projector.ts';
import {
  agentLivenessKey,
  routingDefinitionKey,
  instanceRegistrationKey,
} from '../../domain/discovery/keys.ts';
import { DNS_TTL_SECONDS } from '../../domain/discovery/names.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { BORDER, nodeOf, TestDiscovery, WORKERS } from './discovery-fixture.ts';
import { until, deadlineMs } from '../waiting.ts';

const EXTERNAL_IP = '198.51.100.7';

suite('zone DNS', { timeout: deadlineMs(120) }, () => {
  let discovery: TestDiscovery;
  let root: Etcd3;
  let node: Etcd3;
  const stopping = new AbortController();
  let projecting: Promise<void> | undefined;
  const servers: ChildProcess[] = [];
  const resolver = new Resolver({ timeout: 2_000, tries: 2 });

  const serve = async (name: string, text: string): Promise<void> => {
    const file = join(discovery.folder, `${name}.corefile`);
    writeFileSync(file, text);
    const child = spawn(await obtainToolByName('coredns'), ['-conf', file], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    servers.push(child);
    await once(child.stdout, 'data');
  };

  before(async () => {
    discovery = await TestDiscovery.start();
    root = await discovery.root();
    const { runner, border, a, b } = await discovery.members();
    for (const each of [border, a, b]) await runner.create(each);
    node = await discovery.worker('a');
    await node.put(agentLivenessKey(nodeOf('a'))).value('{}');
    const access = await discovery.access('border', BORDER, 'discovery-projector');
    projecting = runRoutingTableController({ access, signal: stopping.signal });
    const port = await findFreeLocalPort();
    const upstreamPort = await findFreeLocalPort();
    await serve(
      'world',
      `.:${upstreamPort} {\n bind 127.0.0.1\n template IN A {\n answer "{{ .Name }} 60 IN A ${EXTERNAL_IP}"\n }\n}\n`,
    );
    const text = corefile({
      address: '127.0.0.1',
      port,
      resolver: `127.0.0.1:${upstreamPort}`,
      access: await discovery.access('border', BORDER, 'discovery-names'),
      allow: ['good.evil.example'],
      deny: ['evil.example'],
    });
    await serve('border', text);
    resolver.setServers([`127.0.0.1:${port}`]);
  });
  after(async () => {
    stopping.abort();
    await projecting;
    for (const server of servers) server.kill();
    for (const client of [root, node]) client?.close();
    await discovery?.stop();
  });

  const define = (service: string, definition: object = {}) =>
    root
      .put(routingDefinitionKey(service))
      .value(JSON.stringify({ scheme: 'http', port: 80, ...definition }));
  const register = (service: string, number: number, address: string) =>
    node
      .put(instanceRegistrationKey(nodeOf('a'), service, number))
      .value(JSON.stringify({ address, pod: `${service}-${number}`, uid: 'u' }));
  const addresses = (name: string): Promise<string[]> =>
    resolver.resolve4(`${name}.zone.local`).then(
      (found) => found.toSorted(),
      (error: NodeJS.ErrnoException) => [String(error.code)],
    );
  /** Polls, because both positive and negative answers are cached for a few seconds. */
  const resolvesTo = (name: string, wanted: readonly string[]) =>
    until(
      `${name} is ${wanted.join()}`,
      20,
      async () => String(await addresses(name)) === String(wanted),
      20,
    );

  test('a machine resolves by instance id and by role, with or without its number', async () => {
    const { a, b } = WORKERS;
    await resolvesTo('worker', [a.privateIp, b.privateIp]);
    await resolvesTo('worker-0', [a.privateIp]);
    for (const name of [a.instanceId, `${a.instanceId}.worker`, `${a.instanceId}.worker-0`])
      await resolvesTo(name, [a.privateIp]);
    for (const name of ['border', 'router']) await resolvesTo(name, ['172.16.0.10']);
    // A director's address comes from its certificate.
    for (const name of ['director', 'director-0', 'i-0d00000000000000d.director'])
      await resolvesTo(name, ['127.0.0.1']);
  });

  test('a service resolves to its current instances, with an SRV record for each container’s port', async () => {
    await define('shop', { containers: { app: 8080, redis: 6379 } });
    await register('shop', 1, '127.0.1.1:8080');
    await register('shop', 2, '127.0.1.2:8080');
    await resolvesTo('shop', ['127.0.1.1', '127.0.1.2']);
    await resolvesTo('2.shop', ['127.0.1.2']);
    const first = new Set<string>();
    await until(
      'each address is listed first at least once',
      10,
      async () => {
        first.add((await resolver.resolve4('shop.zone.local'))[0] ?? '');
        return first.size === 2;
      },
      20,
    );
    const ports = async (name: string) =>
      (await resolver.resolveSrv(`${name}.zone.local`)).map((one) => `${one.name}:${one.port}`).toSorted();
    assert.deepEqual(await ports('shop'), ['1.shop.zone.local:8080', '2.shop.zone.local:8080']);
    assert.deepEqual(await ports('shop-redis'), [
      '1.shop-redis.zone.local:6379',
      '2.shop-redis.zone.local:6379',
    ]);
    const startedAt = Date.now();
    await node.delete().key(instanceRegistrationKey(nodeOf('a'), 'shop', 1));
    await resolvesTo('shop', ['127.0.1.2']);
    assert.ok(
      Date.now() - startedAt < DNS_TTL_SECONDS * 1_000 + deadlineMs(2),
      `took ${Date.now() - startedAt} ms`,
    );
  });

  test('unauthorized writes and invalid registrations never become DNS records', async () => {
    const forged = '/skydns/local/zone/forged';
    await assert.rejects(node.put(forged).value('{"host":"127.0.1.9"}').exec(), /permission denied/);
    const access = await discovery.access('border', BORDER, 'discovery-names');
    const reader = await connectToDiscoveryEtcd(access, forged);
    await assert.rejects(reader.put(forged).value('{"host":"127.0.1.9"}').exec(), /permission denied/);
    await assert.rejects(reader.get(routingDefinitionKey('shop')).exec(), /permission denied/);
    reader.close();
    // Register an undefined service, and an address outside the node's pod CIDR.
    await register('unknown', 1, '127.0.1.3:80');
    await define('bank');
    await register('bank', 1, '127.0.2.1:80');
    await root.put(forged).value('{"host":"127.0.1.9"}');
    await until(
      'the projector deletes the forged record',
      10,
      async () => (await root.get(forged).string()) === null,
      20,
    );
    for (const name of ['unknown', 'bank', 'forged']) await resolvesTo(name, ['ENOTFOUND']);
  });

  test('external names are forwarded according to the allow and deny lists, and the longer domain wins', async () => {
    assert.deepEqual(await resolver.resolve4('www.good.evil.example'), [EXTERNAL_IP]);
    for (const name of ['evil.example', 'www.evil.example', 'www.example.com'])
      await assert.rejects(resolver.resolve4(name), { code: 'EREFUSED' }, name);
  });
});
