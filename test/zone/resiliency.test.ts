/**
 * Modelled on Promenade's resiliency gate: a zone grows from one director, loses machines in several ways, and keeps
 * serving. The Temporal workers are killed once in each scenario.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { after, before, suite, test, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Explanation } from '../../domain/explain.ts';
import { bootTime, inside, kubectl, machinesOf, powerCut, reboot } from '../system/machines.ts';
import { awsProxy, good, json, run, until } from '../system/cli.ts';
import { assertRequests } from '../request-loss.ts';
import { sampleCases } from '../sampling.ts';
import { healthProblems } from './own-zone.ts';
import { StoryZone } from './stories.ts';
import { killAndRestart } from './web-service.ts';

/** These tests do not depend on each other, and no other test depends on them. */
const ifSampled = sampleCases('resiliency', ['failed join', 'partition', 'first director', 'reboot'], 1);

suite('a zone that loses machines', { timeout: 4_800_000 }, () => {
  const zone = new StoryZone('outages');
  const running = async () => [...(await machinesOf(zone.name)).keys()].toSorted().join(' ');
  const ALL = 'border-0 director-0 director-1 director-2 worker-0 worker-1 worker-2';

  /** Kills the Temporal workers once an operation is running. */
  const killedDuring = async <T>(operation: string, work: Promise<T>): Promise<T> => {
    const kill = async () => {
      const isRunning = async () => (await good('op', 'list', '--json')).stdout.includes(`"${operation}"`);
      await until(`${operation} to begin`, 600, isRunning, 4_000);
      await sleep(2_000);
      await killAndRestart('workers');
    };
    return (await Promise.all([work, kill()]))[0];
  };
  /** Runs `body` while the service is under load, and fails if a request does. */
  const withoutLoss = async (t: TestContext, body: () => Promise<unknown>) => {
    const load = zone.load();
    await body().finally(() => load.stop());
    const report = load.report();
    t.diagnostic(`${report.failed} of ${report.sent} requests failed`);
    assertRequests(report, { minSent: 80 });
  };
  const replaced = (count: number) =>
    zone.waitForWatch(
      `${count} replacements`,
      ({ done, failed }) => done.length === count && Object.keys(failed).length === 0,
    );

  const pool = { instanceType: 't3.medium' };
  before(() => zone.open({ selfReplace: { afterSeconds: 30 } }));
  after(() => zone.destroy());

  test('two directors and two workers join the first', async () => {
    await killedDuring(
      `update-${zone.name}`,
      zone.update({
        'director.count': 3,
        workers: [
          { ...pool, count: 2 },
          { ...pool, count: 1, pods: false },
        ],
      }),
    );
    assert.equal(await running(), ALL);
    await zone.serve(3);
    await zone.waitUntilHealthy();
  });

  test('enforces its network ACL, and schedules no pods on a "pods: false" worker', async () => {
    const border = await zone.machine('border-0');
    const socket = connect({ host: border.publicIp, port: 22 });
    await assert.rejects(once(socket, 'connect', { signal: AbortSignal.timeout(3_000) }), {
      name: 'AbortError',
    });
    socket.destroy();
    const { id } = await zone.machine('worker-2');
    assert.ok(!(await kubectl(border, 'get', 'pods', '-o', 'wide')).includes(id));
    assert.match(await kubectl(border, 'describe', 'node', `${id}.worker.zone.local`), /no-pods:NoSchedule/);
  });

  test('a join that fails leaves nothing', ifSampled('failed join'), async (t) => {
    await awsProxy().fault([
      {
        match: { service: 'ec2', action: 'CreateRoute' },
        effect: { kind: 'error', code: 'RouteLimitExceeded' },
      },
    ]);
    t.after(() => awsProxy().clearFaults());
    const join = run('node', 'join', zone.name, '--pool', '0', '--yes', '--on-failure', 'roll-back');
    assert.match((await killedDuring(`join-${zone.name}-worker-3`, join)).stderr, /everything was undone/);
    assert.equal(await running(), ALL);
    assert.match((await good('zone', 'drift', zone.name)).stdout, /matches its zone manifest/);
  });

  test('when a director loses power, the API and the service respond, and the watch replaces it', (t) =>
    withoutLoss(t, async () => {
      await powerCut(await zone.machine('director-1'));
      const noticed = await zone.waitForWatch('the stopped director', ({ off }) =>
        off.some(({ state }) => state.startsWith('stop')),
      );
      t.diagnostic(`noticed after ${noticed} s`);
      assert.match(await kubectl(await zone.machine('border-0'), 'get', 'namespace', 'default'), /Active/);
      await killedDuring(`replace-${zone.name}-director-1`, replaced(1));
      await zone.waitUntilHealthy();
    }));

  test('a node with a hung kubelet is reported, and replaced once two checks agree', async (t) => {
    await inside(
      await zone.machine('worker-2'),
      'systemctl',
      'kill',
      '--signal=STOP',
      '--kill-whom=main',
      'kubelet',
    );
    const reported = await zone.waitForWatch('the unresponsive worker', ({ off }) =>
      off.some(({ machine }) => machine === 'worker-2'),
    );
    t.diagnostic(`reported after ${reported} s`);
    assert.match((await healthProblems(zone.name)).join('\n'), /^kubelets: worker-2: no response/m);
    await killedDuring(`replace-${zone.name}-worker-2`, replaced(2));
    assert.equal(await running(), ALL.replace('worker-2', 'worker-3'));
    await zone.waitUntilHealthy();
  });

  test(
    'when an availability zone is cut off, the watch restarts its machines, and asks before it replaces them',
    ifSampled('partition'),
    async (t) => {
      const ids = await Promise.all(
        ['director-1', 'worker-1'].map(async (name) => (await zone.machine(name)).id),
      );
      // A start brings the link up again.
      const cutting = setInterval(() => void awsProxy().links(ids, false), 500);
      t.after(() => (clearInterval(cutting), awsProxy().links(ids, true)));
      await zone.waitForWatch(
        'that EC2 agrees',
        ({ off }) => off.length === 2 && off.every((one) => one.witnesses?.includes('EC2')),
      );
      await killAndRestart('workers');
      const asks = async (machine) => {
        const { question } = (
          await json<{ explanation: Explanation }>('op', 'explain', `replace-${zone.name}-${machine}`)
        ).explanation;
        return /although all 2 machines of one availability zone are off/.test(question?.text ?? '');
      };
      for (const machine of ['director-1', 'worker-1'])
        await until(`a question about ${machine}`, 400, () => asks(machine), 5_000);
      await good('op', 'reject', `replace-${zone.name}-director-1`);
      await withoutLoss(t, () => sleep(5_000));
      clearInterval(cutting);
      await sleep(1_000);
      await awsProxy().links(ids, true);
      await zone.waitForWatch('that all are back', ({ off, done }) => off.length === 0 && done.length === 2);
      await zone.waitUntilHealthy();
    },
  );

  test(
    'the first director is removed and a worker joins, without a failed request',
    ifSampled('first director'),
    (t) =>
      withoutLoss(t, async () => {
        await killedDuring(
          `remove-${zone.name}-director-0`,
          good('node', 'remove', zone.name, 'director-0', '--yes'),
        );
        await killedDuring(
          `join-${zone.name}-worker-2`,
          good('node', 'join', zone.name, '--pool', '0', '--yes'),
        );
        await zone.waitUntilHealthy();
      }),
  );

  test('the zone recovers when all machines reboot at once', ifSampled('reboot'), async (t) => {
    await good('zone', 'watch', zone.name, '--after', '10m');
    const machines = [...(await machinesOf(zone.name)).values()];
    const bootTimes = await Promise.all(machines.map(bootTime));
    await Promise.all([reboot(machines), killAndRestart('workers')]);
    const areNew = async () =>
      (await Promise.all(machines.map(bootTime))).every((at, n) => at !== bootTimes[n]);
    await until('all to have booted', 300, areNew, 2_000);
    await zone.waitUntilHealthy();
    const { publicIp } = await zone.machine('border-0');
    await until('the service to answer', 120, async () => (await fetch(`http://${publicIp}/web`)).ok);
    await withoutLoss(t, () => sleep(5_000));
  });
});
