/**
 * On machines: a release that clients cannot reach is not committed, a zone heals without the control plane or its border,
 * and a node that shuts down stops its pods gracefully.
 */
import assert from 'node:assert/strict';
import type { V1Pod, V1PodList } from '@kubernetes/client-node';
import { after, before, suite, test } from 'node:test';
import { stringify } from 'yaml';
import { awsProxy, good, run, sandbox, until } from '../system/cli.ts';
import { inside, kubectl, machinesOf, powerCut, powerOn, reboot } from '../system/machines.ts';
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
      secrets: ['solo-token'],
      service_credentials: [{ name: 'solo' }],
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
    await good('secret', 'set', 'solo-token', '--file', zone.write('token', 'open sesame'));
    await good(...applyArguments('0.0.0.0'));
  });
  after(() => zone.waitUntilHealthy());

  test('keeps its version if the next one listens only on loopback', async () => {
    const { code, stdout, stderr } = await run(...applyArguments('127.0.0.1'));
    assert.match(stdout + stderr, /cannot\s+connect\s+to\s+solo@2:\s+Connection\s+refused/);
    assert.deepEqual([code, await answer()], [1, 'solo-g1-1']);
  });

  test('a node that reboots takes a pod out of its Service, runs its hooks and waits for it', async (t) => {
    const border = await zone.machine('border-0');
    const worker = await zone.machine('worker-0');
    const container = (name: string, script: string, preStop: object) => ({
      name,
      image: 'zonewright.dev/busybox:1',
      command: ['/bin/sh', '-c', `${script} & wait`],
      lifecycle: { preStop },
      volumeMounts: [{ name: 'notes', mountPath: '/notes' }],
    });
    const containers = [
      container('slow', `trap 'sleep 15; echo finished >> /notes/log; exit' TERM; sleep 1d`, {
        exec: { command: ['/bin/sh', '-c', 'echo hook >> /notes/log'] },
      }),
      container('web', 'trap exit TERM; httpd -f -vv -p 8080 -h /notes 2>> /notes/requests', {
        httpGet: { port: 8080, path: '/quit' },
      }),
    ];
    const spec = {
      nodeName: `${worker.id}.worker.zone.local`,
      containers,
      volumes: [{ name: 'notes', emptyDir: {} }],
    };
    await kubectl(border, 'run', 'slow', '--image=none', `--overrides=${JSON.stringify({ spec })}`);
    t.after(() => kubectl(border, 'delete', 'pod/slow', 'service/slow', '--now', '--ignore-not-found'));
    await kubectl(border, 'expose', 'pod', 'slow', '--port=8080');
    const ready = 'jsonpath={.items[*].endpoints[*].conditions.ready}';
    const waitForEndpoint = (wanted: string) =>
      until(`the endpoint's readiness to be ${wanted}`, 120, async () => {
        const found = await kubectl(
          border,
          'get',
          'endpointslices',
          '-l',
          'kubernetes.io/service-name=slow',
          '-o',
          ready,
        );
        return found.trim() === wanted;
      });
    await waitForEndpoint('true');
    const { metadata } = JSON.parse(await kubectl(border, 'get', 'pod', 'slow', '-o', 'json')) as V1Pod;
    const notes = (name: string) =>
      inside(
        worker,
        'cat',
        `/var/lib/kubelet/pods/${metadata?.uid}/volumes/kubernetes.io~empty-dir/notes/${name}`,
      );

    await reboot([worker]);
    await waitForEndpoint('false');
    assert.doesNotMatch(await notes('log').catch(() => ''), /finished/);
    assert.match(await inside(worker, 'ps', '-eo', 'args'), /stop-pods\.mjs/);
    await waitForEndpoint('true');
    t.diagnostic(await inside(worker, 'journalctl', '-u', 'zonewright-pods', '--no-pager'));
    assert.equal((await notes('log')).trim(), 'hook\nfinished');
    assert.match(await notes('requests'), /url:\/quit/);
    await until('the service to answer', 120, async () => (await answer()) === 'solo-g1-1', 2_000);
  });

  test('leaves a partitioned node with its secrets while the control plane and the border are down, and stops there when it returns', async (t) => {
    const machines = await machinesOf(zone.name);
    const border = machines.get('border-0')!;
    const director = machines.get('director-0')!;
    const asController = ['kubectl', '--kubeconfig=/etc/kubernetes/controller-manager.kubeconfig'];
    const pod = async () =>
      (JSON.parse(await inside(director, ...asController, 'get', 'pods', '-o', 'json')) as V1PodList)
        .items[0]!;
    const { spec } = await pod();
    const lost = [...machines.values()].find(({ id }) => spec?.nodeName?.startsWith(id))!;
    const runsOnLostNode = async () => (await inside(lost, 'ps', '-eo', 'args')).includes('-p 0.0.0.0:8080');
    const standby = ['worker-0', 'worker-1'].map((name) => machines.get(name)!).find((one) => one !== lost)!;
    const secretsOnStandby = () =>
      inside(standby, 'sh', '-c', 'cat /run/zonewright/secrets/solo/*/*/solo-token 2> /dev/null || true');
    await until('the other node to be on standby', 120, async () => {
      const log = await inside(standby, 'journalctl', '-u', 'zonewright-credentials', '-o', 'cat');
      return (
        /secrets of solo are on standby/.test(log) && /installed certificate solo\.\w+\.server/.test(log)
      );
    });
    assert.equal(await secretsOnStandby(), '');
    // The default is five minutes.
    const tolerations = spec?.tolerations?.map(({ key, operator, effect }) => ({
      key,
      operator,
      effect,
      tolerationSeconds: 5,
    }));
    await kubectl(border, 'patch', 'pod', 'solo-g1-1', '-p', JSON.stringify({ spec: { tolerations } }));

    const controlPlane = sandbox().processes.filter(({ name }) => ['temporal', 'workers'].includes(name));
    assert.equal(controlPlane.length, 2);
    await powerCut(border);
    for (const { pid } of controlPlane) process.kill(pid, 'SIGSTOP');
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
      assert.equal((await secretsOnStandby()).trim(), 'open sesame');
    } finally {
      for (const { pid } of controlPlane) process.kill(pid, 'SIGCONT');
      await awsProxy().links([lost.id], true);
      await powerOn(border);
    }
    await until('the old instance to stop', 240, async () => !(await runsOnLostNode()), 2_000);
    await until('the service to answer', 240, async () => (await answer()) === 'solo-g1-1', 2_000);
  });
});
