/** The demo that `npm start` runs for a user who is not root. */
import { Client, Connection } from '@temporalio/client';
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { sandboxHomeFromEnv } from '../../domain/context.ts';
import { findSandboxProcesses } from '../../sandbox/processes.ts';
import { resetSandbox } from '../../sandbox/reset.ts';
import { readSandboxState } from '../../sandbox/state.ts';
import { obtainAllTools } from '../../toolchain/index.ts';
import { zonewright } from '../clients/cli/cli.ts';
import { until } from '../waiting.ts';

const folder = mkdtempSync(join(tmpdir(), 'zonewright-light-'));
const home = join(folder, 'sandbox');
const env = { ZONEWRIGHT_SANDBOX_HOME: home, ZONEWRIGHT_HOME: folder, ZONEWRIGHT_CONTEXT: '' };
const START = process.getuid?.() === 0 ? 'start --light' : 'start';
const run = (line: string) => zonewright(line.split(' '), { env });
let screen: string;

/** Asks the server of the Temporal UI, as its pages do. */
const askUi = async (path: string) =>
  (await fetch(`${readSandboxState(home)?.temporalUi}/api/v1/namespaces/dev/${path}`)).json();
const runHint = (pattern: RegExp) =>
  execFileSync('sh', ['-c', pattern.exec(screen)?.[0] ?? 'false'], { encoding: 'utf8' });

before(async () => {
  await obtainAllTools(['etcd', 'haproxy', 'kube-apiserver', 'temporal', 'versitygw']);
  const { code, stderr } = await run(START);
  assert.equal(code, 0, stderr);
  screen = stderr;
});
after(async () => {
  await resetSandbox({ home });
  rmSync(folder, { recursive: true });
});

test('it says what is simulated, and how to get the full demo', () => {
  assert.match(screen, /Simulated: the kubelets.*The full demo .*sudo /s);
});

test('a second Temporal worker finishes the roll of the one that was killed, and no request fails', async () => {
  assert.match(screen, /kill -9 \d+.*\d{3,} requests, 0 failed; answered by web:v1: \d+, web:v2: \d+/s);
  const query = encodeURIComponent('WorkflowId="roll-zone03-web" AND ExecutionStatus="Completed"');
  const { runId } = (await askUi(`workflows?query=${query}`)).executions[0].execution;
  const { history } = await askUi(`workflows/roll-zone03-web/history?execution.runId=${runId}`);
  const workers = history.events.flatMap(
    (event) => event.workflowTaskCompletedEventAttributes?.identity ?? [],
  );
  assert.equal(new Set(workers).size, 2);
});

test('the backup is proven, and the deleted namespace is back', async () => {
  assert.match((await run('etcd backups zone03')).stdout, /  proven\b/);
  assert.match(screen, /namespace "shop" deleted.* 2 created.*\{"tea":"3.50"\}/s);
});

test('the printed link lists the stuck roll, the old version serves, and the printed answer rolls it back', async () => {
  const [link = ''] = /workflows\?query=\S+/.exec(screen) ?? [];
  const listed = await until('the list', 30, async () => (await askUi(link)).executions?.[0]);
  assert.equal(listed.execution.workflowId, 'roll-zone03-web');
  assert.equal(await (await fetch(/curl (\S+)/.exec(screen)![1]!)).text(), 'web:v2\n');
  const pods = () => runHint(/^.*--kubeconfig .*$/m);
  assert.match(screen, /the new instances failed 100\.0% .* the old ones 0\.0%/);
  assert.match(pods(), /web-g3-/);
  assert.equal((await run('op decide roll-zone03-web roll-back')).code, 0);
  await until('the new pods to go', 60, async () => !pods().includes('web-g3-'));
});

test('a clean-up ends a terminated roll, also beside a terminated backup', async () => {
  const client = new Client({
    connection: await Connection.connect({ address: readSandboxState(home)?.temporalAddress }),
    namespace: 'dev',
  });
  const answer = async () => (await fetch(/curl (\S+)/.exec(screen)![1]!)).text();
  await until(
    'the rollback to end',
    60,
    async () => !(await run('op list')).stdout.includes('roll-zone03-web'),
  );
  await run('service roll zone03 web --image web:v4 --soak 5m --yes --detach');
  await until('the new version', 60, async () => (await answer()) === 'web:v4\n');
  const backup = client.workflow.getHandle((await run('etcd backup zone03 --detach')).stdout.trim());
  await until('the backup to begin', 60, async () => (await backup.describe()).historyLength > 10, 20);
  await backup.terminate();
  await client.workflow.getHandle('roll-zone03-web').terminate();
  await until(
    'the list',
    60,
    async () => (await client.workflow.count("ExecutionStatus = 'Terminated'")).count >= 2,
  );
  await client.connection.close();
  const { code, stdout, stderr } = await run('op clean-up --remove --zones --yes --wait 2m');
  assert.equal(code, 0, stderr);
  assert.match(stdout, /^backup-zone03\S+ +terminated/m);
  assert.equal(await answer(), 'web:v2\n');
});

test('a second start changes nothing, and what needs machines is refused with the reason', async () => {
  assert.match((await run(START)).stdout, /already exists/);
  assert.equal((await run(`${START} --once`)).code, 3);
  assert.match((await run(`${START} --file examples/zone.yaml`)).stderr, /the light demo has no machines/);
  assert.match((await run('node remove zone03 worker-0 --plan')).stderr, /the light sandbox has no EC2/);
});

test('"sandbox down" leaves nothing running', async () => {
  assert.equal((await run('sandbox down')).stdout, 'The sandbox is down\n');
  assert.deepEqual([findSandboxProcesses(home), existsSync(join(home, 'kubeconfig'))], [[], false]);
});

test("a user's sandbox is not root's", () => {
  assert.equal(sandboxHomeFromEnv({ HOME: '/home/a' }, 0), '/var/lib/zonewright/sandbox');
  assert.equal(sandboxHomeFromEnv({ HOME: '/home/a' }, 1000), '/home/a/.local/state/zonewright/sandbox');
});
