/** On machines: a release that clients cannot reach is not committed, and a zone heals without Temporal or its border. */
import assert from 'node:assert/strict';
import type { V1PodList } from '@kubernetes/client-node';
import { after, before, suite, test } from 'node:test';
import { stringify } from 'yaml';
import { awsProxy, good, run, sandbox, until } from '../system/cli.ts';
import { inside, kubectl, machinesOf, powerCut, powerOn } from '../system/machines.ts';
import { StoryZone } from './stories.ts';

suite('a service with one instance', { timeout: 1_800_000 }, () => {
  const zone = new StoryZone('default settings');

  /** The routed container listens on `address`, and another container has the health check. */
  function applyArguments(address: string): string[] {
    const container = (name: string, host: string, port: number) => ({
      name,
      port,
      image: 'zonewright.dev/busybox:1',
      args: [
        '/bin/sh',
        '-c',
        `trap exit TERM; hostname > /tmp/index.html; httpd -f -h /tmp -p ${host}:${port} & wait`,
      ],
    });
    const solo = {
      num_instances: 1,
      public_endpoints: [{ name: 'solo', port: 8080, scheme: 'http' }],
      health: { port: 8081 },
      containers: [container('solo', address, 8080), container('health', '0.0.0.0', 8081)],
    };
    const file = zone.write('services.yml', stringify({ solo }));
    return [
      'service',
      'apply',
      file,
      '--zone',
      zone.name,
      '--yes',
      '--soak',
      '1s',
      '--on-failure',
      'roll-back',
    ];
  }

  async function answer(): Promise<string> {
    const { publicIp } = await zone.machine('border-0');
    return (
      await (await fetch(`http://${publicIp}/solo/`, { signal: AbortSignal.timeout(10_000) })).text()
    ).trim();
  }

  before(async () => {
    await zone.open({ 'workers.0.count': 2 });
    await good(...applyArguments('0.0.0.0'));
  });
  after(() => zone.waitUntilHealthy());

  test('keeps its version if the next one listens only on loopback', async () => {
    const { code, stdout, stderr } = await run(...applyArguments('127.0.0.1'));
    assert.match(stdout + stderr, /cannot\s+connect\s+to\s+solo@2:\s+Connection\s+refused/);
    assert.deepEqual([code, await answer()], [1, 'solo-g1-1']);
  });

  test('leaves a partitioned node while Temporal and the border are down, and stops there when it returns', async (t) => {
    const machines = await machinesOf(zone.name);
    const [border, director] = [machines.get('border-0')!, machines.get('director-0')!];
    const asController = ['kubectl', '--kubeconfig=/etc/kubernetes/controller-manager.kubeconfig'];
    const pod = async () =>
      (JSON.parse(await inside(director, ...asController, 'get', 'pods', '-o', 'json')) as V1PodList)
        .items[0]!;
    const { spec } = await pod();
    const lost = [...machines.values()].find(({ id }) => spec?.nodeName?.startsWith(id))!;
    const runsOnLostNode = async () => (await inside(lost, 'ps', '-eo', 'args')).includes('-p 0.0.0.0:8080');
    // The default is five minutes.
    const tolerations = spec?.tolerations?.map(({ key, operator, effect }) => ({
      key,
      operator,
      effect,
      tolerationSeconds: 5,
    }));
    await kubectl(border, 'patch', 'pod', 'solo-g1-1', '-p', JSON.stringify({ spec: { tolerations } }));

    const temporal = sandbox().processes.find(({ name }) => name === 'temporal')!;
    await powerCut(border);
    process.kill(temporal.pid, 'SIGSTOP');
    try {
      await awsProxy().links([lost.id], false);
      const since = Date.now();
      await until(
        'the instance to be ready on the other node',
        240,
        async () => {
          const moved = await pod();
          const isReady = moved.status?.conditions?.some(
            ({ type, status }) => type === 'Ready' && status === 'True',
          );
          return moved.spec?.nodeName !== spec?.nodeName && isReady;
        },
        2_000,
      );
      t.diagnostic(`ready elsewhere after ${Math.round((Date.now() - since) / 1_000)} s`);
      assert.equal(await runsOnLostNode(), true);
    } finally {
      process.kill(temporal.pid, 'SIGCONT');
      await awsProxy().links([lost.id], true);
      await powerOn(border);
    }
    await until('the old instance to stop', 240, async () => !(await runsOnLostNode()), 2_000);
    await until('the service to answer', 240, async () => (await answer()) === 'solo-g1-1', 2_000);
  });
});
