/** No packet for an address of the sandbox takes the host's default route. The "host" is a namespace without a way out. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { DnsLookup } from '../../connections/dns-lookup.ts';
import { probeHealthCheck } from '../../sandbox/aws/route53/health-checks.ts';
import { Route53Store, type HealthCheck, type HostedZone } from '../../sandbox/aws/route53/store.ts';
import { stopSandbox } from '../../sandbox/down.ts';
import { runHostCommand } from '../../sandbox/network/commands.ts';
import { guardVpcRanges } from '../../sandbox/network/host-guard.ts';
import {
  AWS_SERVICE_ADDRESS,
  ROOT_NAME_SERVER_ADDRESS,
  type NetworkModel,
  type ObservableNetwork,
  type SandboxAddresses,
} from '../../sandbox/network/model.ts';
import { openNetwork } from '../../sandbox/network/network.ts';
import { bringSandboxUp } from '../../sandbox/up.ts';
import { AS_ROOT } from '../as-root.ts';
import { noWayOutArguments, takeSentPackets } from '../no-way-out.ts';
import { deadlineMs } from '../waiting.ts';
import { model, settings, succeeds } from './network-fixture.ts';

const ELSEWHERE = '203.0.113.9';

const dial = (host: string): Promise<void> =>
  new Promise((resolve) => {
    const socket = connect({ host, port: 80, timeout: 200 });
    socket.on('error', () => undefined).on('close', () => resolve());
    for (const event of ['connect', 'timeout']) socket.on(event, () => socket.destroy());
  });

async function sentAfterDialling(...hosts: string[]): Promise<string[]> {
  await Promise.all(hosts.map(dial));
  return takeSentPackets();
}

const ownAddresses = ({ computer, internet, resolver, elasticCidr }: SandboxAddresses): string[] => [
  computer,
  internet,
  resolver,
  elasticCidr.replace('0/24', '10'),
  ROOT_NAME_SERVER_ADDRESS,
  AWS_SERVICE_ADDRESS,
  '10.254.0.9',
];

/** Machine `a` has an Elastic IP and is the target of a pod range and of the other machines' default route. */
function zone({ elasticCidr }: SandboxAddresses): NetworkModel {
  const { interfaces, routeTables } = model();
  const routes = ['10.64.0.0/24', '0.0.0.0/0'].map((destination) => ({
    destination,
    target: { kind: 'interface', id: 'eni-a' } as const,
  }));
  return model({
    interfaces: interfaces.with(0, { ...interfaces[0]!, publicIp: elasticCidr.replace('0/24', '10') }),
    routeTables: routeTables.with(1, { ...routeTables[1]!, routes }),
  });
}

function defineTests(): void {
  const home = mkdtempSync(join(tmpdir(), 'no-way-out-'));
  const hostState = (): Promise<string> => runHostCommand('sh', ['-c', 'ip route; nft list tables']);
  let [addresses, network, untouched]: [SandboxAddresses?, ObservableNetwork?, string?] = [];
  before(async () => {
    untouched = await hostState();
    ({ addresses } = await bringSandboxUp({ home, servers: [], workers: [], environment: async () => {} }));
  });
  after(async () => {
    await stopSandbox({ home });
    rmSync(home, { recursive: true, force: true });
  });

  test('before the network exists', async () => {
    assert.deepEqual(await sentAfterDialling(...ownAddresses(addresses!)), []);
  });

  test("with a zone, also for the root name server and the zone's private addresses", async () => {
    network = await openNetwork(settings(addresses!));
    await guardVpcRanges(addresses!.index, network);
    await network.apply(zone(addresses!));
    const root = new DnsLookup({ resolvers: [ROOT_NAME_SERVER_ADDRESS] });
    await assert.rejects(root.resolve('test', 'NS', AbortSignal.timeout(10_000)));
    assert.deepEqual(await sentAfterDialling(...ownAddresses(addresses!), '172.16.0.10', '10.64.0.2'), []);
    assert.match(await runHostCommand('ip', ['route', 'get', addresses!.resolver]), / dev zw\d+ /);
  });

  test("the host's other traffic is left alone, also where a VPC overlaps the host's network", async () => {
    await runHostCommand('ip', ['route', 'add', '172.20.0.0/16', 'via', '192.0.0.1']);
    const vpcs = [...model().vpcs, { id: 'vpc-two', cidrs: ['172.20.0.0/23'], internetGateway: false }];
    await network!.apply({ ...zone(addresses!), vpcs });
    const sent = await sentAfterDialling('172.20.0.10', ELSEWHERE);
    await runHostCommand('ip', ['route', 'del', '172.20.0.0/16']);
    assert.deepEqual(sent, ['tcp 172.20.0.10:80', `tcp ${ELSEWHERE}:80`]);
  });

  test('from a machine, even if the host forwards packets', async () => {
    await runHostCommand('sh', ['-c', 'echo 1 >/proc/sys/net/ipv4/ip_forward']);
    const hosts = [...ownAddresses(addresses!), '169.254.169.254', '169.254.169.123', ELSEWHERE];
    const script = `${hosts.map((host) => `(echo >/dev/udp/${host}/123; echo >/dev/tcp/${host}/80) &`).join(' ')} wait`;
    for (const machine of ['eni-a', 'eni-b'])
      await succeeds(network!.machineNamespace(machine), ['bash', '-c', script]);
    assert.deepEqual(takeSentPackets(), []);
  });

  test('a Route 53 health check of an address outside the sandbox fails without a probe', async () => {
    const store = new Route53Store(addresses!);
    const records = [{ name: 'web.test.', type: 'A', values: [ELSEWHERE] }];
    store.served = () => [{ records } as unknown as HostedZone];
    const check = { domain: 'web.test.', port: 80, threshold: 1, isHealthy: true, against: 0 } as HealthCheck;
    await probeHealthCheck(store, check);
    assert.deepEqual([check.isHealthy, takeSentPackets()], [false, []]);
  });

  test('after the zone and the network are gone', async () => {
    await network!.apply(model({ vpcs: [], subnets: [], routeTables: [], interfaces: [] }));
    await network!.destroy();
    assert.deepEqual(await sentAfterDialling(...ownAddresses(addresses!), '172.16.0.10'), []);
  });

  test("taking the sandbox down restores the host's routes and rules", async () => {
    await stopSandbox({ home });
    assert.equal(await hostState(), untouched);
  });
}

if (process.env['ZONEWRIGHT_TEST_INSIDE'] !== undefined) describe('nothing leaves the host', defineTests);
else
  test('no packet of the sandbox leaves the computer', { ...AS_ROOT, timeout: deadlineMs(120) }, () => {
    const env = { ...process.env, ZONEWRIGHT_TEST_INSIDE: '1', NODE_TEST_CONTEXT: undefined };
    const command = [process.execPath, '--test', '--test-reporter=spec', import.meta.filename];
    const { status, stdout } = spawnSync('unshare', noWayOutArguments(command), { env, encoding: 'utf8' });
    assert.equal(status, 0, stdout);
    assert.match(stdout, /pass 7\n/);
  });
