/** examples/team-workflow, from the installed package: a real etcd steps down, and a child workflow removes a real node. */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { promisify } from 'node:util';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { CHECKOUT, copyCheckout, pack } from '../project/checkout-copy.ts';
import { unpack } from '../project/installed-package.ts';
import { copyTeamExample } from '../project/team-example.ts';
import { good, operations, sandbox, until, USER_ENV } from '../system/cli.ts';
import { kubectl, machinesOf } from '../system/machines.ts';
import { sharedZone, ZONE } from './shared-zone.ts';

const NODE = 'worker-7';
const run = promisify(execFile);

function installExample(home: string): string {
  const copy = join(home, 'checkout');
  const modules = join(home, 'project/node_modules');
  copyCheckout(copy);
  symlinkSync(join(CHECKOUT, 'node_modules'), join(copy, 'node_modules'));
  unpack(pack(copy, { PATH: process.env['PATH'], HOME: home }), join(modules, 'zonewright'), modules);
  return copyTeamExample(join(home, 'project'));
}

/** Starts an etcd with these members, of which the first is the leader. */
async function startDatabase(t: TestContext, home: string, names: readonly string[]) {
  const etcd = await obtainToolByName('etcd');
  const etcdctl = await obtainToolByName('etcdctl');
  const freeUrl = async (): Promise<string> => `http://127.0.0.1:${await findFreeLocalPort()}`;
  const members = await Promise.all(
    names.map(async (name) => ({ name, client: await freeUrl(), peer: await freeUrl() })),
  );
  for (const [at, { name, client, peer }] of members.entries()) {
    const flags = {
      name,
      'data-dir': join(home, name),
      'listen-client-urls': client,
      'advertise-client-urls': client,
      'listen-peer-urls': peer,
      'initial-advertise-peer-urls': peer,
      'initial-cluster': members.map((one) => `${one.name}=${one.peer}`).join(),
      // Only the first member starts an election in time.
      'election-timeout': at === 0 ? 1_000 : 50_000,
      'initial-election-tick-advance': false,
    };
    const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
    const member = spawn(etcd, args, { stdio: 'ignore' });
    t.after(() => member.kill('SIGKILL'));
  }
  const leader = async (): Promise<string | undefined> => {
    const endpoints = `--endpoints=${members.map(({ client }) => client).join()}`;
    const { stdout } = await run(etcdctl, ['endpoint', 'status', endpoints]);
    const line = stdout.split('\n').find((one) => one.includes(', true, '));
    return members.find(({ client }) => line?.startsWith(`${client},`))?.name;
  };
  await until('a leader', 60, async () => (await leader().catch(() => undefined)) === names[0], 500);
  return { url: members.at(-1)?.client, leader };
}

test(
  'the example makes the database step down, and removes its node as a child',
  { timeout: 900_000 },
  async (t) => {
    const home = mkdtempSync(join(tmpdir(), 'zonewright-team-'));
    const border = (await sharedZone()).get('border-0')!;
    const cwd = installExample(home);
    await good('node', 'join', ZONE, '--machine', NODE, '--yes');
    const { id: instanceId } = (await machinesOf(ZONE)).get(NODE)!;
    assert.ok((await kubectl(border, 'get', 'nodes')).includes(instanceId));
    const database = await startDatabase(t, home, [NODE, 'worker-0']);
    t.after(() => rmSync(home, { recursive: true, maxRetries: 5 }));

    const { temporalAddress: TEMPORAL_ADDRESS, namespace: TEMPORAL_NAMESPACE } = sandbox();
    const env = {
      ...process.env,
      ...USER_ENV,
      TEMPORAL_ADDRESS,
      TEMPORAL_NAMESPACE,
      DATABASE_URL: database.url,
    };
    const { stdout, stderr } = await run(process.execPath, ['main.ts', ZONE, NODE], { cwd, env });

    assert.match(stdout, /^removed worker-7; pods evicted: \d+$/m);
    assert.match(stderr, /worker-7 leaves zone05\.dev\.zonewright\.test/, 'the parent gets the plan');
    assert.equal(await database.leader(), 'worker-0');
    assert.ok(!(await machinesOf(ZONE)).has(NODE));
    assert.ok(!(await kubectl(border, 'get', 'nodes')).includes(instanceId));
    const removal = (await operations('--all')).find(({ id }) => id.startsWith('NodeRemove-'));
    assert.partialDeepStrictEqual(removal, {
      zone: ZONE,
      actor: 'workflow:removeDatabaseNode',
      state: 'done',
    });
  },
);
