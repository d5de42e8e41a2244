/**
 * The demo on a production Temporal cluster, with two replicas of every Temporal worker. During its operations, Temporal
 * nodes are killed and PostgreSQL is restarted.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { after, before, suite, test } from 'node:test';
import type { DoctorReport } from '../../clients/doctor/doctor.ts';
import { sandboxContextFile } from '../../domain/context.ts';
import { createSandboxEnvironment } from '../../sandbox/environment.ts';
import { temporalWorkerService, zoneProxyService } from '../../sandbox/own-processes.ts';
import { buildSandboxContext } from '../../sandbox/prepare.ts';
import { isAlive } from '../../sandbox/processes.ts';
import { resetSandbox } from '../../sandbox/reset.ts';
import { SANDBOX_SERVERS } from '../../sandbox/services.ts';
import { SANDBOX_ENVIRONMENT } from '../../sandbox/settings.ts';
import { readSandboxState, writePrivateJson } from '../../sandbox/state.ts';
import { bringSandboxUp } from '../../sandbox/up.ts';
import { zonewright } from '../clients/cli/cli.ts';
import { skipWithout } from '../optional-tools.ts';
import { CLUSTER_TOOLS, TemporalCluster } from './temporal-cluster.ts';
import { until } from '../waiting.ts';

const MAIN = join(import.meta.dirname, '../../clients/cli/main.ts');
/** A separate home has no baked image, so the bake really runs. */
const HOME = `/var/lib/zonewright/cluster-${process.pid}`;
const NAMESPACE = SANDBOX_ENVIRONMENT.name;
const ZONE = 'zone03';
const WORKER_PROCESSES = ['workers', 'workers-2'];
const WORKFLOWS = [
  'BakeAmi',
  'CreateZone',
  'RollingServiceUpdate',
  'EtcdBackupRestore',
  'NodeJoin',
  'NodeRemove',
];
/** Two seconds of the demo's 200 requests a second. */
const MIN_REQUESTS = 400;

interface Fault {
  /** The fault waits until the operation's history has this many events, so that it interrupts work in progress. */
  readonly afterEvents: number;
  inject(cluster: TemporalCluster): Promise<void>;
}

/** By workflow type. The demo sends requests to its service during the roll and the removal. */
const FAULTS: Readonly<Record<string, Fault>> = {
  RollingServiceUpdate: { afterEvents: 67, inject: (cluster) => cluster.killNode(0) },
  NodeRemove: { afterEvents: 67, inject: (cluster) => cluster.restartDatabase() },
};

