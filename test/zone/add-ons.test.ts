/** Creates a zone with real controllers, installed from their upstream charts and running under the zone's IAM roles. */
import { DescribeNetworkInterfacesCommand } from '@aws-sdk/client-ec2';
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { loadContext } from '../../connections/contexts.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { adminKubeconfig, inside, kubectl, withEc2, type Machine } from '../system/machines.ts';
import { awsProxy, good, root, until } from '../system/cli.ts';
import { skipWithout } from '../optional-tools.ts';
import { sandboxAddOns, importImages, DIARY } from './add-ons.ts';
import { textIn } from './history-text.ts';
import { OwnZone } from './own-zone.ts';
import { sharedSandbox } from './shared-zone.ts';

const skip = await skipWithout('add-ons', 'metrics-server', 'helm');
const PASSWORD = 'correct-horse-battery-staple';
const LARGE_BYTES = 200_000;

suite('a zone with the add-ons of the examples', { skip, timeout: 3_600_000 }, () => {
  const zone = new OwnZone(13);
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-add-ons-'));
  let border: Machine;
  let worker: Machine;
  const workers: string[] = [];
  const runKubectl = (words: string) => kubectl(border, ...words.split(' '));
  const apply = async (...items: object[]) =>
    inside(
      border,
      'sh',
      '-c',
      `echo "$0" | kubectl --kubeconfig ${await adminKubeconfig(border)} apply -f -`,
      JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
    );
  const waitForField = (object: string, path: string) =>
    until(
      `${path} of ${object}`,
      180,
      async () => (await runKubectl(`get ${object} -o jsonpath={${path}}`)) || undefined,
      2_000,
    );
  // Shorter than the six minutes after which Kubernetes force-detaches a volume from a node.
  const inDiary = async (script: string) => {
    await until('the pod of the volume', 300, () => runKubectl('exec diary-0 -- echo runs'), 2_000);
    return kubectl(border, 'exec', 'diary-0', '--', 'sh', '-c', script);
  };
  const clusterOwnedKinds = async () =>
    (await awsProxy().inventory())
      .filter(({ tags }) => tags[`kubernetes.io/cluster/${zone.domain}`] === 'owned')
      .map(({ kind }) => kind)
      .toSorted();

  before(async () => {
    await sharedSandbox();
    const greeter = (name: string, namespace: string) => ({
      name,
      namespace,
      chart: join(root, 'examples/resources/greeter'),
      values: { greeting: name },
    });
    const items = [
      { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'login' }, stringData: { password: PASSWORD } },
      {
        apiVersion: 'v1',
        kind: 'ConfigMap',
        metadata: { name: 'large' },
        data: { text: 'x'.repeat(LARGE_BYTES) },
      },
    ];
    writeFileSync(join(folder, 'data.json'), JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
    const resources = [
      { name: 'data', path: join(folder, 'data.json') },
      ...(await sandboxAddOns(zone.domain, folder)),
      { name: 'web', path: join(root, 'examples/resources/team-web.yaml') },
      greeter('closed', 'web'),
      greeter('friend', 'web'),
      greeter('open', 'default'),
    ];
    [worker] = await Promise.all([importImages(zone, 'worker-0'), zone.create({ resources })]);
    workers.push(worker.id);
    border = await zone.machine('border-0');
  });
  after(() => rmSync(folder, { recursive: true }));

  test('a Secret and a large ConfigMap arrive, and neither is in the history', async (t) => {
    const encoded = Buffer.from(PASSWORD).toString('base64');
    assert.equal(await waitForField('secret login', '.data.password'), encoded);
    assert.equal((await waitForField('configmap large', '.data.text')).length, LARGE_BYTES);
    const client = await connectTemporal(loadContext('sandbox'));
    t.after(() => client.connection.close());
    const history = textIn(await client.workflow.getHandle(`create-${zone.name}`).fetchHistory());
    assert.ok(history.includes(zone.domain));
    for (const text of [PASSWORD, encoded, 'x'.repeat(1_000)]) assert.ok(!history.includes(text), text);
  });

  test('the dashboard is ready, and shows nodes and pods but no Secrets', async () => {
    assert.equal(
      await runKubectl('get -n dashboard deploy/dashboard -o jsonpath={.status.readyReplicas}'),
      '1',
    );
    // The port-forward runs until the border is destroyed.
    void runKubectl('port-forward -n dashboard service/dashboard 8099:80').catch(() => '');
    const curl = 'curl -sS --retry 6 --retry-connrefused localhost:8099/clusters/local';
    const page = (path: string) => inside(border, ...`${curl}/${path}`.split(' '));
    assert.match(await page('nodes'), new RegExp(`/nodes/${worker.id}`));
    assert.ok(
      (await page('namespaces/web/pods')).includes(
        await waitForField('pods -n web', '.items[0].metadata.name'),
      ),
    );
    assert.match(await page('namespaces/kube-system/secrets'), /forbidden/i);
  });

  test('metrics-server serves node metrics from kubelets whose certificates it verified', async () => {
    assert.match(
      await until('metrics', 120, () => runKubectl('top nodes'), 3_000),
      new RegExp(`${worker.id}\\S+ +\\d+m`),
    );
  });

  const fetchFromPod = (pod: string, url: string) => runKubectl(`exec ${pod} -- timeout 5 wget -qO- ${url}`);
  const addressOf = (pods: string) => waitForField(`pods ${pods}`, '.items[0].status.podIP');

  test("a network policy admits only pods of its namespace, and the dashboard's admits none", async () => {
    const closed = await addressOf('-n web -l app=closed');
    const dashboard = await addressOf('-n dashboard');
    assert.equal(await fetchFromPod('-n web deploy/friend', `http://${closed}:8080/`), 'closed\n');
    await assert.rejects(fetchFromPod('deploy/open', `http://${closed}:8080/`), /exit code 143/);
    await assert.rejects(fetchFromPod('deploy/open', `http://${dashboard}:8080/health`), /exit code 143/);
  });

  test('a Service gets a working load balancer, which is not reported as drift', async () => {
    await apply({
      apiVersion: 'v1',
      kind: 'Service',
      metadata: { name: 'shop', annotations: { 'service.beta.kubernetes.io/aws-load-balancer-type': 'nlb' } },
      spec: { type: 'LoadBalancer', selector: { app: 'open' }, ports: [{ port: 80, targetPort: 8080 }] },
    });
    await waitForField('service shop', '.status.loadBalancer.ingress[0].hostname');
    const { NetworkInterfaces = [] } = await withEc2((ec2) =>
      ec2.send(new DescribeNetworkInterfacesCommand({})),
    );
    const address = NetworkInterfaces.find((one) => one.InterfaceType === 'network_load_balancer')
      ?.Association?.PublicIp;
    const answer = await until('the load balancer to respond', 60, () =>
      fetch(`http://${address}/`, { signal: AbortSignal.timeout(5_000) }),
    );
    assert.equal(await answer.text(), 'open\n');
    assert.match((await good('zone', 'drift', zone.name)).stdout, /matches its zone manifest/);
  });

  test('a pod writes to an EBS volume, and its replacement reads the data', async () => {
    await apply(...DIARY);
    assert.match(await inDiary('grep /data /proc/mounts'), /^\/dev\/nvme1n1 \/data ext4 rw/);
    await inDiary('echo first >/data/page');
    await runKubectl('delete pod diary-0');
    assert.equal(await inDiary('cat /data/page'), 'first\n');
  });

  test('the volume follows its pod when the worker node is replaced', async () => {
    await inDiary('echo second >>/data/page');
    [worker] = await Promise.all([
      importImages(zone, 'worker-3'),
      good('node', 'replace', zone.name, 'worker-0', '--yes', '--on-failure', 'keep'),
    ]);
    workers.push(worker.id);
    assert.equal(await inDiary('cat /data/page'), 'first\nsecond\n');
    assert.match(await waitForField('pod diary-0', '.spec.nodeName'), new RegExp(worker.id));
  });

  test('destroying the zone has the controllers delete the load balancer and the mounted volume', async (t) => {
    assert.match(await inside(worker, 'cat', '/proc/mounts'), /^\/dev\/nvme1n1 /m);
    assert.deepEqual(await clusterOwnedKinds(), ['loadbalancer', 'targetgroup', 'volume']);
    await zone.destroy();
    assert.deepEqual(await clusterOwnedKinds(), []);
    const calls = (await awsProxy().calls()).filter(
      ({ identity, service }) => service !== 's3' && workers.some((id) => identity?.endsWith(id)),
    );
    const [deletion, ...repeats] = calls.filter(({ action }) => action === 'DeleteVolume');
    assert.equal(deletion?.status, 200);
    t.diagnostic(
      `statuses of repeated deletions: ${repeats.map(({ status }) => status).join(', ') || 'none'}`,
    );
    // The provisioner can ask twice. EC2 denies the repeat, because a deleted volume no longer has the zone's tag.
    const refused = calls
      .filter((call) => call.status === 403 && !repeats.includes(call))
      .map(({ action }) => action);
    // The driver probes volume limits with a dry run that lacks the zone's tag, and falls back to a built-in table.
    assert.deepEqual(refused, ['CreateVolume']);
  });
});
