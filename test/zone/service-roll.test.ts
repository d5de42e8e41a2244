/**
 * Rolls a service on sandbox machines under load through the border's Elastic IP, half of it over keep-alive connections.
 * The service responds in 100 ms and exits at once on SIGTERM. No request is retried, and none may fail.
 */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { readYamlFile } from '../../planning/input/yaml-file.ts';
import { loadContext } from '../../connections/contexts.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import type { LoadGenerator } from '../../sandbox/load/load.ts';
import { runPipeline } from '../clients/library/pipeline.ts';
import { isExhaustive, sampled } from '../sampling.ts';
import { inside, type Machine } from '../system/machines.ts';
import { good, json, run, until, USER_ENV } from '../system/cli.ts';
import { planToApprove, resultOf, startByHand, temporalWorkflow } from '../system/temporal-cli.ts';
import { sharedZone, ZONE } from './shared-zone.ts';
import {
  abortRollAt,
  fileOf,
  follow,
  instances,
  killAndRestart,
  RATE,
  removeAll,
  ROLL,
  roll,
  services,
  startLoads,
  stoppingEarly,
  waitForStep,
  versionFile,
} from './web-service.ts';

const MAX_EVENTS = 2_000;

const unhealthyVersion = () =>
  fileOf('ill', (text) => text.replace('response.end(body)', 'response.writeHead(503).end()'));
const change = (verb: string, ...more: string[]) =>
  good('service', verb, ZONE, 'web', ...more, '--yes', '--soak', '1s');

/** A service that is healthy as long as the worker nodes have a file named after its version. */
const frail = (version: string) =>
  fileOf(`frail-${version}`, () =>
    JSON.stringify({
      frail: {
        num_instances: 1,
        health: { path: `/${version}`, interval_seconds: 1 },
        public_endpoints: [{ name: 'frail', port: 8080, scheme: 'http' }],
        containers: [
          {
            name: 'frail',
            image: 'zonewright.dev/busybox:1',
            port: 8080,
            volumes: { '/srv/frail': '/www' },
            args: ['sh', '-c', 'trap exit TERM; httpd -f -p 8080 -h /www & wait'],
          },
        ],
      },
    }),
  );

async function deadService(): Promise<void> {
  const workers = [...(await sharedZone())].filter(([name]) => name.startsWith('worker-'));
  const onWorkers = (script: string) =>
    Promise.all(
      workers.map(([, one]) => inside(one, 'sh', '-c', `mkdir -p /srv/frail; cd /srv/frail; ${script}`)),
    );
  const rollTo = (version: string, ...more: string[]) =>
    run('service', 'roll', ZONE, 'frail', '--file', frail(version), '--yes', '--wait', '3m', ...more);
  await onWorkers('touch v1 v3');
  await good('service', 'apply', frail('v1'), '--zone', ZONE, '--only', 'frail', '--yes', '--soak', '1s');
  await onWorkers('rm v1');
  const isFrozen = async () =>
    (await run('zone', 'health', ZONE)).stdout.includes('all registrations of "frail" are lost');
  await until('routers to keep its last instance', 120, isFrozen, 2_000);
  const never = await rollTo('v2', '--give-up', '8s', '--on-failure', 'roll-back');
  assert.match(never.stderr, /everything was undone/);
  const id = `roll-${ZONE}-frail`;
  assert.equal((await rollTo('v3', '--soak', '5m', '--detach')).code, 0);
  await waitForStep('watch', id);
  await good('op', 'abort', id, '--reason', 'for a test', '--yes');
  const asks = async () =>
    /asks: .*no old instance of frail is healthy/.test((await run('op', 'show', id)).stdout);
  await until('the question whether to stop the only healthy instance', 60, asks, 1_000);
  await good('op', 'decide', id, 'continue');
  assert.match(
    (await run('op', 'show', id, '--follow', '--wait', '3m', '--json')).stdout,
    /everything was undone/,
  );
  await good('service', 'rm', ZONE, 'frail', '--yes', '--wait', '3m');
}

