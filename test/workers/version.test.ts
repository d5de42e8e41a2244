/** Workers of two versions of one release running side by side on a real Temporal server. */
import type { WorkflowHandle, WorkflowOptions } from '@temporalio/client';
import type { TestWorkflowEnvironment } from '@temporalio/testing';
import { Worker } from '@temporalio/worker';
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test, type TestContext } from 'node:test';
import { promisify } from 'node:util';
import type { DoctorReport } from '../../clients/doctor/doctor.ts';
import { QueueMetrics } from '../../clients/metrics/exporter.ts';
import { explainOperation, queryFinalProgress, pollOperation } from '../../clients/runs/explain.ts';
import { startOperation } from '../../clients/runs/start.ts';
import { canOperationBeQueried, isTaskQueuePolled } from '../../connections/pollers.ts';
import { deleteOldWorkerVersions } from '../../connections/version-changes.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import {
  pinnedDeploymentOptions,
  registerTemporalWorkerVersion,
  shouldPromoteWorkerVersion,
  workflowBundleVersion,
} from '../../workers/version.ts';
import { createTestUser, useTemporal, zonewright, type CliResult } from '../clients/cli/cli.ts';
import { silenceSdkLogs } from '../workflows/sdk-logs.ts';
import { toyBundle } from '../workflows/toy-bundle.ts';
import { untilValue } from '../waiting.ts';
import { startTemporal } from '../temporal-server.ts';

const QUEUE = TASK_QUEUES.workflows;

/** The search attributes and memo that a real operation sets in its first workflow task. */
const AS_OPERATION = {
  searchAttributes: { [SEARCH_ATTRIBUTES.operation]: ['ToyOperation'] },
  memo: {
    explain: {
      operation: 'toy',
      type: 'ToyOperation',
      actor: 'alice',
      reason: '',
      startedAt: '2030-01-01T00:00:00.000Z',
      state: 'running',
      headline: 'running',
      waits: [],
      decisions: [],
      youCan: [],
    },
  },
};

interface Release {
  readonly version: string;
  readonly stop: () => Promise<void>;
}

