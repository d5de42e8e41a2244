/**
 * Runs `docker compose up` in a fresh clone, under Podman. Node's image is a stand-in, and the container gets this
 * computer's npm cache and tools instead of downloading them. The tests share the clone, and run in order.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, afterEach, before, suite, test } from 'node:test';
import { split } from 'shlex';
import { stringify } from 'yaml';
import { cacheRoot } from '../../toolchain/cache-folder.ts';
import { obtainAllTools, obtainToolByName } from '../../toolchain/index.ts';
import { skipWithout } from '../optional-tools.ts';
import { copyCheckout } from '../project/checkout-copy.ts';
import { until } from '../waiting.ts';
import { qualified } from './compose/build-image.ts';
import { ContainerEngine, run } from './compose/engine.ts';
import { buildNodeStandIn } from './compose/node-image.ts';

const CONTAINER = 'zonewright-demo-1';
const WEEK_SECONDS = 7 * 24 * 3_600;

interface Execution {
  readonly execution: { readonly workflowId: string; readonly runId: string };
  readonly status: string;
}

interface HistoryEvent {
  readonly timerStartedEventAttributes?: { readonly startToFireTimeout: string };
}

const skip = await skipWithout('podman', 'docker-compose', 'slim-root');

suite('"docker compose up" in a fresh clone', { skip }, () => {
  let folder: string;
  let engine: ContainerEngine;
  let screen: string;

  const clone = (...path: string[]): string => join(folder, 'clone', ...path);
  const compose = async (...args: string[]): Promise<string> =>
    run(await obtainToolByName('docker-compose'), [`--project-directory=${clone()}`, ...args], {
      PATH: process.env['PATH'],
      HOME: folder,
      DOCKER_HOST: engine.url,
    });
  const containers = async (): Promise<string> =>
    (await engine.podman('ps', '--all', '--format={{.Names}}')).trim();

  async function up(): Promise<void> {
    await compose('up', '--wait');
    screen = await compose('logs', '--no-log-prefix');
  }

  /** Runs the command that the demo printed with this comment. */
  function runHint(comment: string): Promise<string> {
    const [, line] = new RegExp(`^ +docker compose (.*?) +# ${comment}$`, 'm').exec(screen) ?? [];
    return compose(...split(line ?? assert.fail(`no command to ${comment}`)));
  }

  const printedLink = (): URL =>
    new URL(/See it in the Temporal UI:\n +(\S+)/.exec(screen)?.[1] ?? assert.fail('no link'));

  /** Asks the server of the Temporal UI from outside the container, as its pages do. */
  async function askUi<T>(suffix: string): Promise<T> {
    const { origin, pathname } = printedLink();
    return (await (await fetch(`${origin}/api/v1${pathname}${suffix}`)).json()) as T;
  }

  const list = async (search: string): Promise<Execution[]> =>
    (await askUi<{ executions?: Execution[] }>(search)).executions ?? [];
  const stuckRoll = async (): Promise<Execution['execution']> =>
    (await until('the stuck roll', 30, async () => (await list(printedLink().search))[0])).execution;

  before(async () => {
    await obtainAllTools(['etcd', 'haproxy', 'kube-apiserver', 'temporal', 'versitygw'], { pinned: true });
    folder = mkdtempSync('/var/tmp/zonewright-demo-');
    copyCheckout(clone());
    const npmCache = execFileSync('npm', ['config', 'get', 'cache'], { encoding: 'utf8' }).trim();
    const demo = {
      environment: { NPM_CONFIG_OFFLINE: 'true', ZONEWRIGHT_RELEASE_DOWNLOADS: 'off' },
      volumes: [`${npmCache}:/root/.cache/npm`, `${cacheRoot()}/tools:/root/.cache/zonewright/tools:ro`],
    };
    writeFileSync(clone('docker-compose.override.yml'), stringify({ services: { demo } }));
    engine = await ContainerEngine.start(join(folder, 'engine'));
    await buildNodeStandIn(engine, qualified((await compose('config', '--images')).trim()));
  });

  afterEach(async (t) => {
    if ('passed' in t && !t.passed) t.diagnostic(await compose('logs', '--tail=60'));
  });

  after(async () => {
    await engine?.stop();
    rmSync(folder, { recursive: true, maxRetries: 5 });
  });

  test('it ends with one unprivileged container, a finished roll, a proven backup and a stuck roll', async () => {
    await up();
    assert.equal(await containers(), CONTAINER);
    assert.match(await engine.podman('inspect', '--format={{.HostConfig.Privileged}}', CONTAINER), /false/);
    assert.match(await engine.podman('port', CONTAINER), /^\S+ -> 127\.0\.0\.1:\d+\n$/);
    assert.match(await (await fetch(printedLink())).text(), /<!doctype html>/i);
    assert.equal((await stuckRoll()).workflowId, 'roll-zone03-web');
    const rolls = await list(`?query=${encodeURIComponent('WorkflowId="roll-zone03-web"')}`);
    assert.ok(rolls.some(({ status }) => status === 'WORKFLOW_EXECUTION_STATUS_COMPLETED'));
    assert.match(await runHint('list the backups'), /  proven\b/);
    assert.match(await runHint('ask why it is stuck'), /blocked, asks: .*the new instances failed/);
    assert.doesNotMatch(screen, /sudo |sandbox down|curl /, 'these hints do not work outside the container');
  });

  test("Temporal's timer lets the stuck roll wait for more than a week", async () => {
    const { workflowId } = await stuckRoll();
    const { history } = await askUi<{ history: { events: HistoryEvent[] } }>(`/${workflowId}/history`);
    const timer = history.events.findLast((event) => event.timerStartedEventAttributes);
    const timeout = timer?.timerStartedEventAttributes?.startToFireTimeout ?? '';
    assert.ok(Number.parseInt(timeout) > WEEK_SECONDS, timeout);
  });

  test('a second "up" keeps the same stuck roll', async () => {
    const first = await stuckRoll();
    await up();
    assert.deepEqual(await stuckRoll(), first);
  });

  test('the printed command answers the roll, which rolls back', async () => {
    assert.match(await runHint('answer it'), /decided: roll-back/);
    await until('the rollback', 120, async () =>
      (await runHint('ask why it is stuck')).includes('everything was undone'),
    );
  });

  test('after its container is killed, "up" plays the demo again', async () => {
    await compose('kill');
    await up();
    assert.equal(screen.match(/See it in the Temporal UI/g)?.length, 2);
    assert.equal((await stuckRoll()).workflowId, 'roll-zone03-web');
  });

  test('it stops without being killed, and the printed command removes it even once there is a .env', async () => {
    await compose('stop');
    assert.equal(await engine.podman('inspect', '--format={{.State.ExitCode}}', CONTAINER), '0\n');
    cpSync(clone('.env.example'), clone('.env'));
    await runHint('end the demo');
    assert.equal(await containers(), '');
  });
});