/** Disturbed rolls. Each leaves five serving instances. */
const VARIANTS: Readonly<Record<string, () => Promise<void>>> = {
  'a roll completes if the Temporal worker is killed while it deregisters instances': async () => {
    assert.equal((await roll(versionFile('v3'), '--detach')).code, 0);
    await waitForStep('announce');
    await killAndRestart('workers');
    assert.match((await follow()).stdout, /"state": "done"/);
  },
  'a version that never becomes healthy is rolled back': async () => {
    const { code, stderr } = await roll(unhealthyVersion(), '--give-up', '8s', '--on-failure', 'roll-back');
    assert.equal(code, 1, stderr);
    assert.match(stderr, /waiting for 5 of 5 instances to run.*everything was undone/);
  },
  'a missing image is reported, and the roll is rolled back': async () => {
    const { code, stderr } = await roll(
      versionFile('v1'),
      '--image',
      'zonewright.dev/nowhere:1',
      '--on-failure',
      'roll-back',
    );
    assert.equal(code, 1, stderr);
    assert.match(stderr, /web@\d+ cannot run: image "[^"]+" cannot be pulled: \S/);
  },
  'a second roll supersedes a stuck one, and a third queues behind it': async () => {
    assert.equal((await roll(unhealthyVersion(), '--detach')).code, 0);
    await waitForStep('start');
    assert.equal((await roll(versionFile('v7'))).code, 3, 'refused without an option');
    assert.equal((await roll(versionFile('v7'), '--supersede', '--soak', '15s', '--detach')).code, 0);
    assert.match((await follow()).stdout, /superseded by roll-zone05-web_next/);
    const third = await roll(versionFile('v8'), '--queue');
    assert.equal(third.code, 0, third.stderr);
    assert.match((await good('service', 'history', ZONE, 'web')).stdout, /web v7[^]*web v8/);
  },
  'another service without healthy instances can be rolled, rolled back and removed': deadService,
  'a roll is aborted while it deregisters old instances': () =>
    abortRollAt('withdraw', stoppingEarly(versionFile('v4'))),
  'a roll is aborted while it stops old instances': () =>
    abortRollAt('stop', stoppingEarly(versionFile('v5'))),
  'a roll is aborted after old instances have stopped': () => abortRollAt('watch', versionFile('v6')),
};

