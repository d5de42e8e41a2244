/** The real `serve` of release 0.4.0 is stopped with open operations, and today's starts on its data folder. */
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
import { cacheRoot } from '../../../toolchain/cache-folder.ts';
import { obtainToolByName } from '../../../toolchain/index.ts';
import { startCloud } from '../../activities/emulator.ts';
import { freeAddresses } from '../../free-addresses.ts';
import { obtainCheckout } from '../../system/old-checkout.ts';
import { createStrayVpc } from '../../system/stray-vpc.ts';
import { until } from '../../waiting.ts';

const DOMAIN = 'prod.example.com';
const folder = mkdtempSync(join(tmpdir(), 'zonewright-serve-upgrade-'));
const addresses = await freeAddresses(['temporal', 'proxy', 'health', 'metrics', 'worker-metrics']);
const cloud = await startCloud();
let server: ChildProcess | undefined;
let log = '';
after(async () => {
  server?.kill('SIGKILL');
  await cloud.stop();
  rmSync(folder, { recursive: true, maxRetries: 3 });
});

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
    async serve(): Promise<void> {
      const flags = (['health', 'metrics', 'worker-metrics'] as const).map(
        (one) => `--${one}=${addresses[one]}`,
      );
      log = '';
      server = spawn(process.execPath, [main, 'serve', ...flags], { cwd: folder, env });
      for (const stream of [server.stdout, server.stderr])
        stream?.on('data', (chunk: Buffer) => (log += chunk.toString()));
      await until('serve', 120, async () => log.includes('Serving context') || server?.exitCode !== null);
      assert.equal(server.exitCode, null, log);
    },
  };
}

const today = installation(join(import.meta.dirname, '../../..'));
const old = installation(await obtainCheckout('0.4.0'), {
  ZONEWRIGHT_CACHE: join(cacheRoot(), 'releases/0.4.0'),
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
  context.setIn(['store', 'bucket'], await cloud.bucket('store'));
  writeFileSync(file, context.toString());
}

test('operations that wait for an answer under 0.4.0 can be approved and aborted after the upgrade', async () => {
  await createContext();
  await old.serve();
  const vpcs: string[] = [];
  for (const zone of ['zone05', 'zone06']) {
    vpcs.push((await createStrayVpc(cloud.clients, { zone, environment: DOMAIN })).id);
    await old.run('zone', 'wipe', zone, '--ask', '--detach');
    await until('the question', 60, async () =>
      (await old.run('op', 'explain', `wipe-${zone}`, '--json')).stdout.includes('"question"'),
    );
  }
  server?.kill('SIGTERM');
  await once(server ?? assert.fail(), 'exit');

  await today.serve();
  await today.run('op', 'abort', 'wipe-zone06', '--yes', '--reason', 'not today');
  await today.run('op', 'approve', 'wipe-zone05');
  const states = async () => {
    const { stdout, stderr } = await today.run('op', 'list', '--all', '--json');
    assert.equal(stderr, '');
    const { operations } = JSON.parse(stdout) as { operations: { id: string; state: string }[] };
    return operations
      .map(({ id, state }) => `${id} ${state}`)
      .toSorted()
      .join();
  };
  await until(
    'both to end',
    90,
    async () => (await states()) === 'wipe-zone05 done,wipe-zone06 aborted',
    1_000,
  );
  const { Vpcs = [] } = await cloud.clients.ec2.send(new DescribeVpcsCommand({}));
  assert.deepEqual(
    vpcs.map((id) => Vpcs.some(({ VpcId }) => VpcId === id)),
    [false, true],
  );
  assert.match(log, /moved an open operation from version \w+, .*"operation":"wipe-zone05"/);
  assert.doesNotMatch(log, /"level":"ERROR"|cannot take over|^warning/m);
});
