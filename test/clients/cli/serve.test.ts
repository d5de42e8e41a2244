/** Runs `zonewright serve` with a real embedded Temporal, an empty stand-in for S3 and the Slack stand-in. */
import assert from 'node:assert/strict';
import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { parseDocument } from 'yaml';
import type { HealthReport } from '../../../clients/serve/health.ts';
import { temporalTlsIssues } from '../../../planning/account/temporal-identity.ts';
import { loadContext } from '../../../connections/contexts.ts';
import { connectTemporal } from '../../../connections/temporal.ts';
import { identityOf, isAlive, type ProcessIdentity } from '../../../toolchain/process-identity.ts';
import { freeAddresses } from '../../free-addresses.ts';
import { CHANNEL, SlackStandIn } from '../slack/stand-in.ts';
import { until } from '../../waiting.ts';
import { zonewright } from './cli.ts';

const MAIN = join(import.meta.dirname, '../../../clients/cli/main.ts');
const folder = mkdtempSync(join(tmpdir(), 'zonewright-serve-'));
const addresses = await freeAddresses([
  'temporal',
  'ui',
  'proxy',
  'health',
  'metrics',
  'workerMetrics',
  'slack',
]);
const slack = await SlackStandIn.open();
const s3 = createServer((request, response) => {
  if (request.url?.includes('list-type=2')) response.end('<ListBucketResult></ListBucketResult>');
  else response.writeHead(404).end('<Error><Code>NoSuchKey</Code></Error>');
}).listen(0, '127.0.0.1');
await once(s3, 'listening');
const s3Url = `http://127.0.0.1:${(s3.address() as AddressInfo).port}`;

Object.assign(process.env, {
  ZONEWRIGHT_HOME: join(folder, 'config'),
  ZONEWRIGHT_SANDBOX_HOME: join(folder, 'no-sandbox'),
  ZONEWRIGHT_CONTEXT: 'prod',
  ZONEWRIGHT_SLACK_POLICY: join(folder, 'policy.yaml'),
  ZONEWRIGHT_SLACK_PORT: addresses.slack.split(':')[1],
  SLACK_API_URL: `${slack.url}/api/`,
  SLACK_BOT_TOKEN: slack.token,
  SLACK_SIGNING_SECRET: slack.signingSecret,
});
const write = (name: string, value: object): void => writeFileSync(join(folder, name), JSON.stringify(value));
write('policy.yaml', { channel: CHANNEL, rules: [{ users: ['U0ALICE'], decide: ['*'] }] });
write('notify.yaml', { receivers: { team: { command: ['true'], events: ['failed'] } } });

const project = ['--region', 'eu-central-1', '--domain', 'prod.example.com', '--zone-proxy', addresses.proxy];
assert.equal((await zonewright(['init', folder, ...project])).code, 0);
const contextFile = join(folder, 'config/contexts/prod.yaml');
const context = parseDocument(readFileSync(contextFile, 'utf8'));
context.setIn(['temporal', 'address'], addresses.temporal.replace('127.0.0.1', 'localhost'));
context.setIn(['temporal', 'ui'], `http://${addresses.ui}`);
context.setIn(['zoneProxy', 'listen'], addresses.proxy);
context.setIn(['aws', 'endpoint'], s3Url);
context.setIn(['aws', 'credentials'], { accessKeyId: 'test', secretAccessKey: 'test' });
writeFileSync(contextFile, context.toString());

const SERVE = [
  'serve',
  `--health=${addresses.health}`,
  `--metrics=${addresses.metrics}`,
  `--worker-metrics=${addresses.workerMetrics}`,
];
let server: ChildProcess;
let log = '';

after(async () => {
  server.kill('SIGKILL');
  s3.close();
  s3.closeAllConnections();
  await slack.close();
  rmSync(folder, { recursive: true, maxRetries: 3 });
});

function startServer(env: NodeJS.ProcessEnv = {}): void {
  log = '';
  server = spawn(process.execPath, [MAIN, ...SERVE], { cwd: folder, env: { ...process.env, ...env } });
  for (const stream of [server.stdout, server.stderr])
    stream?.on('data', (chunk: Buffer) => (log += chunk.toString()));
}

async function waitForHealth(
  status: number,
  accept: (report: HealthReport) => boolean = () => true,
): Promise<HealthReport> {
  const poll = async () => {
    if (server.exitCode !== null) return 'exited';
    const response = await fetch(`http://${addresses.health}/healthz`);
    const report = (await response.json()) as HealthReport;
    return response.status === status && accept(report) && report;
  };
  const report = await until(`health status ${status}`, 90, poll, 100).catch(() => assert.fail(log));
  return report === 'exited' ? assert.fail(log) : report;
}

const statusOf = ({ processes }: HealthReport, name: string) =>
  processes.find((one) => one.name === name) ?? assert.fail(`no process "${name}"`);

