/**
 * A service is rolled under load while something that it depends on dies, or while the roll is aborted or rolled back.
 * No request may fail, except in two rows, which state when and how many: a killed router, and a power cut.
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { assertRequests } from '../request-loss.ts';
import { onlyIfSampled, sample } from '../sampling.ts';
import { nsenterCommand, inside, kubectl, powerCut, powerOn, type Machine } from '../system/machines.ts';
import type { DiscoveryState } from '../../domain/discovery/values.ts';
import { good, json, until } from '../system/cli.ts';
import { RATE, Recording } from './recording.ts';
import { sharedZone, ZONE } from './shared-zone.ts';
import {
  abortRollAt,
  fileOf,
  follow,
  instances,
  killAndRestart,
  removeAll,
  roll,
  rollClosedAt,
  stoppingEarly,
  waitForStep,
} from './web-service.ts';
import { figuresOf, writeReport, type Row } from './zero-loss-report.ts';

const ROUTER = 'zonewright-haproxy';

type Scenario = (recording: Recording) => Promise<unknown>;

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
    (unit: string, ...names: string[]): Scenario =>
    () =>
      Promise.all(names.map((name) => inside(named(name), 'systemctl', 'kill', '-s', 'KILL', unit)));

  /** Injects a fault during a roll, and checks that the roll still completes. */
  const survives =
    (scenario: Scenario): Scenario =>
    async (recording) => {
      assert.equal((await roll(next(), '--detach')).code, 0);
      await waitForStep('announce');
      recording.mark();
      const markedAt = new Date();
      await scenario(recording);
      assert.match((await follow()).stdout, /"state": "done"/);
      assert.ok((await rollClosedAt()) > markedAt, 'the roll had ended before it was disturbed');
    };

  /** Makes every instance fail its health check. Routers keep the last known instances when all are unhealthy. */
  const makeUnhealthy = async (): Promise<void> => {
    const pods = ['get', 'pods', '-l', 'zonewright.dev/service=web', '-o', 'json'];
    // A roll ends once its old instances are deregistered, and their pods go a moment later.
    const urls = JSON.parse(await kubectl(named('border-0'), ...pods))
      .items.filter(({ metadata }) => !metadata.deletionTimestamp)
      .map(({ status }) => `http://${status.podIP}:8080/fall-ill`);
    const script = `Promise.all(${JSON.stringify(urls)}.map((url) => fetch(url)))`;
    await inside(named('border-0'), '/usr/local/bin/node', '-e', script);
    await until('all instances to be unhealthy', 30, async () =>
      (await json<DiscoveryState>('service', 'routes', ZONE)).frozen.includes('web'),
    );
  };
  const assertRolledBack = async (): Promise<void> => {
    const original = await instances();
    const bad = await roll(versionFile('bad', true), '--give-up', '8s', '--on-failure', 'roll-back');
    assert.match(bad.stderr, /everything was undone/);
    assert.equal(await instances(), original);
  };

  /** Up to 20 requests may fail between the power cut and the end of the machine, which must come within 60 s. */
  const losesPower: Scenario = async (recording) => {
    const [, [, init]] = nsenterCommand(named('worker-1'));
    await recording.outage(20, async () => {
      await powerCut(named('worker-1'));
      // StopInstances returns before the machine is off.
      await until('the machine to be off', 60, async () => !existsSync(`/proc/${init}`), 20);
    });
    // The roll waits for its instances on that machine.
    await sleep(30_000);
    await powerOn(named('worker-1'));
  };
  /** Up to 100 requests, two seconds of the load, may fail between the kill and the restart, which must come within 30 s. */
  const routerIsKilled: Scenario = async (recording) => {
    const property = (name: string) => inside(named('border-0'), 'systemctl', 'show', '-P', name, ROUTER);
    const killedPid = await property('MainPID');
    const isBack = async () =>
      (await property('ActiveState')).trim() === 'active' && (await property('MainPID')) !== killedPid;
    await recording.outage(100, async () => {
      await killed(ROUTER, 'border-0')(recording);
      await until('the router to be back', 30, isBack, 20);
    });
  };

  const ROWS: Readonly<Record<string, Scenario>> = {
    'the roll is undisturbed': survives(async () => undefined),
    'the presence agents are killed': survives(killed('zonewright-presence', 'worker-0', 'worker-1')),
    'the discovery etcd is killed': survives(killed('etcd-discovery', 'director-0')),
    'the router agent is killed': survives(killed('zonewright-border-agent', 'border-0')),
    'the API server is killed': survives(killed('kube-apiserver', 'director-0')),
    'the central Temporal worker is killed': survives(() => killAndRestart('workers')),
    'the Temporal server is killed': survives(() => killAndRestart('temporal')),
    'a broken version is rolled back': assertRolledBack,
    'the roll is aborted while it deregisters old instances': () =>
      abortRollAt('withdraw', stoppingEarly(next())),
    'the roll is aborted while old instances stop': () => abortRollAt('stop', stoppingEarly(next())),
    "the zone's Temporal worker is killed": survives(killed('zonewright-zone-worker', 'border-0')),
    'the roll is aborted while new instances start': () => abortRollAt('start', next()),
    'a broken version of a broken service is rolled back': async () => {
      await makeUnhealthy();
      await assertRolledBack();
    },
    'a healthy version replaces a broken one': async (recording) => {
      await makeUnhealthy();
      await survives(async () => undefined)(recording);
    },
    'the roll is aborted while it registers new instances': () => abortRollAt('announce', next()),
    'the roll is aborted while old instances stand by': () => abortRollAt('watch', next()),
    'the router, HAProxy, is killed': survives(routerIsKilled),
    'a machine with instances loses its power': survives(losesPower),
  };

  const chosen = sample('zero loss', Object.keys(ROWS), 3);
  for (const [name, scenario] of Object.entries(ROWS))
    test(name, onlyIfSampled(chosen.includes(name)), async (t) => {
      const recording = await Recording.start(named('border-0'));
      const ended = await Promise.allSettled([scenario(recording)]);
      const recorded = await recording.stop();
      rows.push({ name, ...recorded });
      t.diagnostic(figuresOf(recorded));
      writeReport(rows);
      for (const one of ended) if (one.status === 'rejected') throw one.reason;
      // Two loads run at RATE each, and a roll takes at least its soak time of 2 s.
      assertRequests(recorded.report, { minSent: 2 * RATE * 2, outage: recorded.outage });
    });
});

/** A version whose health check fails from the start or after a request to `/fall-ill`. Other requests still succeed. */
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
