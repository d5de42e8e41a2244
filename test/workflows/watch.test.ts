import { Context } from '@temporalio/activity';
import type { TestWorkflowEnvironment } from '@temporalio/testing';
import { Worker } from '@temporalio/worker';
import assert from 'node:assert/strict';
import { after, before, suite, test, type TestContext } from 'node:test';
import type { ClusterWatchInput } from '../../activities/zone/health-queries.ts';
import type { MachineWatchInput } from '../../activities/machine/machine-queries.ts';
import { readWatch } from '../../clients/zones/watch.ts';
import { DAY, HOUR } from '../../domain/durations.ts';
import type { StartInput } from '../../domain/operations.ts';
import { QUEUES, zoneQueue } from '../../domain/queues.ts';
import { healthKey, layerHealth, type ClusterHealth } from '../../domain/zone/state/health.ts';
import { WATCH_TYPE, watchId, type WatchStatus } from '../../domain/zone/operations/watch.ts';
import { knownProblemKeys, type MachineStates } from '../../domain/zone/state/witnesses.ts';
import { until } from '../system/until.ts';
import { deploymentOptions, registerVersion, versionOf } from '../../workers/version.ts';
import { realServer } from './frame.ts';
import { toyBundle } from './toy-bundle.ts';

const RULES = { environment: 'test', bucket: 'store', approvedBy: 'alice', afterMs: 1, most: 1 };
const names = Object.fromEntries(
  ['border-0', 'director-0', 'worker-0', 'worker-1'].map((name) => [`i-${name}`, name]),
);
const stopped = (machine: string) => ({ machine, instanceId: `i-${machine}`, state: 'stopped' });

/** What EC2 and a border say of a zone at this moment. */
interface Said {
  active: boolean;
  /** False once the store says so; only a look that returns reads it. */
  approved?: false;
  /** Looks at EC2 that are at work now see nothing any more, as if their process had died. */
  deaths?: number;
  off: string[];
  silent: ClusterHealth['silent'];
}