suite('releases side by side', () => {
  let env: TestWorkflowEnvironment;
  let old: Release;
  let next: Release;
  /** An open and a closed operation of the next release. */
  let stranded: WorkflowHandle;
  let finished: WorkflowHandle;
  const open = new Set<Release>();

  before(async () => {
    silenceSdkLogs();
    const settings = ['VisibilityGracePeriod', 'RefreshInterval'].flatMap((name) => [
      '--dynamic-config-value',
      `matching.wv.VersionDrainageStatus${name}="1s"`,
    ]);
    // Temporal forgets a stopped worker after five minutes by default.
    settings.push('--dynamic-config-value', 'matching.PollerHistoryTTL="5s"');
    settings.push('--dynamic-config-value', 'matching.longPollExpirationInterval="2s"');
    settings.push(
      ...Object.values(SEARCH_ATTRIBUTES).flatMap((name) => ['--search-attribute', `${name}=Keyword`]),
    );
    env = await startTemporal({ extraArgs: settings });
  });
  after(async () => {
    for (const release of open) await release.stop();
    await env.teardown();
  });

  async function release(name: 'old' | 'new'): Promise<Release> {
    const bundle = await toyBundle(`test/workflows/toys-release-${name}.ts`);
    const version = workflowBundleVersion(bundle);
    const worker = await Worker.create({
      connection: env.nativeConnection,
      taskQueue: QUEUE,
      workflowBundle: bundle,
      workerDeploymentOptions: pinnedDeploymentOptions(version),
    });
    const running = worker.run();
    await registerTemporalWorkerVersion(env.client, version);
    const started: Release = {
      version,
      stop: async () => {
        open.delete(started);
        worker.shutdown();
        await running;
      },
    };
    open.add(started);
    return started;
  }

  const begin = async (type: string, options: Partial<WorkflowOptions> = {}): Promise<WorkflowHandle> => {
    const workflowId = `${type}-${crypto.randomUUID()}`;
    const handle = await env.client.workflow.start(type, { ...options, workflowId, taskQueue: QUEUE });
    // A workflow is pinned to a version once its first task has completed.
    await untilValue(
      async () => (await handle.fetchHistory()).events ?? [],
      (events) => events.some(({ workflowTaskCompletedEventAttributes: done }) => done),
    );
    return handle;
  };
  const endOf = async (handle: WorkflowHandle): Promise<unknown> => {
    await handle.signal('go-on');
    return handle.result();
  };
  const workers = (t: TestContext, ...args: string[]) => cli(t, 'workers', ...args);
  async function cli(t: TestContext, ...args: string[]): Promise<CliResult> {
    const { env: userEnv } = createTestUser(t);
    useTemporal(userEnv, env.address);
    return zonewright(args, { env: userEnv });
  }
  /** Returns the state of each version, as the CLI reports it. */
  async function states(t: TestContext): Promise<Readonly<Record<string, string>>> {
    const { stdout, stderr } = await workers(t, 'versions', '--json');
    assert.equal(stderr, '');
    const { versions } = JSON.parse(stdout) as { versions: { version: string; state: string }[] };
    return Object.fromEntries(versions.map(({ version, state }) => [version, state]));
  }

  /** Returns the problems that `doctor` reports for worker versions. */
  async function diagnosed(t: TestContext): Promise<string[]> {
    const { stdout } = await cli(t, 'doctor', '--json');
    const { checks, shortfalls } = JSON.parse(stdout) as DoctorReport;
    const found = shortfalls.filter(({ check }) => check === 'worker versions');
    assert.equal(checks.find(({ check }) => check === 'worker versions')?.passed, found.length === 0);
    return found.map(({ value, expected }) => `${String(value)}: ${expected}`);
  }
  /** The metric `zonewright_task_queue_polled`, by version. */
  async function polled(): Promise<Readonly<Record<string, number>>> {
    const metrics = new QueueMetrics(env.client);
    await metrics.update([]);
    const [gauge] = await metrics.registry.getMetricsAsJSON();
    const own = (gauge?.values ?? []).filter(({ labels }) => labels['queue'] === QUEUE);
    return Object.fromEntries(own.map(({ labels, value }) => [String(labels['version']), value]));
  }

  test('an operation finishes on the release that started it, while new ones start on the next', async (t) => {
    assert.deepEqual(await states(t), {});
    old = await release('old');
    const operation = await begin('ToyOperation');
    const keeper = await begin('ToyKeeper');
    next = await release('new');
    // Right after a change, the server sometimes reports that the deployment does not exist.
    const both = await untilValue(
      () => states(t),
      (seen) => next.version in seen,
    );
    assert.deepEqual(both, { [old.version]: 'draining', [next.version]: 'current' });
    assert.equal(await endOf(await begin('ToyOperation')), 'new');
    assert.equal(await isTaskQueuePolled(env.client, QUEUE, 'workflows', old.version), true);
    assert.equal(await isTaskQueuePolled(env.client, QUEUE, 'workflows', 'no such version'), false);
    assert.equal(await endOf(operation), 'old');
    assert.equal(await endOf(keeper), 'new', 'a long-lived workflow moves to the new release');
  });

  test('doctor and the metric report no problem if every version in use has a worker', async (t) => {
    assert.deepEqual(await diagnosed(t), []);
    assert.equal((await polled())[next.version], 1);
  });

  test('a release without open operations is drained, and its workers can be stopped', async (t) => {
    await untilValue(
      () => states(t),
      (seen) => seen[old.version] === 'drained',
    );
    const { stdout } = await workers(t, 'versions');
    assert.match(stdout, new RegExp(`^${old.version} +drained +.*its Temporal workers can be stopped`, 'm'));
  });

  test('promoting the earlier version rolls a release back, and a worker restart does not undo that', async (t) => {
    assert.equal((await workers(t, 'promote', 'nonsense')).code, 2);
    stranded = await begin('ToyOperation', AS_OPERATION);
    finished = await begin('ToyOperation', AS_OPERATION);
    await endOf(finished);
    const lasting = [await begin('ZoneKeeper'), await begin('ZoneWatch')];
    await untilValue(
      () => env.client.workflow.count("WorkflowType IN ('ZoneKeeper', 'ZoneWatch')"),
      ({ count }) => count === 2,
    );
    const { code, stdout } = await workers(t, 'promote', old.version);
    assert.equal(code, 0);
    assert.match(stdout, /New operations start on \S+; open operations stay on their version/);
    assert.equal(await endOf(await begin('ToyOperation')), 'old');
    for (const { workflowId } of lasting)
      assert.equal(
        await endOf(env.client.workflow.getHandle(workflowId)),
        'old',
        `${workflowId} moves to the promoted version`,
      );
    await next.stop();
    next = await release('new');
    assert.equal((await states(t))[old.version], 'current');
    assert.equal(await endOf(await begin('ToyOperation')), 'old');
  });

  test('op list, op explain, doctor and the metric name a version that has open operations and no worker', async (t) => {
    await next.stop();
    await untilValue(polled, (seen) => seen[next.version] === 0 && seen[old.version] === 1);
    const advice = `its open operations cannot continue; the current version takes over those of its own release within two minutes; for any other, start a Temporal worker of version ${next.version} until it has drained, or run "zonewright op abort ID --terminate"`;
    const listed = await cli(t, 'op', 'list');
    assert.ok(listed.stdout.includes(stranded.workflowId), listed.stdout);
    assert.equal(listed.stderr, `warning: no Temporal worker runs version ${next.version}, so ${advice}\n`);
    const { stdout } = await cli(t, 'op', 'explain', stranded.workflowId);
    assert.ok(stdout.includes(`${QUEUE} (version ${next.version})`), stdout);
    assert.deepEqual(await diagnosed(t), [`${next.version}: a running worker: ${advice}`]);
  });

  test('operations of a version without workers are read without a query', async (t) => {
    const { mock } = t.mock.method(env.client.workflowService, 'queryWorkflow');
    const ended = await explainOperation(env.client, finished.workflowId);
    assert.deepEqual([ended.from, ended.explanation.state, ended.result], ['memo', 'done', 'new']);
    assert.equal(await queryFinalProgress(env.client, finished.workflowId), undefined);
    assert.equal((await pollOperation(env.client, stranded.workflowId)).explanation?.state, 'running');
    assert.equal(mock.callCount(), 0);
    const { code, stdout } = await cli(t, 'op', 'show', finished.workflowId, '--json');
    assert.equal(code, 0);
    assert.partialDeepStrictEqual(JSON.parse(stdout), { operation: { state: 'done' }, result: 'new' });
  });

  test('the open operation finishes when a worker of its version returns', async () => {
    next = await release('new');
    assert.equal(await endOf(stranded), 'new');
  });

  test('an operation is listed before its first task, with a warning that no worker runs the current version', async (t) => {
    const ended = await begin('ToyOperation');
    await endOf(ended);
    await old.stop();
    await untilValue(
      async () => canOperationBeQueried(env.client, await ended.describe()),
      (can) => !can,
    );
    assert.match((await cli(t, 'op', 'list', '--zone', 'zone07')).stderr, /new operations cannot start/);
    assert.match((await diagnosed(t)).join(), new RegExp(`^${old.version}: .*new operations cannot start`));
    assert.equal((await polled())[old.version], 0);
    const input = { zone: 'zone07' };
    await startOperation(
      env.client,
      { type: 'CheckDrift', id: 'drift-zone07', hash: '', plan: '', input },
      { actor: 'ops' },
    );
    const { stderr } = await untilValue(
      () => cli(t, 'op', 'list', '--zone', 'zone07'),
      ({ stdout }) => stdout.includes('drift-zone07'),
    );
    assert.match(
      stderr,
      new RegExp(`no Temporal worker runs version ${old.version}, so new operations cannot start`),
    );
    await untilValue(
      () => cli(t, 'op', 'explain', 'drift-zone07'),
      (explained) => explained.stderr.includes(`(version ${old.version})`),
    );
  });

  test('the oldest drained versions are deleted, but never the current version', async (t) => {
    await next.stop();
    assert.deepEqual(await deleteOldWorkerVersions(env.client), []);
    await untilValue(
      () => deleteOldWorkerVersions(env.client, 0),
      (deleted) => deleted.includes(next.version),
    );
    await untilValue(
      () => states(t),
      (seen) => Object.keys(seen).join() === old.version,
    );
  });
});

