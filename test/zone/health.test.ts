/** Breaks each layer of a zone in turn. `zone health` must report that layer as the first unhealthy one. */
import assert from 'node:assert/strict';
import { before, suite, test } from 'node:test';
import { RENEWAL_TIME_FILE } from '../../agents/host/systemd.ts';
import { DAY } from '../../domain/durations.ts';
import type { ZoneCertificates } from '../../domain/pki/expiry.ts';
import { bootTime, inside, reboot, type Machine } from '../system/machines.ts';
import { json, until } from '../system/cli.ts';
import { onlyIfSampled, sample } from '../sampling.ts';
import { nft, signalUnits } from './mishaps.ts';
import { healthProblems } from './own-zone.ts';
import { sharedZone, ZONE } from './shared-zone.ts';

/** @returns a function that repairs the fault */
type Break = (machine: Machine) => Promise<() => Promise<unknown>>;

const frozen =
  (unit: string): Break =>
  async (machine) => {
    await signalUnits('STOP', machine, unit);
    return () => signalUnits('CONT', machine, unit);
  };

/** Drops the machine's outgoing packets that match an nftables expression. */
const dropping =
  (packets: string): Break =>
  async (machine) => {
    await nft(
      machine,
      `table ip ill { chain out { type filter hook output priority -10; ${packets} drop; }; }`,
    );
    return () => nft(machine, 'delete table ip ill');
  };

const LAYERS: readonly (readonly [first: RegExp, machine: string, broken: Break])[] = [
  [/^DNS: worker-\d/, 'border-0', dropping('udp dport 1053')],
  [/^network: worker-\d/, 'border-0', dropping('ip daddr 10.0.0.0/8')],
  [/^proxies: worker-1/, 'worker-1', frozen('kube-proxy')],
  [/^kubelets: worker-1/, 'worker-1', frozen('kubelet')],
  [/^routers: /, 'director-0', frozen('etcd-discovery')],
  [/^controllers: .*kube-scheduler/, 'director-0', frozen('kube-scheduler')],
  [/^API server: director-0/, 'director-0', frozen('kube-apiserver')],
  [/^etcd: /, 'director-0', frozen('etcd')],
];

suite('zone health', { timeout: 2_400_000 }, () => {
  let machines: Map<string, Machine>;
  const waitUntilHealthy = () =>
    until('the zone to be healthy', 300, async () => (await healthProblems(ZONE)).length === 0, 2_000);
  before(async () => {
    machines = await sharedZone();
    await waitUntilHealthy();
  });

  test('names the certificates that expire first', async () => {
    const { certificates } = await json<{ certificates: ZoneCertificates }>('zone', 'health', ZONE);
    assert.deepEqual(certificates.unchecked, []);
    assert.deepEqual(certificates.earliest.map(({ kind }) => kind).toSorted(), [
      'ca',
      'machine',
      'zone-proxy',
    ]);
    const expiresAt = Date.parse(certificates.earliest[0]?.expiresAt ?? '');
    assert.equal(Math.round((expiresAt - Date.now()) / DAY), 365);
  });

  test('certificate renewal is checked daily, also after a daemon-reload and a reboot', async () => {
    const worker = machines.get('worker-1') ?? assert.fail('worker-1');
    const show = async (unit: string, property: string): Promise<string> =>
      (await inside(worker, 'systemctl', 'show', '--value', '-p', property, unit)).trim();
    const timer = (property: string): Promise<string> => show('zonewright-join-again.timer', property);
    const joinRun = (): Promise<string> => show('zonewright-join.service', 'InvocationID');
    const check = (): Promise<string> =>
      inside(worker, 'systemctl', 'start', 'zonewright-join-again.service');
    const dueInDays = async (): Promise<number> =>
      Math.round((Number(await inside(worker, 'cat', RENEWAL_TIME_FILE)) * 1_000 - Date.now()) / DAY);
    const isScheduled = async (): Promise<boolean> =>
      (await dueInDays()) === 243 && (await timer('SubState')) === 'waiting';
    async function assertDaily(): Promise<void> {
      await until('renewal to be scheduled', 120, () => isScheduled().catch(() => false), 500);
      assert.equal(await timer('TimersMonotonic'), '');
      assert.match(await timer('TimersCalendar'), /OnCalendar=\*-\*-\* 00:00:00/);
      const nextText = await timer('NextElapseUSecRealtime');
      const next = Number(await inside(worker, 'date', '--date', nextText, '+%s')) * 1_000;
      assert.ok(next > Date.now() - 60_000 && next <= Date.now() + DAY, nextText);
    }

    await assertDaily();
    await inside(worker, 'systemctl', 'daemon-reload');
    await assertDaily();

    const first = await joinRun();
    await check();
    await until('the check to end', 30, async () => (await timer('SubState')) === 'waiting', 200);
    assert.equal(await show('zonewright-join-again.service', 'Result'), 'success');
    assert.equal(await joinRun(), first, 'nothing is due');

    await inside(worker, 'sh', '-c', `date +%s > ${RENEWAL_TIME_FILE}`);
    await check();
    await until('the join to run again', 60, async () => (await joinRun()) !== first, 500);
    await assertDaily();

    const bootedAt = await bootTime(worker);
    await reboot([worker]);
    await until(
      'the worker to reboot',
      120,
      async () => (await bootTime(worker).catch(() => bootedAt)) !== bootedAt,
      500,
    );
    await assertDaily();
    await waitUntilHealthy();
  });

  const chosen = sample('health', LAYERS, 3).map(([first]) => first);
  for (const [first, name, broken] of LAYERS)
    test(
      `reports ${String(first)} as the first problem`,
      onlyIfSampled(chosen.includes(first)),
      async (t) => {
        const repair = await broken(machines.get(name) ?? assert.fail(name));
        t.after(() => repair().then(waitUntilHealthy));
        const problem = await until(
          'the zone to be unhealthy',
          120,
          async () => (await healthProblems(ZONE))[0],
          2_000,
        );
        assert.match(problem, first);
      },
    );
});