suite('the watch of a zone', () => {
  let env: TestWorkflowEnvironment;
  let working: Promise<void>;
  const over = Promise.withResolvers<void>();
  const zones = new Map<string, Said>();
  const machines = async ({ zone, known, limitMs }: MachineWatchInput): Promise<MachineStates> => {
    for (const born = zones.get(zone)?.deaths; ;) {
      const { active, approved = true, off, deaths } = zones.get(zone)!;
      const seen = { active: active && approved, names, machines: 4, off: off.map(stopped) };
      const isNews = deaths === born && knownProblemKeys(seen).join() !== known.join();
      if (!active || limitMs === 0 || isNews) return seen;
      await Context.current().sleep(20);
    }
  };
  const cluster =
    (said: Said) =>
    async ({ known }: ClusterWatchInput) => {
      for (;;) {
        const health = { layers: [layerHealth('kubelets', Object.keys(said.silent))], silent: said.silent };
        if (healthKey(health) !== known) return health;
        await Context.current().sleep(20);
      }
    };
  before(async () => {
    env = await realServer();
    const workflowBundle = await toyBundle('test/workflows/toys-watch.ts');
    const version = versionOf(workflowBundle);
    const worker = await Worker.create({
      connection: env.nativeConnection,
      taskQueue: QUEUES.aws,
      workflowBundle,
      activities: { 'machines.watch': machines },
      workerDeploymentOptions: deploymentOptions(version),
    });
    working = worker.runUntil(over.promise);
    await registerVersion(env.client, version);
  });
  after(async () => {
    over.resolve();
    await working;
    await env.teardown();
  });

  /** At the end of the test the zone is no more, and its watch ends by itself. */
  async function watch(t: TestContext, zone: string, rules = {}) {
    const said: Said = { active: true, off: [], silent: {} };
    zones.set(zone, said);
    const { client, nativeConnection: connection } = env;
    const border = await Worker.create({
      connection,
      taskQueue: zoneQueue(zone),
      activities: { 'cluster.watch': cluster(said) },
    });
    const options = {
      taskQueue: QUEUES.aws,
      workflowId: watchId(zone),
      args: [{ ...RULES, zone, ...rules }],
    };
    const ended = border.runUntil((await client.workflow.start(WATCH_TYPE, options)).result());
    t.after(() => {
      said.active = false;
      return ended;
    });
    const says = (holds: (watched: WatchStatus) => boolean) =>
      until(
        String(holds),
        100,
        async () => {
          const watched = await readWatch(client, zone);
          return watched !== null && holds(watched) && watched;
        },
        50,
      );
    return { said, says, ended };
  }
  const inputOf = (workflowId: string) =>
    until(
      workflowId,
      60,
      async () => {
        const { events } = await env.client.workflow.getHandle(workflowId).fetchHistory();
        const { input } = events?.[0]?.workflowExecutionStartedEventAttributes ?? {};
        return JSON.parse(
          Buffer.from(input?.payloads?.[0]?.data ?? []).toString(),
        ) as StartInput<'NodeReplace'>;
      },
      50,
    );

  test('replaces a machine that stays off, in the name of who allowed it, and goes on', async (t) => {
    const { said, says } = await watch(t, 'zone01', { afterMs: 500 });
    said.off = ['worker-1'];
    await says(({ done }) => done.length === 1);
    const { actor, reason, onlyOff, machine, doubt } = await inputOf('replace-zone01-worker-1');
    assert.deepEqual([actor, onlyOff, machine, doubt], ['watch:zone01', true, 'worker-1', undefined]);
    assert.match(reason ?? '', /^stopped since .*; alice lets the watch replace it$/);
    said.off = [];
    await says(({ off }) => off.length === 0);
  });

  test('does not try again what failed, until the machine was on', async (t) => {
    const { said, says } = await watch(t, 'zone02', { most: 3 });
    said.off = ['border-0'];
    const { done, failed } = await says((watched) => 'i-border-0' in watched.failed);
    assert.equal(done.length, 1);
    assert.match(failed['i-border-0'] ?? '', /none can be had/);
    said.off = [];
    assert.deepEqual((await says((watched) => !('i-border-0' in watched.failed))).done, done);
  });

  test('reports what one witness says, and replaces by the word of two', async (t) => {
    const { said, says } = await watch(t, 'zone03');
    said.silent = { border: ['i-worker-1'] };
    const { done, unhealthy } = await says(({ because = '' }) => because.includes('two witnesses'));
    assert.deepEqual([done, unhealthy], [[], 'kubelets: border']);
    said.silent = { ...said.silent, Kubernetes: ['i-worker-1'] };
    const { reason, orSilent } = await inputOf('replace-zone03-worker-1');
    assert.equal(orSilent, true);
    assert.match(reason ?? '', /^silent for Kubernetes and border since/);
  });

  test('asks where too many are off, and counts that as no replacement', async (t) => {
    const { said, says } = await watch(t, 'zone04');
    said.off = ['worker-0', 'worker-1'];
    assert.match((await inputOf('replace-zone04-worker-0')).doubt ?? '', /^2 of 4 machines are off/);
    assert.deepEqual((await says(({ off }) => off.length === 2)).done, []);
  });

  test('reports a second machine while the first is replaced, and replaces one at a time', async (t) => {
    const { said, says } = await watch(t, 'zone06', { most: 3 });
    said.off = ['director-0'];
    await inputOf('replace-zone06-director-0');
    said.off = ['director-0', 'worker-1'];
    const during = await says(({ off }) => off.length === 2);
    assert.deepEqual([during.because, during.done], ['director-0 is being replaced', []]);
    said.off = ['worker-1'];
    await says(({ off }) => off.length === 1);
    await assert.rejects(env.client.workflow.getHandle('replace-zone06-worker-1').describe(), /not found/);
    await env.client.workflow.getHandle('replace-zone06-director-0').signal('end');
    const { reason = '' } = await inputOf('replace-zone06-worker-1');
    assert.ok(reason.includes(`since ${during.off[1]?.since}`), reason);
  });

  test('asks EC2 anew once a border misses a machine, since who looked there may have died', async (t) => {
    const { said, says } = await watch(t, 'zone08', { afterMs: HOUR });
    said.off = ['worker-0'];
    await says(({ off }) => off.length === 1);
    const looks = async () =>
      (await env.client.workflow.getHandle(watchId('zone08')).describe()).raw.pendingActivities;
    const isAtWork = async () => (await looks())?.every(({ lastStartedTime }) => lastStartedTime);
    await until('its looks to be at work', 60, isAtWork, 200);
    Object.assign(said, { deaths: 1, off: ['worker-0', 'worker-1'], silent: { border: ['i-worker-1'] } });
    await says(({ off }) => off.some(({ machine, state }) => machine === 'worker-1' && state === 'stopped'));
  });

  test('ends instead of replacing once its approval is withdrawn', async (t) => {
    const { said, says, ended } = await watch(t, 'zone07', { afterMs: 3_000 });
    const approvedUntilOff = says(({ off }) => off.length === 1).then(() => (said.approved = false));
    said.off = ['worker-1'];
    await Promise.all([approvedUntilOff, ended]);
    await assert.rejects(env.client.workflow.getHandle('replace-zone07-worker-1').describe(), /not found/);
  });

  test('has the zone compared with its manifest once a day', async (t) => {
    await watch(t, 'zone05', { comparedAt: Date.now() - DAY - HOUR });
    assert.equal((await inputOf('drift-zone05')).actor, 'watch:zone05');
    await assert.rejects(env.client.workflow.getHandle('drift-zone01').describe(), /not found/);
  });
});
