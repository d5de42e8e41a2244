/** A sandbox whose control plane is `serve`, with an approval policy, payload encryption and a replica. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PutRolePolicyCommand } from '@aws-sdk/client-iam';
import { withAws } from '../../../connections/aws.ts';
import { loadContext } from '../../../connections/contexts.ts';
import { connectTemporal } from '../../../connections/temporal.ts';
import { stopSandboxWhileHoldingLock } from '../../../sandbox/down.ts';
import { buildSandboxContext } from '../../../sandbox/prepare.ts';
import { SANDBOX_SERVERS } from '../../../sandbox/services.ts';
import { sandboxHome } from '../../../sandbox/state.ts';
import { bringSandboxUp } from '../../../sandbox/up.ts';
import { sessionArn, signIn } from '../../activities/aws-sessions.ts';
import { freeAddresses } from '../../free-addresses.ts';
import { allowReplica, REPLICA } from '../../zone/replica.ts';
import { root, until } from '../cli.ts';
import { envOf, FOLDER, mustRun, record } from './commands.ts';

const { health, metrics, worker } = await freeAddresses(['health', 'metrics', 'worker']);
export const HEALTH_URL = `http://${health}/healthz`;
let server;
let opened;

const signInAsBob = () =>
  withAws(loadContext('sandbox'), async (clients) => {
    const { accessKeyId, secretAccessKey, sessionToken } = await signIn({ clients }, 'bob', 3_600);
    const Statement = [{ Effect: 'Allow', Action: ['s3:Get*', 's3:List*'], Resource: '*' }];
    const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement });
    await clients.iam.send(
      new PutRolePolicyCommand({ RoleName: 'platform', PolicyName: 'read', PolicyDocument }),
    );
    const profile = `[bob]\naws_access_key_id=${accessKeyId}\naws_secret_access_key=${secretAccessKey}\naws_session_token=${sessionToken}\n`;
    writeFileSync(envOf('bob').AWS_SHARED_CREDENTIALS_FILE, profile);
  });

export async function setUpAccount() {
  const home = sandboxHome();
  mkdirSync(home, { recursive: true });
  await stopSandboxWhileHoldingLock(home);
  const servers = SANDBOX_SERVERS.filter(({ name }) => name !== 'temporal');
  const plain = buildSandboxContext(home, await bringSandboxUp({ home, servers, workers: [] }));
  rmSync(FOLDER, { recursive: true, force: true });
  mkdirSync(join(FOLDER, 'contexts'), { recursive: true });
  const file = join(FOLDER, 'payload.key');
  const [id] = /key-[0-9a-f]{12}/.exec(await mustRun(`payload-key --file ${file}`));
  const alice = {
    ...plain,
    temporal: { address: plain.temporal.address, namespace: 'default', embedded: true },
    store: { ...plain.store, replica: REPLICA },
    payloadEncryption: { keys: [{ id, file }], encryptWith: id },
    people: { alice: plain.people['sandbox-admin'], bob: { aws: sessionArn('bob'), may: 'view' } },
    approvals: {
      rules: [{ who: ['alice', 'bob'], start: ['*'], approve: ['*'] }],
      secondPerson: [{ operations: ['EtcdRestore', 'DestroyZone'] }],
    },
  };
  await signInAsBob();
  const bob = { ...alice, aws: { ...alice.aws, credentials: undefined, profile: 'bob' } };
  for (const [name, context] of Object.entries({ alice, bob }))
    writeFileSync(join(FOLDER, 'contexts', `${name}.yaml`), JSON.stringify(context));
  await mustRun('aws setup --replica --yes');
  await allowReplica();
}

export async function serve() {
  record('zonewright --context alice serve &');
  const log = join(FOLDER, 'serve.log');
  const output = openSync(log, 'a');
  // As the sandbox's own workers have them: its AWS is consistent within two seconds.
  const timings = { ZONEWRIGHT_CONSISTENCY_WINDOW_MS: '2000', ZONEWRIGHT_POLL_MS: '500' };
  const args = ['serve', '--health', health, '--metrics', metrics, '--worker-metrics', worker];
  server = spawn(process.execPath, [join(root, 'clients/cli/main.ts'), ...args], {
    env: { ...process.env, ...envOf('alice'), ...timings },
    stdio: ['ignore', output, output],
  });
  await until(
    'serve to be healthy',
    180,
    async () => server.exitCode !== null || (await fetch(HEALTH_URL)).ok,
  );
  assert.equal(server.exitCode, null, readFileSync(log, 'utf8').slice(-2_000));
}

export async function killServe() {
  record('kill -KILL %+');
  if (server?.kill('SIGKILL')) await once(server, 'exit');
}

/** Alice's connection to Temporal. A command takes seconds to start, and so would miss an operation's short steps. */
export async function session() {
  if (opened) return opened;
  process.env.ZONEWRIGHT_HOME = FOLDER;
  const context = loadContext('alice');
  return (opened = { context, client: await connectTemporal(context) });
}

export async function tearDown() {
  await opened?.client.connection.close();
  await killServe();
  await stopSandboxWhileHoldingLock(sandboxHome());
}
