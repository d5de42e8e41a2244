/**
 * In the gate: a service is rolled under load while something that it depends on dies, is taken back, or is aborted in
 * each phase. No request fails but those on their way to a machine that loses its power, or to a router that is killed;
 * figures and a picture are kept.
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { isGate } from '../operations/harness/kills.ts';
import { entering, inside, kubectl, powerCut, powerOn, type Machine } from '../system/machines.ts';
import type { DiscoveryState } from '../../domain/discovery/values.ts';
import { good, json, until } from '../system/person.ts';
import { Recording } from './recording.ts';
import { sharedZone, ZONE } from './shared-zone.ts';
import { aborted, fileOf, follow, instances, killOwn, removeAll, roll, untilBegan } from './web-service.ts';
import { figuresOf, writeReport, type Row } from './zero-loss-report.ts';

const ROUTER = 'zonewright-haproxy';

type Happens = (recording: Recording) => Promise<unknown>;

suite('no request is lost', { timeout: 2_400_000 }, () => {
  let machines: ReadonlyMap<string, Machine>;
  const rows: Row[] = [];
  const named = (name: string): Machine => machines.get(name) ?? assert.fail(`no ${name}`);
  before(async () => {
    machines = await sharedZone();
    await good('service', 'apply', next(), '--zone', ZONE, '--yes', '--soak', '1s');
  });
  after(async () => {
    await removeAll(named('border-0'));
  });

  let version = 0;
  const next = () => versionFile(`v${++version}`, false);
  const killed =
    (unit: string, ...names: string[]): Happens =>
    () =>
      Promise.all(names.map((name) => inside(named(name), 'systemctl', 'kill', '-s', 'KILL', unit)));

  /** Its successor takes over all the same. */
  const survives =
    (happens: Happens): Happens =>
    async (recording) => {
      assert.equal((await roll(next(), '--detach')).code, 0);
      await untilBegan('withdraw');
      recording.mark();
      await happens(recording);
      assert.match((await follow()).stdout, /"state": "done"/);
    };

  /** Tells each instance at its own address; routers keep the last one when all are ill. */
  const fallIll = async (): Promise<void> => {
    const addresses = ['-o', 'jsonpath={.items[*].status.podIP}'];
    const pods = ['get', 'pods', '-l', 'zonewright.dev/service=web', ...addresses];
    const found = await kubectl(named('border-0'), ...pods);
    const urls = found.split(' ').map((address) => `http://${address}:8080/fall-ill`);
    const script = `Promise.all(${JSON.stringify(urls)}.map((url) => fetch(url)))`;
    await inside(named('border-0'), '/usr/local/bin/node', '-e', script);
    await until('all to be ill', 30, async () =>
      (await json<DiscoveryState>('service', 'routes', ZONE)).frozen.includes('web'),
    );
  };
  const isTakenBack = async (): Promise<void> => {
    const before_ = await instances();
    const bad = await roll(versionFile('bad', true), '--give-up', '8s', '--on-failure', 'roll-back');
    assert.match(bad.stderr, /everything was undone/);
    assert.equal(await instances(), before_);
  };

  /** The roll waits for its instances there; half a minute later the machine is on again. */
  const losesPower: Happens = async (recording) => {
    const [, [, init]] = entering(named('worker-1'));
    await powerCut(named('worker-1'));
    // EC2 answers before the power is gone.
    await until('it to be off', 60, async () => !existsSync(`/proc/${init}`), 20);
    recording.excuse();
    await sleep(30_000);
    await powerOn(named('worker-1'));
  };
  const routerIsKilled: Happens = async (recording) => {
    const pid = () => inside(named('border-0'), 'systemctl', 'show', '-P', 'MainPID', ROUTER);
    const before_ = await pid();
    await killed(ROUTER, 'border-0')(recording);
    await until(
      'the router to be back',
      30,
      async () => {
        const state = await inside(named('border-0'), 'systemctl', 'show', '-P', 'ActiveState', ROUTER);
        return state.trim() === 'active' && (await pid()) !== before_;
      },
      20,
    );
    recording.excuse();
  };

  const ROWS: Readonly<Record<string, Happens>> = {
    'nothing else happens': survives(async () => undefined),
    'the presence agents are killed': survives(killed('zonewright-presence', 'worker-0', 'worker-1')),
    'the discovery etcd is killed': survives(killed('etcd-discovery', 'director-0')),
    'the router agent is killed': survives(killed('zonewright-border-agent', 'border-0')),
    'the API server is killed': survives(killed('kube-apiserver', 'director-0')),
    'the worker process is killed': survives(() => killOwn('workers')),
    'the Temporal server is killed': survives(() => killOwn('temporal')),
    'good to bad: it is taken back': isTakenBack,
    'it is aborted while old ones are withdrawn': () => aborted('withdraw', next()),
    'it is aborted while old ones stop': () => aborted('stop', next()),
    "the zone's worker is killed": survives(killed('zonewright-zone-worker', 'border-0')),
    'it is aborted while new ones start': () => aborted('start', next()),
    'bad to bad: it is taken back': async () => {
      await fallIll();
      await isTakenBack();
    },
    'bad to good': async (recording) => {
      await fallIll();
      await survives(async () => undefined)(recording);
    },
    'it is aborted while they are announced': () => aborted('announce', next()),
    'it is aborted once old ones have stopped': () => aborted('watch', next()),
    'the router, HAProxy, is killed': survives(routerIsKilled),
    'a machine with instances loses its power': survives(losesPower),
  };

  for (const [name, happens] of Object.entries(ROWS))
    test(name, async (t) => {
      const recording = await Recording.start(named('border-0'));
      const ended = await Promise.allSettled([happens(recording)]);
      const recorded = await recording.stop();
      rows.push({ name, ...recorded });
      t.diagnostic(figuresOf(recorded));
      if (isGate) writeReport(rows);
      assert.deepEqual(recorded.unexcused, []);
      for (const one of ended) if (one.status === 'rejected') throw one.reason;
    });
});

/** A version whose probes fail from the beginning, or once it is told so; it answers everybody else all the same. */
const versionFile = (version: string, isIll: boolean): string =>
  fileOf(version, (text) =>
    text
      .replace('web v1', `web ${version}`)
      .replace('path: /', 'path: /health')
      .replace(
        'const answer = (request, response) => ',
        `let isIll = ${isIll};
          const answer = (request, response) => {
            if (request.url === '/fall-ill') isIll = true;
            if (request.url === '/health' && isIll) response.statusCode = 503;
            `,
      )
      .replace('response.end(body), 100);', 'response.end(body), 100);\n          };'),
  );