test('the same code has the same version regardless of the build directory', async (t) => {
  const cache = mkdtempSync(join(tmpdir(), 'zonewright-bundles-'));
  t.after(() => rmSync(cache, { recursive: true }));
  const bundler = join(import.meta.dirname, '../../workers/bundle.ts');
  const script = `console.log((await (await import('${bundler}')).workflowBundle()).codePath)`;
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', script], {
    cwd: tmpdir(),
    env: { ...process.env, ZONEWRIGHT_CACHE: cache },
  });
  const elsewhere = { codePath: stdout.trim() };
  const version = workflowBundleVersion(elsewhere);
  const code = readFileSync(elsewhere.codePath, 'utf8');
  assert.ok(!code.includes('"../'), 'module names are relative to the checkout');
  // The source map contains a file name that differs between directories.
  writeFileSync(elsewhere.codePath, code.replace(/(sourceMappingURL=.{100})./, '$1_'));
  assert.equal(workflowBundleVersion(elsewhere), version);
});

test('a version becomes current only if it is the newest and has never been current', () => {
  const first = '2030-01-01T00:00:00.000Z';
  const second = '2030-01-02T00:00:00.000Z';
  const current = { version: 'a', state: 'current', createdAt: first, activeSince: first } as const;
  const fresh = { version: 'b', state: 'inactive', createdAt: second } as const;
  assert.equal(shouldPromoteWorkerVersion('b', [fresh]), true);
  assert.equal(shouldPromoteWorkerVersion('b', [fresh, current]), true);
  assert.equal(shouldPromoteWorkerVersion('a', [fresh, current]), false);
  assert.equal(
    shouldPromoteWorkerVersion('b', [{ ...fresh, state: 'draining', activeSince: second }, current]),
    false,
  );
  assert.equal(
    shouldPromoteWorkerVersion('b', [
      { ...fresh, createdAt: first },
      { ...current, createdAt: second },
    ]),
    false,
  );
});

test('a version of an older release never becomes current by itself, even if Temporal saw it later', () => {
  const first = '2030-01-01T00:00:00.000Z';
  const second = '2030-01-02T00:00:00.000Z';
  const promotes = (version: string, createdAt: string): boolean =>
    shouldPromoteWorkerVersion(version, [
      { version, state: 'inactive', createdAt },
      { version: '0.9.0-aa', state: 'current', createdAt: '2030-01-01T12:00:00.000Z' },
    ]);
  assert.equal(promotes('0.8.0-bb', second), false);
  assert.equal(promotes('0.10.0-bb', first), true);
});
