/** Sends packets through real namespaces to test what a network model allows and blocks. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { after, before, describe, test } from 'node:test';
import { egressRules } from '../../agents/configs/egress.ts';
import { machineConfigSchema } from '../../domain/machine-config.ts';
import { CommandError, runHostCommand } from '../../sandbox/network/commands.ts';
import { listNetworkNamespaces } from '../../sandbox/network/destroy.ts';
import { ROOT_NAME_SERVER_ADDRESS } from '../../sandbox/network/model.ts';
import type { AclEntryModel, Network, NetworkModel } from '../../sandbox/network/model.ts';
import { namespacePath } from '../../sandbox/network/names.ts';
import { openNetwork } from '../../sandbox/network/network.ts';
import { machineConfig, nodeFacts } from '../agents/machine-fixture.ts';
import {
  ADDRESSES,
  networkInterface,
  allTraffic,
  model,
  settings,
  succeeds,
  tcp,
} from './network-fixture.ts';
import { AS_ROOT } from '../as-root.ts';

const HOST_NAMESPACE = '/proc/self/ns/net';
const POD = '10.200.1.5';
const ECHO = `require('http').createServer((q, r) => r.end(q.socket.remoteAddress))
  .listen(Number(process.argv[1]), process.argv[2], () => console.log('listening'))`;

describe('sandbox network traffic', AS_ROOT, () => {
  let network: Network;
  const listeners: ChildProcess[] = [];
  const at = (name: string): string => network.machineNamespace(`eni-${name}`);

  /** Starts a server in a namespace that responds with the client's address. */
  const listen = async (namespace: string, port: number, address = '0.0.0.0'): Promise<void> => {
    const args = [`--net=${namespace}`, process.execPath, '-e', ECHO, String(port), address];
    const child = spawn('nsenter', args, { stdio: ['ignore', 'pipe', 'inherit'] });
    listeners.push(child);
    await once(child.stdout, 'data');
  };
  const get = async (seconds: number, namespace: string, url: string, more: readonly string[]) => {
    const args = [`--net=${namespace}`, 'curl', '-s', '--max-time', String(seconds), ...more, url];
    return (await runHostCommand('nsenter', args, { lenient: true })) || undefined;
  };
  const fetchFrom = (namespace: string, url: string, ...more: string[]): Promise<string | undefined> =>
    get(10, namespace, url, more);
  /** Like `fetchFrom`, with a short timeout, for requests that should be dropped. */
  const refusedFrom = (namespace: string, url: string, ...more: string[]): Promise<string | undefined> =>
    get(0.7, namespace, url, more);
  const withIngress = (...ingress: NetworkModel['securityGroups'][number]['ingress']): NetworkModel =>
    model({
      securityGroups: [{ id: 'sg-one', vpcId: 'vpc-one', ingress, egress: [allTraffic('0.0.0.0/0')] }],
    });

  before(async () => {
    network = await openNetwork(settings(ADDRESSES));
    await network.apply(model());
    await Promise.all(['a', 'b', 'c'].map((name) => listen(at(name), 80)));
    await runHostCommand('nsenter', [`--net=${at('b')}`, 'ip', 'addr', 'add', `${POD}/32`, 'dev', 'lo']);
  });
  after(async () => {
    for (const child of listeners) child.kill('SIGKILL');
    await network.destroy();
    assert.deepEqual(await listNetworkNamespaces(ADDRESSES.index), []);
    assert.equal(await succeeds(HOST_NAMESPACE, ['ip', 'link', 'show', `zw${ADDRESSES.index}`]), false);
  });

  // https://docs.aws.amazon.com/vpc/latest/userguide/vpc-security-groups.html
  test('security groups drop traffic that no rule allows, within and between subnets', async () => {
    await network.apply(model());
    assert.equal(await refusedFrom(at('a'), 'http://172.16.0.70'), undefined);
    assert.equal(await refusedFrom(at('b'), 'http://172.16.0.71'), undefined);
  });

  test('a network ACL applies its first matching entry to each packet that crosses the subnet boundary', async () => {
    const open = withIngress(allTraffic('0.0.0.0/0'));
    const withAcl = (...acl: AclEntryModel[]) =>
      network.apply({
        ...open,
        subnets: open.subnets.map((one) => (one.cidr.startsWith('172.16.0.64/') ? { ...one, acl } : one)),
      });
    const all = { egress: false, allows: true, cidr: '0.0.0.0/0', protocol: '-1' };
    const out = { ...all, egress: true };
    const web = { ...all, allows: false, protocol: '6', ports: '80-80' };
    await withAcl(all, web, out);
    assert.equal(await fetchFrom(at('a'), 'http://172.16.0.70'), '172.16.0.10');
    await withAcl(web, all, out);
    assert.equal(await refusedFrom(at('a'), 'http://172.16.0.70'), undefined);
    assert.equal(
      await fetchFrom(at('b'), 'http://172.16.0.71'),
      '172.16.0.70',
      'the ACL does not apply within the subnet',
    );
    await withAcl(all);
    assert.equal(await refusedFrom(at('a'), 'http://172.16.0.70'), undefined, 'the response is blocked');
  });

  // https://docs.aws.amazon.com/vpc/latest/userguide/security-group-rules.html
  test('a rule that names a group admits its members, and replies pass', async () => {
    await network.apply(withIngress(tcp(80, { securityGroupId: 'sg-one' })));
    assert.equal(await fetchFrom(at('a'), 'http://172.16.0.70'), '172.16.0.10');
    assert.equal(await fetchFrom(at('b'), 'http://172.16.0.71'), '172.16.0.70');
    assert.equal(await refusedFrom(HOST_NAMESPACE, 'http://198.19.30.10'), undefined);
  });

  test('the sender’s egress rules apply too', async () => {
    const open = withIngress(tcp(80, { cidr: '0.0.0.0/0' })).securityGroups[0];
    assert.ok(open);
    await network.apply(model({ securityGroups: [{ ...open, egress: [allTraffic('172.16.0.70/32')] }] }));
    assert.equal(await fetchFrom(at('a'), 'http://172.16.0.70'), '172.16.0.10');
    assert.equal(await refusedFrom(at('a'), 'http://172.16.0.71'), undefined);
  });

  // https://docs.aws.amazon.com/vpc/latest/userguide/vpc-eips.html
  test('the host reaches a machine only through its Elastic IP', async () => {
    await network.apply(withIngress(tcp(80, { cidr: '0.0.0.0/0' })));
    assert.equal(await fetchFrom(HOST_NAMESPACE, 'http://198.19.30.10'), ADDRESSES.computer);
    assert.equal(await refusedFrom(HOST_NAMESPACE, 'http://198.19.30.11'), undefined);
    // The private address is not reachable from the internet namespace either.
    assert.equal(await refusedFrom(network.internetNamespace(), 'http://172.16.0.10'), undefined);
    const route = await runHostCommand('ip', ['route', 'get', '172.16.0.10'], { lenient: true });
    assert.doesNotMatch(route, new RegExp(`zw${ADDRESSES.index}`));
  });

  test('another host on the same network cannot reach the sandbox', async () => {
    const { index, computer } = ADDRESSES;
    const stranger = `zw${index}-stranger`;
    const here = `zws${index}h`;
    const there = `zws${index}t`;
    for (const command of [
      `netns add ${stranger}`,
      `link add ${here} type veth peer name ${there} netns ${stranger}`,
      `addr add 203.0.113.1/24 dev ${here}`,
      `link set ${here} up`,
      `-n ${stranger} addr add 203.0.113.2/24 dev ${there}`,
      `-n ${stranger} link set ${there} up`,
      `-n ${stranger} route add ${computer} via 203.0.113.1`,
    ])
      await runHostCommand('ip', command.split(' '));
    const served = createServer((_, response) => response.end('ours'));
    try {
      served.listen(0, '0.0.0.0');
      await once(served, 'listening');
      const { port } = served.address() as { port: number };
      const namespace = namespacePath(stranger);
      assert.equal(await fetchFrom(namespace, `http://203.0.113.1:${port}`), 'ours');
      assert.equal(await refusedFrom(namespace, `http://${computer}:${port}`), undefined);
    } finally {
      served.close();
      await runHostCommand('ip', ['link', 'del', here]);
      await runHostCommand('ip', ['netns', 'del', stranger]);
    }
  });

  test('a machine reaches the AWS API proxy from its Elastic IP, and no other port of the host', async () => {
    const served = createServer((request, response) => response.end(request.socket.remoteAddress));
    const { port } = settings(ADDRESSES).awsEndpoint;
    served.listen(port, ADDRESSES.computer);
    await once(served, 'listening');
    await network.apply(model());
    assert.equal(await fetchFrom(at('a'), 'http://198.18.255.1'), '198.19.30.10');
    assert.equal(await refusedFrom(at('a'), `http://${ADDRESSES.computer}:${port}`), undefined);
    assert.equal(
      await refusedFrom(at('b'), 'http://198.18.255.1'),
      undefined,
      'the private subnet has no default route',
    );
    served.close();
  });

  test('no packet leaves the sandbox, although machines have a route to the internet gateway', async () => {
    const outside = '203.0.113.7';
    const received = (): number =>
      Number(readFileSync(`/sys/class/net/zw${ADDRESSES.index}/statistics/rx_packets`, 'utf8'));
    await runHostCommand('ip', ['addr', 'add', `${outside}/32`, 'dev', 'lo']);
    try {
      await listen(HOST_NAMESPACE, 8099, outside);
      await network.apply(model());
      assert.equal(await fetchFrom(HOST_NAMESPACE, `http://${outside}:8099`), outside);
      const before = received();
      assert.equal(await refusedFrom(at('a'), `http://${outside}:8099`), undefined);
      assert.equal(received(), before);
    } finally {
      await runHostCommand('ip', ['addr', 'del', `${outside}/32`, 'dev', 'lo']);
    }
  });

  // https://docs.aws.amazon.com/vpc/latest/userguide/vpc-nat-gateway.html
  test('the private network needs a route and an egress rule; an internet gateway does not lead there', async () => {
    const url = 'http://10.254.0.9:5432';
    await listen(network.internetNamespace(), 5432, '10.254.0.9');
    const routes = [{ destination: '10.254.0.0/16', target: { kind: 'private-network' } as const }];
    const routeTables = [model().routeTables[0], { id: 'rtb-private', vpcId: 'vpc-one', routes }];
    await network.apply(model({ routeTables }));
    assert.notEqual(await fetchFrom(at('b'), url), undefined);
    assert.equal(await refusedFrom(at('a'), url), undefined);
    await network.apply(
      model({ routeTables, securityGroups: [{ id: 'sg-one', vpcId: 'vpc-one', ingress: [], egress: [] }] }),
    );
    assert.equal(await refusedFrom(at('b'), url), undefined);
    await network.apply(model());
    assert.equal(await refusedFrom(at('b'), url), undefined);
  });

  test('a NAT gateway translates to its public address once it is available', async () => {
    const gateway = {
      id: 'nat-one',
      subnetId: 'subnet-public',
      privateIp: '172.16.0.5',
      publicIp: '198.19.30.20',
    };
    const routes = [{ destination: '0.0.0.0/0', target: { kind: 'nat-gateway', id: 'nat-one' } as const }];
    const routeTables = [...model().routeTables.slice(0, 1), { id: 'rtb-private', vpcId: 'vpc-one', routes }];
    const open = { ...withIngress(tcp(80, { cidr: '0.0.0.0/0' })), routeTables };
    await network.apply({ ...open, natGateways: [{ ...gateway, available: false }] });
    assert.equal(await refusedFrom(at('b'), 'http://198.19.30.10'), undefined);
    await network.apply({ ...open, natGateways: [{ ...gateway, available: true }] });
    assert.equal(await fetchFrom(at('b'), 'http://198.19.30.10'), '198.19.30.20');
    assert.equal(
      await refusedFrom(HOST_NAMESPACE, 'http://198.19.30.20'),
      undefined,
      'the gateway accepts no inbound connections',
    );
    await network.apply(open);
    assert.equal(await refusedFrom(at('b'), 'http://198.19.30.10'), undefined);
  });

  test('pod traffic is masqueraded when it leaves the zone, and keeps the pod’s address inside it', async () => {
    const gateway = { id: 'nat-one', subnetId: 'subnet-public', privateIp: '172.16.0.5', available: true };
    const natGateways = [{ ...gateway, publicIp: '198.19.30.20' }];
    const routes = [
      { destination: '0.0.0.0/0', target: { kind: 'nat-gateway', id: 'nat-one' } as const },
      { destination: '10.200.1.0/24', target: { kind: 'interface', id: 'eni-b' } as const },
    ];
    const routeTables = [...model().routeTables.slice(0, 1), { id: 'rtb-private', vpcId: 'vpc-one', routes }];
    const open = withIngress(tcp(80, { cidr: '0.0.0.0/0' }));
    const unchecked = networkInterface('b', '172.16.0.70', 'subnet-private', { sourceDestCheck: false });
    const interfaces = open.interfaces.map((each) => (each.id === 'eni-b' ? unchecked : each));
    await network.apply({ ...open, interfaces, routeTables, natGateways });
    const fromPod = ['--interface', POD];
    assert.equal(await refusedFrom(at('b'), 'http://198.19.30.10', ...fromPod), undefined);
    const config = machineConfig('worker');
    const cluster = { ...config.cluster, podCidr: '10.200.0.0/16', nodePodCidr: '10.200.1.0/24' };
    const rules = egressRules(machineConfigSchema.parse({ ...config, cluster }), nodeFacts()).text;
    for (const _again of [1, 2])
      await runHostCommand('nsenter', [`--net=${at('b')}`, 'nft', '-f', '-'], { input: rules });
    assert.equal(await fetchFrom(at('b'), 'http://198.19.30.10', ...fromPod), '198.19.30.20');
    assert.equal(await fetchFrom(at('b'), 'http://172.16.0.71', ...fromPod), POD);
    await runHostCommand('nsenter', [`--net=${at('b')}`, 'nft', 'delete', 'table', 'ip', 'zonewright']);
  });

  // https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_ModifyNetworkInterfaceAttribute.html: SourceDestCheck
  test('a pod CIDR is routed through its interface once the source/destination check is off', async () => {
    const routes = [{ destination: '10.200.1.0/24', target: { kind: 'interface', id: 'eni-b' } as const }];
    const routeTables = ['rtb-public', 'rtb-private'].map((id) => ({ id, vpcId: 'vpc-one', routes }));
    const open = { ...withIngress(tcp(80, { cidr: '0.0.0.0/0' })), routeTables };
    await network.apply(open);
    assert.equal(await refusedFrom(at('a'), `http://${POD}`), undefined);
    assert.equal(await refusedFrom(at('b'), 'http://172.16.0.71', '--interface', POD), undefined);
    const unchecked = networkInterface('b', '172.16.0.70', 'subnet-private', { sourceDestCheck: false });
    const interfaces = open.interfaces.map((each) => (each.id === 'eni-b' ? unchecked : each));
    await network.apply({ ...open, interfaces });
    assert.equal(await fetchFrom(at('a'), `http://${POD}`), '172.16.0.10');
    assert.equal(await fetchFrom(at('c'), `http://${POD}`), '172.16.0.71', 'within one subnet too');
    assert.equal(await fetchFrom(at('b'), 'http://172.16.0.71', '--interface', POD), POD);
  });

  // https://docs.aws.amazon.com/vpc/latest/userguide/how-it-works.html
  test('another VPC is reached by Elastic IPs only', async () => {
    const one = withIngress(tcp(80, { cidr: '0.0.0.0/0' }));
    const two = {
      vpcs: [{ id: 'vpc-two', cidrs: ['172.16.2.0/24'], internetGateway: true }],
      subnets: [{ id: 'subnet-two', vpcId: 'vpc-two', cidr: '172.16.2.0/24', routeTableId: 'rtb-two' }],
      routeTables: [{ ...one.routeTables[0]!, id: 'rtb-two', vpcId: 'vpc-two' }],
      securityGroups: [{ ...one.securityGroups[0]!, id: 'sg-two', vpcId: 'vpc-two' }],
      interfaces: [
        networkInterface('z', '172.16.2.10', 'subnet-two', {
          vpcId: 'vpc-two',
          securityGroupIds: ['sg-two'],
          publicIp: '198.19.30.30',
        }),
      ],
    };
    await network.apply({
      vpcs: [...one.vpcs, ...two.vpcs],
      subnets: [...one.subnets, ...two.subnets],
      routeTables: [...one.routeTables, ...two.routeTables],
      securityGroups: [...one.securityGroups, ...two.securityGroups],
      interfaces: [...one.interfaces, ...two.interfaces],
      natGateways: [],
    });
    assert.equal(await refusedFrom(at('z'), 'http://172.16.0.10'), undefined);
    assert.equal(await fetchFrom(at('z'), 'http://198.19.30.10'), '198.19.30.30');
    await network.apply(one);
    assert.equal((await listNetworkNamespaces(ADDRESSES.index)).includes('zw15-vpc-two'), false);
  });

  // https://docs.aws.amazon.com/vpc/latest/userguide/AmazonDNS-concepts.html
  test('the resolver responds at 169.254.169.253 and the VPC base + 2, regardless of security groups', async () => {
    const script = `const s = require('dgram').createSocket('udp4');
      s.on('message', (m, r) => s.send('answer', r.port, r.address)).bind(53, '198.18.255.54', () => console.log('up'))`;
    const child = spawn('nsenter', [`--net=${network.internetNamespace()}`, process.execPath, '-e', script]);
    listeners.push(child);
    await once(child.stdout, 'data');
    await network.apply(
      model({ securityGroups: [{ id: 'sg-one', vpcId: 'vpc-one', ingress: [], egress: [] }] }),
    );
    const queryScript = `const s = require('dgram').createSocket('udp4'); s.send('?', 53, process.argv[1]);
      s.on('message', (m) => { console.log(String(m)); process.exit() }); setTimeout(() => process.exit(1), 700)`;
    for (const address of ['169.254.169.253', '172.16.0.2']) {
      assert.ok(await succeeds(at('b'), [process.execPath, '-e', queryScript, address], 3), address);
    }
    assert.equal(await succeeds(at('a'), [process.execPath, '-e', queryScript, '198.18.255.54'], 3), false);
  });

  test('name servers can be bound to any address of their block', async () => {
    await network.apply(model());
    await listen(network.internetNamespace(), 53, '198.19.31.77');
    await listen(network.internetNamespace(), 53, ROOT_NAME_SERVER_ADDRESS);
    assert.equal(await fetchFrom(HOST_NAMESPACE, 'http://198.19.31.77:53'), ADDRESSES.computer);
    assert.equal(await fetchFrom(at('a'), `http://${ROOT_NAME_SERVER_ADDRESS}:53`), '198.19.30.10');
  });

  test('a link that is down drops packets until it is set up again, even if the model changes', async () => {
    const open = withIngress(tcp(80, { cidr: '0.0.0.0/0' }));
    await network.apply(open);
    await network.setLink('eni-b', false);
    assert.equal(await refusedFrom(at('a'), 'http://172.16.0.70'), undefined);
    await network.apply({
      ...open,
      interfaces: [...open.interfaces, networkInterface('d', '172.16.0.72', 'subnet-private')],
    });
    assert.equal(await refusedFrom(at('a'), 'http://172.16.0.70'), undefined);
    await network.setLink('eni-b', true);
    assert.equal(await fetchFrom(at('a'), 'http://172.16.0.70'), '172.16.0.10');
  });

  test('a deleted interface leaves no namespace, link or rule', async () => {
    await network.apply(model({ interfaces: model().interfaces.slice(0, 2) }));
    assert.equal((await listNetworkNamespaces(ADDRESSES.index)).includes('zw15-eni-c'), false);
    const links = await runHostCommand('ip', ['-n', 'zw15-vpc-one', '-br', 'link']);
    assert.match(links, /e-eni-b/);
    assert.doesNotMatch(links, /e-eni-[cd]/);
    const rules = await runHostCommand('ip', ['-n', 'zw15-vpc-one', 'rule']);
    assert.doesNotMatch(rules, /detached/);
  });

  test('the previous model stays in effect if a new one cannot be applied', async () => {
    const open = withIngress(tcp(80, { cidr: '0.0.0.0/0' }));
    await network.apply(open);
    const wrong = networkInterface('e', '172.16.0.73', 'subnet-private', { macAddress: 'not-an-address' });
    await assert.rejects(network.apply({ ...open, interfaces: [...open.interfaces, wrong] }), CommandError);
    const bad = { ...open.securityGroups[0]!, ingress: [tcp(80, { cidr: 'nonsense' })] };
    await assert.rejects(
      network.apply({ ...open, interfaces: open.interfaces.slice(0, 2), securityGroups: [bad] }),
      CommandError,
    );
    assert.equal(await fetchFrom(at('a'), 'http://172.16.0.70'), '172.16.0.10');
    const right = networkInterface('e', '172.16.0.73', 'subnet-private');
    await network.apply({ ...open, interfaces: [...open.interfaces, right] });
    assert.ok(await succeeds(at('e'), ['ip', 'route', 'get', '172.16.0.70']));
  });

  test('a renewed machine namespace has none of its old links', async () => {
    await network.apply(withIngress(tcp(80, { cidr: '0.0.0.0/0' })));
    await runHostCommand('nsenter', [`--net=${at('c')}`, 'ip', 'link', 'add', 'left0', 'type', 'bridge']);
    await network.renewMachine?.('eni-c');
    assert.equal(await succeeds(at('c'), ['ip', 'link', 'show', 'left0']), false);
    assert.equal(await fetchFrom(at('c'), 'http://172.16.0.70'), '172.16.0.71');
  });

  test('reopening the network removes the previous owner’s namespaces', async () => {
    network = await openNetwork(settings(ADDRESSES));
    assert.deepEqual(await listNetworkNamespaces(ADDRESSES.index), ['zw15-inet']);
    assert.equal(network.internetNamespace(), namespacePath('zw15-inet'));
  });
});
