/** With a router on every node, containers reach services through their own node and do not need a border. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import type { DiscoveryState } from '../../domain/discovery/values.ts';
import { bootTime, inside, machinesOf, powerCut, powerOn, reboot, type Machine } from '../system/machines.ts';
import { good, json, root, until } from '../system/cli.ts';
import { StoryZone } from './stories.ts';

suite('a router on every node', { timeout: 1_200_000 }, () => {
  const zone = new StoryZone('optional settings');
  let machines: Map<string, Machine>;
  before(async () => {
    await zone.open({ 'workers.0.count': 2 });
    machines = await machinesOf(zone.name);
  });
  after(async () => {
    await powerOn(machines.get('border-0')!);
    await zone.waitUntilHealthy();
  });

  const routes = () => json<DiscoveryState>('service', 'routes', zone.name);
  /** Runs a Node.js program in a `web` container on a worker node, without going through the border. */
  async function inContainer(worker: string, program: string): Promise<string> {
    const machine = machines.get(worker)!;
    const find = `for pid in $(ctr -n k8s.io tasks ls | awk '$3 == "RUNNING" { print $2 }'); do
      if tr '\\0' '\\n' < /proc/$pid/environ | grep -qx ZONEWRIGHT_SERVICE=web; then echo $pid; exit; fi; done`;
    const pid = (await inside(machine, 'sh', '-c', find)).trim();
    const nsenter = ['nsenter', '-t', pid, '--net', '--mount'];
    return inside(machine, ...nsenter, '/usr/local/bin/node', '--eval', program);
  }
  const fetchInContainer = (worker: string, url: string) =>
    inContainer(worker, `fetch('${url}').then(async (answer) => console.log(await answer.text()))`);
  /** Sends requests to the node's router for `seconds`, and prints the numbers of sent and failed requests. */
  const runLoad = (worker: string, seconds: number): Promise<string> =>
    inContainer(
      worker,
      `let [sent, lost] = [0, 0];
       const ask = () => fetch('http://web.node.zone.local/', { headers: { connection: 'close' } });
       const isRight = async () => (await (await ask()).text()).startsWith('web v');
       (async () => {
         for (const end = Date.now() + ${seconds * 1_000}; Date.now() < end; sent++)
           if (!(await isRight().catch(() => false))) lost++;
         console.log(sent, lost);
       })();`,
    );

  test('containers reach services by the name of their own node, by host name and path', async (t) => {
    const file = join(root, 'examples/services.yml');
    await good('service', 'apply', file, '--zone', zone.name, '--yes', '--soak', '1s');
    assert.deepEqual((await routes()).nodeRouters, { count: 2, upToDate: 2, late: {} });
    for (const worker of ['worker-0', 'worker-1'])
      for (const url of ['http://web.node.zone.local/', 'http://node.zone.local/web/'])
        assert.match(await fetchInContainer(worker, url), /^web v1 web-g1-\d+$/m);
    const memory = `ps -eo rss=,args= | grep -E 'zonewright-router/haproxy.cfg|presence.mjs' | grep -v grep | cut -c-60`;
    t.diagnostic(`memory, KiB: ${await inside(machines.get('worker-0')!, 'sh', '-c', memory)}`);
  });

  test('a worker node that shuts down stops its pods before its router', async () => {
    const worker = machines.get('worker-1')!;
    const units = ['zonewright-pods', 'zonewright-node-router'];
    const before = await bootTime(worker);
    await reboot([worker]);
    await until('the worker to be up', 120, async () => {
      const now = await bootTime(worker).catch(() => before);
      return (
        now !== before && (await inside(worker, 'systemctl', 'is-active', units[1]!)).trim() === 'active'
      );
    });
    const log = await inside(worker, 'journalctl', '--no-pager', '-o', 'cat', '_PID=1');
    const [pods = 0, router = 0] = units.map((unit) => log.lastIndexOf(`${unit}.service: Deactivated`));
    assert.ok(pods > 0 && router > pods, log.slice(-2_000));
    const isBack = async () => (await routes()).nodeRouters?.upToDate === 2;
    await until('its router to route again', 120, isBack);
  });

  test('no request inside the zone fails when the only border loses power', async (t) => {
    const load = runLoad('worker-0', 20);
    await powerCut(machines.get('border-0')!);
    const [sent = 0, lost] = (await load).trim().split(' ').map(Number);
    t.diagnostic(`${sent} requests, ${lost} lost`);
    assert.ok(sent > 20, `${sent} requests`);
    assert.equal(lost, 0);
  });
});