/** Every process in the process groups of the servers. */
function processesOf({ processes }: HealthReport): ProcessIdentity[] {
  const rows = execFileSync('ps', ['-e', '-o', 'pid=,pgid='], { encoding: 'utf8' }).trim().split('\n');
  return rows.flatMap((row) => {
    const [pid = 0, group] = row.trim().split(/\s+/).map(Number);
    return processes.some((one) => one.pid === group) ? (identityOf(pid) ?? []) : [];
  });
}

test('serve starts every server, and the CLI finds its Temporal', async () => {
  startServer();
  await waitForHealth(503);
  const { processes } = await waitForHealth(200);
  assert.deepEqual(
    processes.map(({ name, restarts }) => [name, restarts]),
    ['temporal', 'worker', 'zone-proxy', 'metrics', 'notify', 'slack'].map((name) => [name, 0]),
  );
  assert.ok(log.includes(`Serving context "prod"; health at http://${addresses.health}/healthz`), log);
  assert.ok(!log.includes(slack.token));
  assert.match((await zonewright(['workers', 'versions'])).stdout, /current/);
  assert.deepEqual(await temporalTlsIssues(loadContext()), [], 'machines trust the zone proxy');
  for (const url of [`${addresses.metrics}/metrics`, `${addresses.workerMetrics}/metrics`, addresses.ui])
    assert.equal((await fetch(`http://${url}`)).status, 200, url);
});

test(
  'the embedded Temporal listens on loopback addresses only',
  { skip: process.platform !== 'linux' },
  async () => {
    const { pid } = statusOf(await waitForHealth(200), 'temporal');
    const sockets = execFileSync('ss', ['--listening', '--tcp', '--numeric', '--processes'], {
      encoding: 'utf8',
    })
      .split('\n')
      .filter((row) => row.includes(`pid=${pid},`))
      .map((row) => row.split(/\s+/)[3]);
    assert.ok(sockets.includes(addresses.temporal), sockets.join());
    assert.deepEqual(
      sockets.filter((address) => !address?.startsWith('127.0.0.1:')),
      [],
    );
  },
);

test('a second serve for the same context is refused', async () => {
  const { code, stderr } = await zonewright(SERVE);
  assert.equal(code, 3, stderr);
  assert.match(stderr, new RegExp(`process ${server.pid} already serves it`));
});

test('a killed Temporal or worker is reported and restarted', async () => {
  for (const name of ['temporal', 'worker']) {
    process.kill(statusOf(await waitForHealth(200), name).pid ?? assert.fail(), 'SIGKILL');
    // Temporal can be back before the endpoint's call to it times out.
    if (name === 'worker') await waitForHealth(503, (report) => statusOf(report, name).state !== 'ready');
    const restarted = await waitForHealth(200, (report) => statusOf(report, name).restarts > 0);
    const { restarts, lastExit } = statusOf(restarted, name);
    assert.deepEqual([restarts, lastExit], [1, 'was killed by SIGKILL']);
  }
});

test('a killed serve leaves no process, and the next one has its data', async () => {
  const running = processesOf(await waitForHealth(200));
  assert.ok(running.length >= 6);
  const before = await connectTemporal(loadContext());
  await before.workflow.start('Unserved', { workflowId: 'kept', taskQueue: 'unserved' });
  await before.connection.close();
  server.kill('SIGKILL');
  await until('all processes to end', 10, async () => !running.some(isAlive), 50);

  startServer({ SLACK_BOT_TOKEN: 'xoxb-revoked' });
  await waitForHealth(503, (report) => statusOf(report, 'slack').lastExit !== undefined);
  const client = await connectTemporal(loadContext());
  try {
    assert.equal((await client.workflow.getHandle('kept').describe()).status.name, 'RUNNING');
    const { config } = await client.workflowService.describeNamespace({ namespace: 'default' });
    assert.equal(Number(config?.workflowExecutionRetentionTtl?.seconds), 30 * 86_400);
  } finally {
    await client.connection.close();
  }
});

test('a failing Slack bot does not stop the others, and SIGTERM stops them all', async () => {
  const report = await waitForHealth(503, (one) => statusOf(one, 'slack').restarts > 0);
  assert.equal(statusOf(report, 'worker').state, 'ready');
  const running = processesOf(report);
  server.kill('SIGTERM');
  assert.deepEqual(await once(server, 'exit'), [0, null], log);
  await until('all processes to end', 5, async () => !running.some(isAlive), 50);
  const { stderr } = await zonewright(['workers', 'versions']);
  assert.match(stderr, /expected: "zonewright serve" running on this machine/);
});

test('if the zone proxy cannot start, serve stops the others and fails', async () => {
  rmSync(loadContext().zoneProxy?.caKeyFile ?? assert.fail());
  startServer();
  assert.deepEqual(await once(server, 'close'), [1, null], log);
  assert.match(
    log,
    /\[zone-proxy\] error: Cannot use the CA .* is missing[^]*error: Cannot start zone-proxy/,
  );
  await assert.rejects(connectTemporal(loadContext()), /Cannot reach Temporal/);
});