suite(
  'the demo on a Temporal cluster',
  { timeout: 1_800_000, skip: await skipWithout(...CLUSTER_TOOLS) },
  () => {
    const config = mkdtempSync(join(tmpdir(), 'zonewright-cluster-'));
    const env = { ZONEWRIGHT_SANDBOX_HOME: HOME, ZONEWRIGHT_HOME: config, ZONEWRIGHT_CONTEXT: '' };
    const operations: { type: string; id: string; runId: string }[] = [];
    const faultTimes = new Map<string, Date>();
    let cluster: TemporalCluster;
    let screen = '';

    /** The demo's two rolls have the same workflow id. The first is the good release. */
    function describeOperation(type: string, index = 0) {
      const operation = operations.filter((one) => one.type === type)[index];
      assert.ok(operation, `the demo ran no ${type}`);
      return cluster.client(NAMESPACE).workflow.getHandle(operation.id, operation.runId).describe();
    }

    async function inject(type: string, id: string, fault: Fault): Promise<void> {
      const handle = cluster.client(NAMESPACE).workflow.getHandle(id);
      const hasBegun = async (): Promise<boolean> =>
        (await handle.describe()).historyLength >= fault.afterEvents;
      await until(`${id} to have ${fault.afterEvents} events`, 120, hasBegun, 100);
      faultTimes.set(type, new Date());
      await fault.inject(cluster);
    }

    /** Runs the demo and injects the faults. Interrupts it if an operation asks a question, which would wait for hours. */
    async function runDemo(): Promise<void> {
      const demo = spawn(process.execPath, [MAIN, 'start'], {
        env: { ...process.env, ...env },
        stdio: ['ignore', 'ignore', 'pipe'],
      });
      const closed = once(demo, 'close');
      const faults: Promise<unknown>[] = [];
      for await (const line of createInterface(demo.stderr)) {
        screen += `${line}\n`;
        console.log(line);
        if (line.includes('if unanswered by')) demo.kill('SIGKILL');
        const [, type = '', id] = /^ {2}workflow (\w+), operation (\S+)$/.exec(line) ?? [];
        if (id === undefined) continue;
        const fault = operations.some((one) => one.type === type) ? undefined : FAULTS[type];
        const { runId } = await cluster.client(NAMESPACE).workflow.getHandle(id).describe();
        operations.push({ type, id, runId });
        if (fault) faults.push(inject(type, id, fault).catch((error: unknown) => error));
      }
      const [code] = await closed;
      assert.deepEqual((await Promise.all(faults)).filter(Boolean), []);
      assert.equal(code, 0, screen);
    }

    async function json<T>(...args: string[]): Promise<T> {
      const { code, stdout, stderr } = await zonewright([...args, '--json'], { env });
      assert.equal(code, 0, stderr);
      return JSON.parse(stdout) as T;
    }

    before(async () => {
      cluster = await TemporalCluster.start();
      await cluster.setUpNamespace(NAMESPACE);
      await bringSandboxUp({
        home: HOME,
        speed: 5,
        servers: SANDBOX_SERVERS.filter(({ name }) => name !== 'temporal'),
        environment: async (state) => {
          await createSandboxEnvironment(state);
          const temporal = cluster.contextSettings(NAMESPACE);
          writePrivateJson(sandboxContextFile(HOME), { ...buildSandboxContext(HOME, state), temporal });
        },
        // These start after the context has been changed.
        workers: [
          zoneProxyService,
          ...WORKER_PROCESSES.map((name) => temporalWorkerService(name, { metrics: false })),
        ],
      });
      await runDemo();
    });

    after(async () => {
      try {
        await resetSandbox({ home: HOME });
      } finally {
        await cluster.stop();
        rmSync(config, { recursive: true });
      }
    });

    test('completes the six workflows', async () => {
      for (const type of WORKFLOWS)
        assert.equal((await describeOperation(type)).status.name, 'COMPLETED', type);
    });

    test('rolls back the bad release', async () => {
      assert.equal((await describeOperation('RollingServiceUpdate', 1)).status.name, 'FAILED');
      assert.match(screen, /the new instances failed .*everything was undone/s);
    });

    test('each fault happened while its operation was running', async () => {
      for (const type of Object.keys(FAULTS)) {
        const { startTime, closeTime } = await describeOperation(type);
        const time = faultTimes.get(type);
        assert.ok(time && closeTime && startTime < time && time < closeTime, type);
      }
    });

    test('no request failed during the roll or the drain', () => {
      const loads = [...screen.matchAll(/^ {2}(\d+) requests, (\d+) failed.*$/gm)];
      assert.equal(loads.length, 3, screen);
      // The second is the bad release.
      for (const [line, sent, failed] of loads.toSpliced(1, 1))
        assert.ok(Number(sent) >= MIN_REQUESTS && failed === '0', line);
    });

    test('no machine was created twice', async () => {
      const { machines } = await json<{ machines: { machine: string; state: string }[] }>(
        'node',
        'list',
        ZONE,
      );
      assert.deepEqual(machines.map(({ machine, state }) => `${machine} ${state}`).toSorted(), [
        'border-0 running',
        'director-0 running',
        'worker-1 running',
        'worker-2 running',
      ]);
    });

    test('both replicas ran workflow tasks and activities, and no process died', async () => {
      const processes = readSandboxState(HOME)?.processes ?? [];
      assert.deepEqual(
        processes.filter((one) => !isAlive(one)),
        [],
      );
      const { workflow } = cluster.client(NAMESPACE);
      const histories = await Promise.all(
        operations.map(({ id, runId }) => workflow.getHandle(id, runId).fetchHistory()),
      );
      const events = histories.flatMap((history) => history.events ?? []);
      for (const kind of [
        'workflowTaskStartedEventAttributes',
        'activityTaskStartedEventAttributes',
      ] as const) {
        const identities = [...new Set(events.flatMap((event) => event[kind]?.identity ?? []))].join(' ');
        for (const { name, pid } of processes.filter((one) => WORKER_PROCESSES.includes(one.name)))
          assert.match(identities, new RegExp(`\\b${pid}\\b`), `${kind} of ${name}`);
      }
    });

    test('doctor finds no problem with Temporal or the workers', async () => {
      const { stdout, stderr } = await zonewright(['doctor', '--json'], { env });
      const { checks } = JSON.parse(stdout) as DoctorReport;
      for (const name of ['temporal', 'temporal namespace', 'worker versions'])
        assert.equal(checks.find(({ check }) => check === name)?.passed, true, `${name}: ${stdout}${stderr}`);
    });

    test('a query workflow reaches the border, and is deleted afterwards', async () => {
      const { instances } = await json<{ instances: { healthy: boolean }[] | null }>(
        'service',
        'show',
        ZONE,
        'web',
      );
      assert.equal(instances?.filter(({ healthy }) => healthy).length, 5);
      const { workflow } = cluster.client(NAMESPACE);
      const left = (): Promise<{ count: number }> =>
        workflow.count("TemporalNamespaceDivision = 'zonewright-query'");
      // Temporal deletes a closed workflow in the background, and retries with a backoff of up to three minutes.
      await until('query workflows to be deleted', 400, async () => (await left()).count === 0);
    });
  },
);
