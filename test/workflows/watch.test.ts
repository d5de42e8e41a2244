/** The zone watch on a Temporal server. `zone-days.test.ts` tests its rules. */
import { Context } from '@temporalio/activity';
import type { TestWorkflowEnvironment } from '@temporalio/testing';
import { Worker } from '@temporalio/worker';
import assert from 'node:assert/strict';
import { after, before, suite, test, type TestContext } from 'node:test';
import type { ClusterHealthPollInput } from '../../activities/zone/health-queries.ts';
import type { MachineStatusPollInput } from '../../activities/machine/machine-queries.ts';
import { readZoneWatchStatus } from '../../planning/zones/watch.ts';
import { DAY, HOUR } from '../../domain/durations.ts';
import type { StartInput } from '../../domain/operations.ts';
import { TASK_QUEUES, zoneQueue } from '../../domain/queues.ts';
import {
  zoneHealthFingerprint,
  componentHealthFromProblems,
  type ClusterHealth,
} from '../../domain/zone/state/health.ts';
import {
  ZONE_WATCH_WORKFLOW_TYPE,
  zoneWatchWorkflowId,
  type ZoneWatchStatus,
} from '../../domain/zone/automation/watch.ts';
import { machineStatesHash, type MachineStates } from '../../domain/zone/state/witnesses.ts';
import { until } from '../waiting.ts';
import {
  pinnedDeploymentOptions,
  registerTemporalWorkerVersion,
  workflowBundleVersion,
} from '../../workers/version.ts';
import { workflowWorkerActivities } from '../../workers/workflow-activities.ts';
import { realServer } from './toy-runtime.ts';
import { toyBundle } from './toy-bundle.ts';

const RULES = { environment: 'test', bucket: 'store', approvedBy: 'alice', afterMs: 1, most: 1 };
const names = Object.fromEntries(
  ['border-0', 'director-0', 'worker-0', 'worker-1'].map((name) => [`i-${name}`, name]),
);
const stopped = (machine: string) => ({ machine, instanceId: `i-${machine}`, state: 'stopped' });

/** What EC2 and a border currently report about a zone. */
interface Reported {
  active: boolean;
  /** False once the approval is withdrawn in the store. The watch learns it only when a query returns. */
  approved?: false;
  /** Changing this makes the running EC2 queries hang, as if their worker had died. */
  deaths?: number;
  off: string[];
  lostDirector?: string;
  stored?: string[];
  more?: Partial<MachineStates>;
  silent: ClusterHealth['silent'];
}

