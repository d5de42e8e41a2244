/** A zone that begins with real controllers, by the charts of their projects and under the roles that it gives them. */
import { DescribeNetworkInterfacesCommand } from '@aws-sdk/client-ec2';
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { RECREATABLE_ANNOTATION } from '../../domain/zone/cluster-made.ts';
import { run } from '../../sandbox/network/commands.ts';
import { obtain } from '../../sandbox/toolchain/index.ts';
import { entering, inside, kubectl, withEc2, type Machine } from '../system/machines.ts';
import { front, good, root, until } from '../system/person.ts';
import { addOnsOf, askDriver } from './add-ons.ts';
import { OwnZone } from './own-zone.ts';

suite('a zone with policies, metrics, a cloud controller and EBS', { timeout: 3_600_000 }, () => {
  const zone = new OwnZone(13);
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-add-ons-'));
  let border: Machine;
  let worker: Machine;
  const ask = (words: string) => kubectl(border, ...words.split(' '));
  const apply = (...items: object[]) =>
    inside(
      border,
      'sh',
      '-c',
      'echo "$0" | kubectl --kubeconfig /etc/zonewright/operator.kubeconfig apply -f -',
      JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
    );
  const said = (object: string, path: string) =>
    until(
      `${path} of ${object}`,
      180,
      async () => (await ask(`get ${object} -o jsonpath={${path}}`)) || undefined,
      2_000,
    );
  const madeByCluster = async () =>
    (await front().inventory())
      .filter(({ tags }) => tags[`kubernetes.io/cluster/${zone.domain}`] === 'owned')
      .map(({ kind }) => kind)
      .toSorted();

  before(async () => {
    const greeter = (name: string, namespace: string) => ({
      name,
      namespace,
      chart: join(root, 'examples/resources/greeter'),
      values: { greeting: name },
    });
    const resources = [
      ...(await addOnsOf(zone.domain, folder)),
      { name: 'web', path: join(root, 'examples/resources/team-web.yaml') },
      ...[greeter('closed', 'web'), greeter('friend', 'web'), greeter('open', 'default')],
    ];
    const images = await obtain('add-ons');
    const carry = async () => {
      worker = await zone.machine('worker-0');
      return run('sh', [
        '-c',
        'exec "$@" <"$0"',
        images,
        ...entering(worker, 'ctr', '-n', 'k8s.io', 'images', 'import', '-').flat(),
      ]);
    };
    await Promise.all([
      zone.create({ resources }),
      until('its worker to have the images', 1_200, carry, 3_000),
    ]);
    border = await zone.machine('border-0');
  });
  after(() => rmSync(folder, { recursive: true }));

  test('metrics of nodes are served, which were asked of kubelets that proved who they are', async () => {
    assert.match(
      await until('metrics', 120, () => ask('top nodes'), 3_000),
      new RegExp(`${worker.id}\\S+ +\\d+m`),
    );
  });

  test('a policy lets in pods of its namespace, and no other', async (t) => {
    const address = await said('pods -n web -l app=closed', '.items[0].status.podIP');
    const from = (pod: string) => ask(`exec ${pod} -- timeout 5 wget -qO- http://${address}:8080/`);
    const rules = await run('nsenter', [
      ...entering(worker)[1].slice(0, 2),
      '--net',
      'nft',
      'list',
      'ruleset',
    ]);
    if (!/\bqueue\b/.test(rules)) {
      t.diagnostic('this kernel has no NFT_QUEUE: the test leads packets to the controller, by iptables');
      assert.equal(await from('deploy/open'), 'closed\n');
      await inside(
        worker,
        ...`iptables -t mangle -A FORWARD -d ${address} -m conntrack --ctstate NEW -j NFQUEUE --queue-num 98`.split(
          ' ',
        ),
      );
    }
    assert.equal(await from('-n web deploy/friend'), 'closed\n');
    await assert.rejects(from('deploy/open'), /exit code 143/);
  });

  test('a Service gets a load balancer that answers, and that is no drift', async () => {
    await apply({
      apiVersion: 'v1',
      kind: 'Service',
      metadata: { name: 'shop', annotations: { 'service.beta.kubernetes.io/aws-load-balancer-type': 'nlb' } },
      spec: { type: 'LoadBalancer', selector: { app: 'open' }, ports: [{ port: 80, targetPort: 8080 }] },
    });
    await said('service shop', '.status.loadBalancer.ingress[0].hostname');
    const { NetworkInterfaces = [] } = await withEc2((ec2) =>
      ec2.send(new DescribeNetworkInterfacesCommand({})),
    );
    const address = NetworkInterfaces.find((one) => one.InterfaceType === 'network_load_balancer')
      ?.Association?.PublicIp;
    const answer = await until('it to answer', 60, () =>
      fetch(`http://${address}/`, { signal: AbortSignal.timeout(5_000) }),
    );
    assert.equal(await answer.text(), 'open\n');
    assert.match((await good('zone', 'drift', zone.name)).stdout, /is as its manifest says/);
  });

  test('a claim gets a volume, which the driver may attach and detach', async () => {
    const allowedTopologies = [
      { matchLabelExpressions: [{ key: 'topology.kubernetes.io/zone', values: ['us-east-1a'] }] },
    ];
    await apply(
      {
        apiVersion: 'storage.k8s.io/v1',
        kind: 'StorageClass',
        metadata: { name: 'ebs' },
        provisioner: 'ebs.csi.aws.com',
        allowedTopologies,
      },
      {
        apiVersion: 'v1',
        kind: 'PersistentVolumeClaim',
        metadata: { name: 'data', annotations: { [RECREATABLE_ANNOTATION]: 'true' } },
        spec: {
          storageClassName: 'ebs',
          accessModes: ['ReadWriteOnce'],
          resources: { requests: { storage: '1Gi' } },
        },
      },
    );
    const volume = await said('pv', '.items[0].spec.csi.volumeHandle');
    await askDriver(worker, folder, 'Publish', volume);
    const isThere = async () => (await inside(worker, 'ls', '/dev')).includes('nvme1n1');
    await until('the machine to have it', 10, isThere);
    await askDriver(worker, folder, 'Unpublish', volume);
    assert.equal(await isThere(), false);
  });

  test('both go with the zone, by their controllers', async () => {
    assert.deepEqual(await madeByCluster(), ['loadbalancer', 'targetgroup', 'volume']);
    await zone.destroy();
    assert.deepEqual(await madeByCluster(), []);
    const calls = (await front().calls()).filter(
      ({ identity, service }) => service !== 's3' && identity?.endsWith(worker.id),
    );
    const refused = calls.filter(({ status }) => status === 403).map(({ action }) => action);
    // A dry run without the zone's tag, by which the driver would learn limits that it also has a table of.
    assert.deepEqual(refused, ['CreateVolume']);
  });
});
