/** The real `serve` of the previous release is stopped with open operations, and today's starts on its data folder. */
import { DescribeVpcsCommand } from '@aws-sdk/client-ec2';
import assert from 'node:assert/strict';
import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { promisify } from 'node:util';
import { parseDocument } from 'yaml';
import type { HealthReport } from '../../../clients/serve/health.ts';
import { deleteObject, writeObjectText } from '../../../connections/zone-store.ts';
import { PREVIOUS_RELEASE } from '../../../domain/release.ts';
import { manifestKey } from '../../../domain/zone/state/zone-manifest.ts';
import { cacheRoot } from '../../../toolchain/cache-folder.ts';
import { obtainToolByName } from '../../../toolchain/index.ts';
import { startCloud } from '../../activities/emulator.ts';
import { freeAddresses } from '../../free-addresses.ts';
import { obtainCheckout } from '../../system/old-checkout.ts';
import { createStrayVpc } from '../../system/stray-vpc.ts';
import { until } from '../../waiting.ts';
import { activeZone } from '../../workflows/decisions/zones.ts';

const DOMAIN = 'prod.example.com';
const folder = mkdtempSync(join(tmpdir(), 'zonewright-serve-upgrade-'));
const addresses = await freeAddresses(['temporal', 'proxy', 'health', 'metrics', 'worker-metrics']);
const cloud = await startCloud();
const bucket = await cloud.bucket('store');
let server: ChildProcess | undefined;
let log = '';
after(async () => {
  server?.kill('SIGKILL');
  await cloud.stop();
  rmSync(folder, { recursive: true, maxRetries: 3 });
});

async function waitForLog(line: string): Promise<void> {
  await until(line, 120, async () => log.includes(line) || server?.exitCode !== null).catch(() =>
    assert.fail(log),
  );
  assert.equal(server?.exitCode, null, log);
}

async function stopServing(): Promise<void> {
  server?.kill('SIGTERM');
  assert.deepEqual(await once(server ?? assert.fail(), 'exit'), [0, null], log);
}

function installation(root: string, variables: NodeJS.ProcessEnv = {}) {
  const main = join(root, 'clients/cli/main.ts');
  const env = {
    ...process.env,
    ZONEWRIGHT_HOME: join(folder, 'config'),
    ZONEWRIGHT_SANDBOX_HOME: join(folder, 'no-sandbox'),
    ZONEWRIGHT_CONTEXT: 'prod',
    ZONEWRIGHT_CONSISTENCY_WINDOW_MS: '500',
    AWS_EC2_METADATA_DISABLED: 'true',
    ...variables,
  };
  return {
    run: (...args: string[]) => promisify(execFile)(process.execPath, [main, ...args], { cwd: folder, env }),
    async serve(line = 'Serving context'): Promise<void> {
      const flags = (['health', 'metrics', 'worker-metrics'] as const).map(
        (one) => `--${one}=${addresses[one]}`,
      );
      // A failed test has left it running.
      server?.kill('SIGKILL');
      log = '';
      server = spawn(process.execPath, [main, 'serve', ...flags], { cwd: folder, env });
      for (const stream of [server.stdout, server.stderr])
        stream?.on('data', (chunk: Buffer) => (log += chunk.toString()));
      await waitForLog(line);
    },
  };
}

const today = installation(join(import.meta.dirname, '../../..'));
const old = installation(await obtainCheckout(PREVIOUS_RELEASE), {
  ZONEWRIGHT_CACHE: join(cacheRoot(), 'releases', PREVIOUS_RELEASE),
  ZONEWRIGHT_TEMPORAL: await obtainToolByName('temporal'),
});

async function createContext(): Promise<void> {
  const project = ['--region', `${cloud.aws.region}`, '--domain', DOMAIN, '--zone-proxy', addresses.proxy];
  await old.run('init', folder, ...project);
  const file = join(folder, 'config/contexts/prod.yaml');
  const context = parseDocument(readFileSync(file, 'utf8'));
  context.setIn(['temporal', 'address'], addresses.temporal);
  context.deleteIn(['temporal', 'ui']);
  context.delete('zoneProxy');
  context.set('aws', cloud.aws);
  context.setIn(['store', 'bucket'], bucket);
  writeFileSync(file, context.toString());
}

const WAITING = 'No operation, backup or repair runs until then';
const health = async () => (await (await fetch(`http://${addresses.health}/healthz`)).json()) as HealthReport;
const vpcs: string[] = [];

async function states(): Promise<string> {
  const { stdout } = await today.run('op', 'list', '--all', '--json');
  const { operations } = JSON.parse(stdout) as { operations: { id: string; state: string }[] };
  return operations
    .map(({ id, state }) => `${id} ${state}`)
    .toSorted()
    .join();
}

test('serve lists the open operations and the old machines, changes nothing, and stays up with its metrics', async () => {
  await createContext();
  await old.serve();
  for (const zone of ['zone05', 'zone06']) {
    vpcs.push((await createStrayVpc(cloud.clients, { zone, environment: DOMAIN })).id);
    await old.run('zone', 'wipe', zone, '--ask', '--detach');
    await until('the question', 60, async () =>
      (await old.run('op', 'explain', `wipe-${zone}`, '--json')).stdout.includes('"question"'),
    );
  }
  await stopServing();
  const { manifest } = activeZone({}, { bucket });
  const made = manifest.made.map((entry) => ({ ...entry, owner: { ...entry.owner, version: '0.6.0' } }));
  await writeObjectText(cloud.clients, bucket, manifestKey('zone03'), JSON.stringify({ ...manifest, made }));

  await today.serve(WAITING);
  assert.match(
    log,
    /- wipe-zone05 \(WipeZone\)\s+- wipe-zone06 \(WipeZone\)[^]*zone03 has .*"zonewright migrate zone03"/,
  );
  const { healthy, upgrade } = await health();
  assert.equal(healthy, false);
  assert.match(upgrade ?? '', /wipe-zone05/);
  await until('the metrics', 60, async () => (await fetch(`http://${addresses.metrics}/metrics`)).ok);
  assert.equal(JSON.parse((await today.run('workers', 'versions', '--json')).stdout).versions.length, 1);
  await stopServing();
  await deleteObject(cloud.clients, bucket, manifestKey('zone03'));
});

test('the previous release can be started again, and finishes an operation', async () => {
  await old.serve();
  await today.run('op', 'approve', 'wipe-zone05');
  await until('the end', 90, async () => (await states()).startsWith('wipe-zone05 done'), 1_000);
  await stopServing();
});

test('serve takes over by itself once the last operation is terminated, and runs the next', async () => {
  await today.serve(WAITING);
  await today.run('op', 'abort', 'wipe-zone06', '--terminate', '--yes', '--reason', 'not today');
  await waitForLog('Serving context');
  assert.equal(await states(), 'wipe-zone05 done,wipe-zone06 terminated');
  assert.equal((await health()).upgrade, undefined);
  const { Vpcs = [] } = await cloud.clients.ec2.send(new DescribeVpcsCommand({}));
  assert.deepEqual(
    vpcs.map((id) => Vpcs.some(({ VpcId }) => VpcId === id)),
    [false, true],
  );
  await today.run('zone', 'wipe', 'zone06', '--yes');
  assert.doesNotMatch(log, /"level":"ERROR"|cannot take over/);
});