suite('the zone watch', () => {
  let env: TestWorkflowEnvironment;
  let working: Promise<void>;
  const over = Promise.withResolvers<void>();
  const zones = new Map<string, Reported>();
  const machines = async ({ zone, knownHash, limitMs }: MachineStatusPollInput): Promise<MachineStates> => {
    for (const initialDeaths = zones.get(zone)?.deaths; ;) {
      const { active, approved = true, off, deaths, lostDirector, more } = zones.get(zone)!;
      const seen = {
        active: active && approved,
        names,
        machines: 4,
        off: off.map((machine) => ({ ...stopped(machine), ...(lostDirector && { state: 'terminated' }) })),
        ...more,
        ...(lostDirector && { lostDirector, mayRestore: true }),
      };
      const isNews = deaths === initialDeaths && machineStatesHash(seen) !== knownHash;
      if (!active || limitMs === 0 || isNews) return seen;
      await Context.current().sleep(20);
    }
  };
  const cluster =
    (reported: Reported) =>
    async ({ known }: ClusterHealthPollInput) => {
      for (;;) {
        const health = {
          layers: [componentHealthFromProblems('kubelets', Object.keys(reported.silent))],
          silent: reported.silent,
        };
        if (zoneHealthFingerprint(health) !== known) return health;
        await Context.current().sleep(20);
      }
    };
  before(async () => {
    env = await realServer();
    const workflowBundle = await toyBundle('test/workflows/toys-watch.ts');
    const version = workflowBundleVersion(workflowBundle);
    const worker = await Worker.create({
      connection: env.nativeConnection,
      taskQueue: TASK_QUEUES.aws,
      workflowBundle,
      activities: { ...workflowWorkerActivities().activities, 'machines.watch': machines },
      workerDeploymentOptions: pinnedDeploymentOptions(version),
      // Every workflow task replays, as the first one after a worker's restart does.
      maxCachedWorkflows: 0,
    });
    working = worker.runUntil(over.promise);
    await registerTemporalWorkerVersion(env.client, version);
  });
  after(async () => {
    over.resolve();
    await working;
    await env.teardown();
  });

  /** Starts a watch. After the test the zone becomes inactive, which ends the watch. */
  async function watch(t: TestContext, zone: string, rules = {}, initial: Partial<Reported> = {}) {
    const reported: Reported = { active: true, off: [], silent: {}, ...initial };
    zones.set(zone, reported);
    const { client, nativeConnection: connection } = env;
    const border = await Worker.create({
      connection,
      taskQueue: zoneQueue(zone),
      activities: {
        'cluster.watch': cluster(reported),
        'node.look': async () => ({ data: reported.stored?.map((what) => ({ what })) }),
      },
    });
    const options = {
      taskQueue: TASK_QUEUES.aws,
      workflowId: zoneWatchWorkflowId(zone),
      args: [{ ...RULES, zone, ...rules }],
    };
    const ended = border.runUntil((await client.workflow.start(ZONE_WATCH_WORKFLOW_TYPE, options)).result());
    t.after(() => {
      reported.active = false;
      return ended;
    });
    const says = (holds: (watched: ZoneWatchStatus) => boolean) =>
      until(
        String(holds),
        100,
        async () => {
          const watched = await readZoneWatchStatus(client, zone);
          return watched !== null && holds(watched) && watched;
        },
        50,
      );
    return { said: reported, says, ended };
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
        ) as StartInput<'NodeReplace'> & StartInput<'EtcdRestore'>;
      },
      50,
    );

  test('replaces a machine that stays stopped, names the approver, and keeps watching', async (t) => {
    const { said: reported, says } = await watch(t, 'zone01', { afterMs: 500 });
    reported.off = ['worker-1'];
    await says(({ done }) => done.length === 1);
    const { actor, reason, repair, machine, doubt } = await inputOf('replace-zone01-worker-1');
    assert.deepEqual(
      [actor, repair.isRetirement, machine, doubt],
      ['watch:zone01', undefined, 'worker-1', undefined],
    );
    assert.match(reason ?? '', /^stopped since .*; alice approved automatic replacement$/);
    reported.off = [];
    await says(({ off }) => off.length === 0);
  });

  test('tries a failed repair again, and forgets the failure once the machine runs', async (t) => {
    const { said: reported, says } = await watch(t, 'zone02');
    reported.off = ['border-0'];
    const { failed } = await says((watched) => 'i-border-0' in watched.failed);
    assert.match(failed['i-border-0'] ?? '', /InsufficientInstanceCapacity/);
    const isRepeated = async () => (await inputOf('replace-zone02-border-0')).repair?.shortages === 1;
    await until('a second attempt', 60, isRepeated, 200);
    assert.equal((await inputOf('replace-zone02-border-0')).restart, true);
    reported.off = [];
    assert.deepEqual((await says((watched) => !('i-border-0' in watched.failed))).done, []);
  });

  test('reports a machine that one source finds unresponsive, and replaces it once two do', async (t) => {
    const { said: reported, says } = await watch(t, 'zone03');
    reported.silent = { border: ['i-worker-1'] };
    const { done, unhealthy } = await says(({ because = '' }) => because.includes('two sources'));
    assert.deepEqual([done, unhealthy], [[], 'kubelets: border']);
    reported.silent = { ...reported.silent, Kubernetes: ['i-worker-1'] };
    const { reason } = await inputOf('replace-zone03-worker-1');
    assert.match(reason ?? '', /^silent according to Kubernetes and border since/);
  });

  test('asks beyond the daily limit, and withdraws the question once the machine is back', async (t) => {
    const { said: reported, says } = await watch(t, 'zone04', { done: [new Date().toISOString()] });
    reported.off = ['worker-0'];
    assert.equal((await inputOf('replace-zone04-worker-0')).doubt, '1 machine was replaced within a day');
    reported.off = [];
    assert.equal(await env.client.workflow.getHandle('replace-zone04-worker-0').result(), 'withdrawn');
    assert.equal((await says(({ off }) => off.length === 0)).done.length, 1);
  });

  test('restarts a node that holds data', async (t) => {
    const { said: reported } = await watch(
      t,
      'zone13',
      {},
      { off: ['worker-0'], stored: ['PersistentVolume pv-1'] },
    );
    assert.equal((await inputOf('replace-zone13-worker-0')).restart, true);
    reported.off = [];
  });

  test('takes a second workflow id if another operation has the first', async (t) => {
    const args = [{ machine: 'director-0' }];
    const other = await env.client.workflow.start('NodeReplace', {
      workflowId: 'replace-zone06-director-0',
      taskQueue: TASK_QUEUES.aws,
      args,
    });
    await watch(t, 'zone06', {}, { off: ['director-0'] });
    assert.equal((await inputOf('replace-zone06-director-0-by-watch')).restart, true);
    await other.terminate();
  });

  test('queries EC2 again when a border reports a machine missing, in case the earlier query has hung', async (t) => {
    const { said: reported, says } = await watch(t, 'zone08', { afterMs: HOUR });
    reported.off = ['worker-0'];
    await says(({ off }) => off.length === 1);
    const pendingQueries = async () =>
      (await env.client.workflow.getHandle(zoneWatchWorkflowId('zone08')).describe()).raw.pendingActivities;
    const allStarted = async () => (await pendingQueries())?.every(({ lastStartedTime }) => lastStartedTime);
    await until('its queries to start', 60, allStarted, 200);
    Object.assign(reported, { deaths: 1, off: ['worker-0', 'worker-1'], silent: { border: ['i-worker-1'] } });
    await says(({ off }) => off.some(({ machine, state }) => machine === 'worker-1' && state === 'stopped'));
  });

  test('ends instead of replacing once its approval is withdrawn', async (t) => {
    const { said: reported, says, ended } = await watch(t, 'zone07', { afterMs: 3_000 });
    const approvedUntilOff = says(({ off }) => off.length === 1).then(() => (reported.approved = false));
    reported.off = ['worker-1'];
    await Promise.all([approvedUntilOff, ended]);
    await assert.rejects(env.client.workflow.getHandle('replace-zone07-worker-1').describe(), /not found/);
  });

  const LOST = { off: ['director-0'], lostDirector: 'i-director-0' };

  test('restores the zone instead of replacing a lost director', async (t) => {
    const { said: reported } = await watch(t, 'zone09', {}, LOST);
    const { actor, backup, onlyIfLost, doubt } = await inputOf('restore-zone09');
    assert.deepEqual(
      [actor, backup, onlyIfLost, doubt],
      ['watch:zone09', 'latest', 'i-director-0', undefined],
    );
    reported.off = [];
    await assert.rejects(env.client.workflow.getHandle('replace-zone09-director-0').describe(), /not found/);
  });

  test('asks before it repeats a failed restore', async (t) => {
    const { says } = await watch(t, 'zone10', { most: 3 }, LOST);
    await says(({ failed }) => /no proven backup/.test(failed['i-director-0'] ?? ''));
    assert.equal(
      (await says(({ because = '' }) => because.includes('a restore was already started'))).done.length,
      1,
    );
  });

  test('asks before a second restore within a day, and before a restore during a wider outage', async (t) => {
    const restored = { instanceId: 'i-earlier', at: new Date(Date.now() - HOUR).toISOString() };
    await watch(t, 'zone11', { restored }, LOST);
    assert.match((await inputOf('restore-zone11')).doubt ?? '', /^a restore was already started at/);
    await watch(t, 'zone12', {}, { ...LOST, off: ['director-0', 'worker-0'] });
    assert.match((await inputOf('restore-zone12')).doubt ?? '', /^2 of 4 machines are off/);
  });

  test('accepts an input that release 0.7.0 has carried on from earlier releases, and keeps its daily count', async (t) => {
    const done = [new Date(Date.now() - HOUR).toISOString()];
    const carried = { done, retiring: ['i-worker-0'], asked: 'i-worker-1', askedAt: Date.now() };
    const { says } = await watch(t, 'zone14', { most: 1, ...carried }, { off: ['worker-1'] });
    const status = await says(({ because }) => because?.includes('needs an approval'));
    assert.match(status.because, /1 machine was replaced within a day/);
    assert.deepEqual(status.done, done);
  });

  test('starts a drift check once a day', async (t) => {
    await watch(t, 'zone05', { comparedAt: Date.now() - DAY - HOUR });
    assert.equal((await inputOf('drift-zone05')).actor, 'watch:zone05');
    await assert.rejects(env.client.workflow.getHandle('drift-zone01').describe(), /not found/);
  });
});
