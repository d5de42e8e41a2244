/**
 * Follows docs/start/aws.md against an empty sandbox account: every `$` line of the page runs in a shell, in order, and what the page asks
 * for in prose is done at its place. Only addresses and names differ, and `--yes` stands in for the terminal's question.
 */
import assert from 'node:assert/strict';
import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { parse, parseDocument } from 'yaml';
import { adminArn } from '../../sandbox/aws/iam/identity.ts';
import { stopSandboxWhileHoldingLock } from '../../sandbox/down.ts';
import { TEMPORAL_SERVICE_ADDRESS } from '../../sandbox/network/model.ts';
import { SANDBOX_SERVERS } from '../../sandbox/services.ts';
import { SANDBOX_ENVIRONMENT } from '../../sandbox/settings.ts';
import { bringSandboxUp } from '../../sandbox/up.ts';
import '../aws-environment.ts';
import { freeAddresses } from '../free-addresses.ts';
import { installCommands, readGuide } from './guide.ts';
import { until } from '../waiting.ts';

const SANDBOX_HOME = '/var/lib/zonewright/aws-guide';
const DOMAIN = 'prod.zonewright.test';
const ASKS = /^zonewright (aws setup|zone create|service apply)/;

const folder = mkdtempSync(join(tmpdir(), 'zonewright-guide-'));
const contextFile = join(folder, 'config/contexts/prod.yaml');
const servers: ChildProcess[] = [];
after(async () => {
  await Promise.all(servers.map((server) => server.kill() && once(server, 'exit')));
  await stopSandboxWhileHoldingLock(SANDBOX_HOME);
  rmSync(folder, { recursive: true });
});

mkdirSync(SANDBOX_HOME, { recursive: true });
await stopSandboxWhileHoldingLock(SANDBOX_HOME);
const state = await bringSandboxUp({
  home: SANDBOX_HOME,
  // "zonewright serve" brings its own Temporal.
  servers: SANDBOX_SERVERS.filter(({ name }) => name !== 'temporal'),
  workers: [],
  environment: async () => undefined,
});

const addresses = await freeAddresses(['temporal', 'health', 'metrics', 'workerMetrics']);

const env = {
  ...process.env,
  PATH: await installCommands(folder),
  ZONEWRIGHT_HOME: join(folder, 'config'),
  ZONEWRIGHT_CONTEXT: undefined,
  ZONEWRIGHT_SANDBOX_HOME: join(folder, 'no-sandbox'),
  KUBECONFIG: join(folder, 'kubeconfig'),
  AWS_ACCESS_KEY_ID: state.accessKeyId,
  AWS_SECRET_ACCESS_KEY: state.secretAccessKey,
  // As the sandbox's own workers have them: its AWS is consistent within two seconds.
  ZONEWRIGHT_CONSISTENCY_WINDOW_MS: '2000',
  ZONEWRIGHT_POLL_MS: '500',
};

const commands = readGuide('start/aws.md', {
  'eu-central-1': state.region,
  'prod.example.com': DOMAIN,
  'zones.example.com:7234': `${TEMPORAL_SERVICE_ADDRESS}:7233`,
});

function shell(command: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const options = { cwd: folder, env, timeout: 20 * 60_000, maxBuffer: Infinity };
    const child = execFile('sh', ['-c', `exec ${command}`], options, (error, stdout, stderr) =>
      error === null ? resolve(stdout) : reject(new Error(`${command}\n${stderr}\n${stdout}`)),
    );
    child.stdin?.end();
  });
}

function setInContext(section: string, values: object): void {
  const document = parseDocument(readFileSync(contextFile, 'utf8'));
  for (const [key, value] of Object.entries(values)) document.setIn([section, key], value);
  writeFileSync(contextFile, document.toString());
}

