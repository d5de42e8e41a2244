/** Each layer of a zone is broken in its turn: `zone health` names it first, and none before it. */
import assert from 'node:assert/strict';
import { before, suite, test } from 'node:test';
import type { Machine } from '../system/machines.ts';
import { until } from '../system/person.ts';
import { onlyIfSampled, sample } from '../sampling.ts';
import { nft, send } from './mishaps.ts';
import { illsOf } from './own-zone.ts';
import { sharedZone, ZONE } from './shared-zone.ts';

/** @returns what mends it */
type Break = (machine: Machine) => Promise<() => Promise<unknown>>;

const frozen =
  (unit: string): Break =>
  async (machine) => {
    await send('STOP', machine, unit);
    return () => send('CONT', machine, unit);
  };

/** What the border sends there is lost. */
const lost =
  (packets: string): Break =>
  async (machine) => {
    await nft(
      machine,
      `table ip ill { chain out { type filter hook output priority -10; ${packets} drop; }; }`,
    );
    return () => nft(machine, 'delete table ip ill');
  };

const LAYERS: readonly (readonly [first: RegExp, machine: string, broken: Break])[] = [
  [/^DNS: worker-\d/, 'border-0', lost('udp dport 1053')],
  [/^network: worker-\d/, 'border-0', lost('ip daddr 10.0.0.0/8')],
  [/^proxies: worker-1/, 'worker-1', frozen('kube-proxy')],
  [/^kubelets: worker-1/, 'worker-1', frozen('kubelet')],
  [/^routers: /, 'director-0', frozen('etcd-discovery')],
  [/^controllers: .*kube-scheduler/, 'director-0', frozen('kube-scheduler')],
  [/^API server: director-0/, 'director-0', frozen('kube-apiserver')],
  [/^etcd: /, 'director-0', frozen('etcd')],
];

suite('the health of a zone', { timeout: 2_400_000 }, () => {
  let machines: Map<string, Machine>;
  const heals = () => until('it to be healthy', 300, async () => (await illsOf(ZONE)).length === 0, 2_000);
  before(async () => {
    machines = await sharedZone();
    await heals();
  });

  const chosen = sample('health', LAYERS, 3).map(([first]) => first);
  for (const [first, name, broken] of LAYERS)
    test(`begins with ${String(first)}`, onlyIfSampled(chosen.includes(first)), async (t) => {
      const mend = await broken(machines.get(name) ?? assert.fail(name));
      t.after(() => mend().then(heals));
      const ills = await until('it to be ill', 120, async () => (await illsOf(ZONE))[0], 2_000);
      assert.match(ills, first);
    });
});
