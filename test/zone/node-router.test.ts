/** With a router on every node, containers reach services through their own node and do not need a border. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, afterEach, before, suite, test } from 'node:test';
import type { DiscoveryState } from '../../domain/discovery/values.ts';
import { failuresFile } from '../../domain/machines/supervision.ts';
import type { ClusterHealth } from '../../domain/zone/state/health.ts';
import { eventually } from '../waiting.ts';
import { bootTime, inside, machinesOf, powerCut, powerOn, reboot, type Machine } from '../system/machines.ts';
import { good, json, root, run, until } from '../system/cli.ts';
import { signalUnits } from './mishaps.ts';
import { StoryZone } from './stories.ts';

suite('a router on every node', { timeout: 2_400_000 }, () => {
  const zone = new StoryZone('optional settings');
  let machines: Map<string, Machine>;
  before(async () => {
    await zone.open({ 'workers.0.count': 2, ingress: {} });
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

  suite('dead routers and ingress controllers', () => {
    type Unit = readonly [machine: string, unit: string];
    const AGENTS: readonly Unit[] = [
      ['border-0', 'zonewright-border-agent'],
      ['border-0', 'zonewright-ingress'],
      ['worker-0', 'zonewright-presence'],
    ];
    const ROUTERS: readonly Unit[] = [
      ['border-0', 'zonewright-haproxy'],
      ['worker-1', 'zonewright-node-router'],
    ];
    const UNITS = [...AGENTS, ...ROUTERS];
    const shell = (machine: string, script: string) => inside(machines.get(machine)!, 'sh', '-ec', script);
    const show = async ([machine, unit]: Unit, property: string): Promise<string> =>
      (await shell(machine, `systemctl show --value -p ${property} ${unit}`)).trim();
    const routerProblems = async (): Promise<string> => {
      const { layers } = JSON.parse(
        (await run('zone', 'health', zone.name, '--json')).stdout,
      ) as ClusterHealth;
      return layers.find(({ layer }) => layer === 'routers')!.problems.join('\n');
    };

    async function assertRestarted(unit: Unit, fault: () => Promise<unknown>): Promise<void> {
      const first = await show(unit, 'InvocationID');
      await fault();
      const isBack = async () =>
        (await show(unit, 'InvocationID')) !== first && (await show(unit, 'SubState')) === 'running';
      await until(`${unit[1]} to run again`, 70, isBack, 500);
    }
    const signalled = (signal: string) => (unit: Unit) =>
      assertRestarted(unit, () => signalUnits(signal, machines.get(unit[0])!, unit[1]));

    /** Makes the units exit as soon as they start. @returns a function that repairs them */
    async function breakUnits(units: readonly Unit[]): Promise<() => Promise<void>> {
      const change = async (script: string): Promise<void> => {
        for (const [machine, unit] of units)
          await shell(
            machine,
            `d=/run/systemd/system/${unit}.service.d; ${script}; systemctl daemon-reload; systemctl restart --no-block ${unit}`,
          );
      };
      await change(`mkdir -p $d; printf '[Service]\\nExecStart=\\nExecStart=/bin/false\\n' >$d/broken.conf`);
      return () => change('rm -r $d');
    }

    afterEach(async () => {
      for (const [machine, unit] of UNITS) await shell(machine, `rm -f ${failuresFile(unit)}`);
      await zone.waitUntilHealthy();
    });

    test('systemd restarts what hangs, and nothing else', async (t) => {
      const bystander = ['worker-0', 'zonewright-node-router'] as const;
      const began = Date.now();
      const first = await show(bystander, 'InvocationID');
      const master = await show(ROUTERS[1]!, 'MainPID');
      const stopWorkers = () => shell('worker-1', `kill -STOP $(pgrep -x haproxy -P ${master})`);
      await Promise.all([
        ...[...AGENTS, ROUTERS[0]!].map(signalled('STOP')),
        assertRestarted(ROUTERS[1]!, stopWorkers),
      ]);
      t.diagnostic(`all were back after ${Math.round((Date.now() - began) / 1_000)} s`);
      for (const [machine, unit] of UNITS)
        assert.match(await shell(machine, `cat ${failuresFile(unit)}`), /^\d+ watchdog\n$/m);
      await zone.waitUntilHealthy();
      assert.equal(await show(bystander, 'InvocationID'), first, 'a router outlives its hung agent');
      assert.equal(await show(['worker-1', 'zonewright-presence'], 'NRestarts'), '0');
    });

    test('units that crash again and again are restarted and reported', async () => {
      for (let crashes = 0; crashes < 6; crashes++) await Promise.all(UNITS.map(signalled('KILL')));
      await eventually(
        async () => {
          const problems = await routerProblems();
          for (const [machine, unit] of UNITS)
            assert.match(problems, new RegExp(`${machine}: ${unit} keeps crashing`));
        },
        90,
        3_000,
      );
    });

    for (const [units, expected] of [
      [AGENTS, [/border-0: the router's agent/, /no ingress controller/, /worker-0: the router's agent/]],
      [ROUTERS, [/border-0: HAProxy is not responding/, /worker-1: HAProxy is not responding/]],
    ] as const)
      test(`reports units that cannot start: ${units.map(([, unit]) => unit).join(', ')}`, async () => {
        const repair = await breakUnits(units);
        try {
          const check = async (problems: Promise<string>) => {
            for (const pattern of expected) assert.match(await problems, pattern);
          };
          await eventually(() => check(routerProblems()), 120, 3_000);
        } finally {
          await repair();
        }
      });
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