async function serve(command: string, ready: RegExp): Promise<string> {
  const log = join(SANDBOX_HOME, 'log', `${command.split(' ')[1]}.log`);
  const output = openSync(log, 'w');
  const server = spawn('sh', ['-c', `exec ${command}`], {
    cwd: folder,
    env,
    stdio: ['ignore', output, output],
  });
  servers.push(server);
  await until(`"${command}" to be ready`, 240, async () => {
    assert.equal(server.exitCode, null, readFileSync(log, 'utf8'));
    return ready.test(readFileSync(log, 'utf8'));
  });
  return '';
}

/** Step 6 has the user name who may connect from where. The rest points at the sandbox, or at free ports. */
function completeProject(): void {
  setInContext('temporal', { address: addresses.temporal });
  setInContext('zoneProxy', { listen: state.zoneProxy });
  setInContext('people', { alice: { aws: adminArn(state.accountId), may: 'cluster-admin' } });
  setInContext('aws', { endpoint: state.awsEndpoint });
  setInContext('dns', { resolvers: [state.addresses.resolver] });
  const zone = parseDocument(readFileSync(join(folder, 'zone.yaml'), 'utf8'));
  zone.setIn(['border', 'sshFrom'], [SANDBOX_ENVIRONMENT.hostRange]);
  writeFileSync(join(folder, 'zone.yaml'), zone.toString());
}

/** Pastes the printed settings into the context, and delegates the domain in its parent. */
async function followSetup(printed: string): Promise<void> {
  assert.match(printed, /\bNS\b/);
  const [settings = assert.fail(printed)] = /^aws:\n(?: .*\n)+/m.exec(printed) ?? [];
  setInContext('aws', (parse(settings) as { aws: object }).aws);
  const body = JSON.stringify({ domain: DOMAIN });
  assert.ok((await fetch(`${state.awsEndpoint}/_sandbox/domains`, { method: 'POST', body })).ok);
}

/** This computer does not use the sandbox's resolver, so curl is told what that answers. */
async function curl(command: string): Promise<string> {
  const { hostname } = new URL(command.split(' ').at(-1) ?? '');
  const resolver = new Resolver();
  resolver.setServers([state.addresses.resolver]);
  const [address] = await resolver.resolve4(hostname);
  return shell(`${command} --fail --silent --noproxy '*' --resolve ${hostname}:80:${address}`);
}

async function follow(command: string): Promise<string> {
  if (command === 'zonewright serve') {
    const { health, metrics, workerMetrics } = addresses;
    const flags = `--health ${health} --metrics ${metrics} --worker-metrics ${workerMetrics}`;
    return serve(`${command} ${flags}`, /^Serving context "prod"/m);
  }
  if (command.startsWith('curl ')) return curl(command);
  const printed = await shell(ASKS.test(command) ? `${command} --yes` : command);
  if (command.startsWith('zonewright init ')) completeProject();
  if (command === 'zonewright aws setup') await followSetup(printed);
  return printed;
}

test('the commands of docs/start/aws.md lead from an empty account to a service that answers', async (t) => {
  const printed = new Map<string, string>();
  for (const { command } of commands) {
    t.diagnostic(command);
    printed.set(command, await follow(command));
  }
  const outputOf = (words: string): string =>
    [...printed].find(([command]) => command.includes(words))?.[1] ?? '';
  assert.match(outputOf('curl '), /^Hello from /);
  assert.equal(outputOf('kubectl get nodes').match(/ Ready /g)?.length, 2);
  assert.match(outputOf('journalctl'), /kubelet/);
  assert.match(await shell('zonewright aws setup --yes'), /Account \d+ is already set up/);

  // The zone's border must reconnect to a control plane that was killed.
  const killed = servers.pop() ?? assert.fail('the guide does not run "zonewright serve"');
  killed.kill('SIGKILL');
  await once(killed, 'exit');
  await follow('zonewright serve');
  await until('the border to answer', 120, async () =>
    /hello/.test(await shell('zonewright service show zone01 hello')),
  );
  await until(
    'a healthy control plane',
    60,
    async () => (await fetch(`http://${addresses.health}/healthz`)).ok,
  );
  await shell('zonewright zone destroy zone01 --yes');
});