suite('rolls under load', { timeout: 1_200_000 }, () => {
  let border: Machine;
  const loads: LoadGenerator[] = [];
  before(async () => {
    border = (await sharedZone()).get('border-0')!;
  });
  after(async () => {
    await Promise.all(loads.map((load) => load.stop()));
    await removeAll(border);
  });

  test('services.yml starts five instances that answer through the border', async () => {
    await good('service', 'apply', versionFile('v1'), '--zone', ZONE, '--yes', '--soak', '2s');
    const answer = await fetch(`http://${border.publicIp}/web`, { headers: { host: 'any.example.com' } });
    assert.match(await answer.text(), /^web v1 web-g\d+-\d+$/m);
    const again = await good('service', 'apply', versionFile('v1'), '--zone', ZONE, '--yes');
    assert.match(again.stdout, /unchanged: web/);
    loads.push(...startLoads(border));
  });

  test('an invalid roll is refused before anything changes', async () => {
    const before = await services();
    for (const [args, code, message] of [
      [['web', '--file', versionFile('v1')], 3, /5 instances of version .* are already running/],
      [['wbe', '--image', 'a:1'], 2, /Cannot find service "wbe"[^]*did you mean "web"\?/],
      [['web', '--image', 'Nope:1'], 2, /--image: "Nope:1" — expected the name of a container image/],
      [
        ['web', '--file', fileOf('none', (text) => text.replace('num_instances: 5', 'num_instances: 0'))],
        2,
        /num_instances: 0 — expected "all" or/,
      ],
    ] as const) {
      const refused = await run('service', 'roll', ZONE, ...args, '--yes');
      assert.equal(refused.code, code, refused.stderr);
      assert.match(refused.stderr, message);
    }
    assert.deepEqual(await services(), before);
  });

  test('a roll from v1 to v2 completes with a short history', async () => {
    await good('service', 'roll', ZONE, 'web', '--file', versionFile('v2'), '--yes', '--soak', '2s');
    const client = await connectTemporal(loadContext('sandbox'));
    const { historyLength } = await client.workflow.getHandle(ROLL).describe();
    await client.connection.close();
    assert.ok(historyLength < MAX_EVENTS, `${historyLength} events`);
  });

  test('scale, restart and rollback number the instances and record revisions correctly', async () => {
    const numbers = async () => {
      const [, first = '', last = first] = /^web@(\d+)(?:…(\d+))?$/.exec(await instances()) ?? [];
      return [Number(first), Number(last)] as const;
    };
    const [first] = await numbers();
    await change('scale', '3');
    assert.deepEqual(await numbers(), [first, first + 2], 'the highest numbers are removed');
    await change('restart');
    assert.deepEqual(await numbers(), [first + 3, first + 5], 'all instances are new, with the next numbers');
    await change('rollback');
    assert.deepEqual(await numbers(), [first + 3, first + 7], 'two more join them');
    const { revisions } = await json<{ revisions: { revision: number; spec: { num_instances: number } }[] }>(
      'service',
      'history',
      ZONE,
      'web',
    );
    const counts = revisions.map(({ spec }) => spec.num_instances);
    assert.deepEqual(counts.slice(-3), [5, 3, 5], 'a restart adds no revision');
    const unknown = await run('service', 'rollback', ZONE, 'web', '--to', '99', '--yes');
    assert.match(unknown.stderr, /there is no revision 99/);
  });

  test('"temporal workflow start" rolls the service from a hand-written input, once its plan is approved', async () => {
    const before = await instances();
    const id = await startByHand('RollingServiceUpdate', {
      zone: ZONE,
      service: 'web',
      image: 'zonewright.dev/busybox:1',
      // The sandbox has one container image, so the new version differs in its arguments.
      services: await readYamlFile(versionFile('v9'), 'the services'),
      soak: '1s',
      onFailure: 'roll-back',
    });
    assert.ok((await planToApprove(id)).includes(before));
    await temporalWorkflow('signal', '--workflow-id', id, '--name', 'approve');
    const result = await resultOf<{ instances: string }>(id);
    assert.equal(result.instances, await instances());
    const answer = await fetch(`http://${border.publicIp}/web`, { headers: { host: 'any.example.com' } });
    assert.match(await answer.text(), /^web v9 /);
  });

  test('a stuck roll locks only its own service', async () => {
    const before = await instances();
    assert.equal((await roll(unhealthyVersion(), '--detach')).code, 0);
    await waitForStep('start');
    const api = fileOf('api', (text) =>
      text
        .replace(/^web:/m, 'api:')
        .replace('- name: web\n      port: 8080\n      scheme', '- name: api\n      port: 8080\n      scheme')
        .replace('num_instances: 5', 'num_instances: 1')
        .replace('min_available: 4', 'min_available: 0'),
    );
    await good(
      'service',
      'apply',
      api,
      '--zone',
      ZONE,
      '--only',
      'api',
      '--yes',
      '--soak',
      '1s',
      '--if-free',
    );
    await good('service', 'rm', ZONE, 'api', '--yes', '--if-free');
    await good('op', 'abort', ROLL, '--reason', 'for a test', '--yes');
    assert.match((await follow()).stdout, /Aborted/);
    assert.equal(await instances(), before);
  });

  test('the example pipeline deploys a version once, and rolls back an image that cannot be pulled', async () => {
    const file = fileOf('pipeline', (text) =>
      text.replace('web v1', 'web v9').replace(/^web:$/m, 'web:\n  strategy: { soak_seconds: 2 }'),
    );
    const deploy = async (image: string, expectedCode: number): Promise<string> => {
      const { code, stdout, stderr } = await runPipeline([ZONE, 'web', image, file], USER_ENV);
      assert.equal(code, expectedCode, stdout + stderr);
      return stdout + stderr;
    };
    assert.match(await deploy('zonewright.dev/busybox:1', 0), /^deployed: web@\d+…\d+ serving$/m);
    const answer = await fetch(`http://${border.publicIp}/web`, { headers: { host: 'any.example.com' } });
    assert.match(await answer.text(), /^web v9 /);
    const deployed = await instances();
    assert.match(await deploy('zonewright.dev/busybox:1', 0), /already runs version/);
    const failed = await deploy('zonewright.dev/nowhere:1', 1);
    assert.match(failed, /cannot be pulled/);
    assert.match(failed, /^question: [^]*^failed: [^]*everything was undone/m);
    assert.equal(await instances(), deployed);
  });

  const names = Object.keys(VARIANTS);
  const chosen = isExhaustive ? names : names.filter((name) => name === sampled('service roll', names));
  for (const name of chosen) test(name, VARIANTS[name]);

  test('no request failed during any of these tests', async (t) => {
    const reports = await Promise.all(loads.splice(0).map((load) => load.stop()));
    assert.equal(reports.length, 2);
    for (const report of reports) {
      t.diagnostic(JSON.stringify(report));
      assert.deepEqual([report.failed, report.errors], [0, {}]);
      assert.ok(report.sent / report.seconds > RATE * 0.9, `${report.sent} requests in ${report.seconds} s`);
      assert.ok(Object.keys(report.answers).some((body) => body.startsWith('web v2')));
    }
  });
});
