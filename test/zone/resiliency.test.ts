/**
 * Promenade's resiliency gate: a zone grows from its first director, loses machines in every way, and serves meanwhile. In each
 * part the processes that carry out operations are killed once.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { after, before, suite, test, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Explanation } from '../../domain/explain.ts';
import { bornAt, inside, kubectl, machinesOf, powerCut, reboot } from '../system/machines.ts';
import { front, good, json, run, until } from '../system/person.ts';
import { assertRequests } from '../request-loss.ts';
import { sampleCases } from '../sampling.ts';
import { illsOf, OwnZone } from './own-zone.ts';
import { killOwn } from './web-service.ts';

/** These tests do not depend on each other, and no other test depends on them. */
const ifSampled = sampleCases('resiliency', ['failed join', 'partition', 'first director', 'reboot'], 1);

suite('a zone that loses machines', { timeout: 4_800_000 }, () => {
  const zone = new OwnZone(12);
  const running = async () => [...(await machinesOf(zone.name)).keys()].toSorted().join(' ');
  const ALL = 'border-0 director-0 director-1 director-2 worker-0 worker-1 worker-2';

  /** Kills the workers once an operation is at work. */
  const killedDuring = async <T>(operation: string, work: Promise<T>): Promise<T> => {
    const kill = async () => {
      const isThere = async () => (await good('op', 'list', '--json')).stdout.includes(`"${operation}"`);
      await until(`${operation} to begin`, 600, isThere, 4_000);
      await sleep(2_000);
      await killOwn('workers');
    };
    return (await Promise.all([work, kill()]))[0];
  };
  /** Not one request of people is lost while `body` runs. */
  const serving = async (t: TestContext, body: () => Promise<unknown>) => {
    const load = zone.load();
    await body().finally(() => load.stop());
    const report = load.report();
    t.diagnostic(`${report.failed} of ${report.sent} requests failed`);
    assertRequests(report, { minSent: 80 });
  };
  const replaced = (count: number) =>
    zone.watchSays(
      `that it has replaced ${count}`,
      ({ done, failed }) => done.length === count && Object.keys(failed).length === 0,
    );

  const pool = { instanceType: 't3.medium' };
  const acl = { ingress: [{ action: 'deny', cidr: '0.0.0.0/0', protocol: 'tcp', ports: [22, 22] }] };
  before(() =>
    zone.create({ 'network.acl': acl, 'director.etcdVolume': {}, selfReplace: { afterSeconds: 30 } }),
  );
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
    await zone.heals();
  });

  test('its network ACL holds, and a machine without pods gets none', async () => {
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
    await front().fault([
      {
        match: { service: 'ec2', action: 'CreateRoute' },
        effect: { kind: 'error', code: 'RouteLimitExceeded' },
      },
    ]);
    t.after(() => front().clearFaults());
    const join = run('node', 'join', zone.name, '--pool', '0', '--yes', '--on-failure', 'roll-back');
    assert.match((await killedDuring(`join-${zone.name}-worker-3`, join)).stderr, /everything was undone/);
    assert.equal(await running(), ALL);
    assert.match((await good('zone', 'drift', zone.name)).stdout, /is as its manifest says/);
  });

  test('a director loses its power: API and service answer, and the watch replaces it', (t) =>
    serving(t, async () => {
      await powerCut(await zone.machine('director-1'));
      const noticed = await zone.watchSays('that it is off', ({ off }) =>
        off.some(({ state }) => state.startsWith('stop')),
      );
      t.diagnostic(`noticed after ${noticed} s`);
      assert.match(await kubectl(await zone.machine('border-0'), 'get', 'namespace', 'default'), /Active/);
      await killedDuring(`replace-${zone.name}-director-1`, replaced(1));
      await zone.heals();
    }));

  test('a kubelet stands still: it is reported, and replaced by the word of two witnesses', async (t) => {
    await inside(
      await zone.machine('worker-2'),
      'systemctl',
      'kill',
      '--signal=STOP',
      '--kill-whom=main',
      'kubelet',
    );
    const reported = await zone.watchSays('that it is silent', ({ off }) =>
      off.some(({ machine }) => machine === 'worker-2'),
    );
    t.diagnostic(`reported after ${reported} s`);
    assert.match((await illsOf(zone.name)).join('\n'), /^kubelets: worker-2: no answer/m);
    await killedDuring(`replace-${zone.name}-worker-2`, replaced(2));
    assert.equal(await running(), ALL.replace('worker-2', 'worker-3'));
    await zone.heals();
  });

  test(
    'an availability zone is cut off: nothing is replaced, and people are asked',
    ifSampled('partition'),
    async (t) => {
      const ids = await Promise.all(
        ['director-1', 'worker-1'].map(async (name) => (await zone.machine(name)).id),
      );
      await front().links(ids, false);
      t.after(() => front().links(ids, true));
      await zone.watchSays('what is wrong', ({ because = '' }) => because.includes('one availability zone'));
      await zone.watchSays('that EC2 agrees', ({ off }) =>
        off.every((one) => one.witnesses?.includes('EC2')),
      );
      await killOwn('workers');
      const asks = async () => {
        const id =
          /"(replace-[\w-]+)"/.exec((await good('op', 'list', '--json')).stdout)?.[1] ??
          assert.fail('nobody asks');
        const { question } = (await json<{ explanation: Explanation }>('op', 'explain', id)).explanation;
        assert.match(question?.text ?? '', /although all 2 machines of one availability zone are off/);
        return id;
      };
      await good('op', 'reject', await until('a question', 400, asks, 5_000));
      await serving(t, () => sleep(5_000));
      await front().links(ids, true);
      await zone.watchSays('that all are back', ({ off, done }) => off.length === 0 && done.length === 2);
      await zone.heals();
    },
  );

  test('the first director is removed, and a worker joins for it', ifSampled('first director'), (t) =>
    serving(t, async () => {
      await killedDuring(
        `remove-${zone.name}-director-0`,
        good('node', 'remove', zone.name, 'director-0', '--yes'),
      );
      await killedDuring(
        `join-${zone.name}-worker-2`,
        good('node', 'join', zone.name, '--pool', '0', '--yes'),
      );
      await zone.heals();
    }),
  );

  test('all machines boot again at once', ifSampled('reboot'), async (t) => {
    await good('zone', 'watch', zone.name, '--after', '10m');
    const machines = [...(await machinesOf(zone.name)).values()];
    const born = await Promise.all(machines.map(bornAt));
    await Promise.all([reboot(machines), killOwn('workers')]);
    const areNew = async () => (await Promise.all(machines.map(bornAt))).every((at, n) => at !== born[n]);
    await until('all to have booted', 300, areNew, 2_000);
    await zone.heals();
    const { publicIp } = await zone.machine('border-0');
    await until('the service to answer', 120, async () => (await fetch(`http://${publicIp}/web`)).ok);
    await serving(t, () => sleep(5_000));
  });
});
