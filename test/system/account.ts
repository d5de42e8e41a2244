/** A sandbox account in which nothing is set up, and computers that reach it, each with a home folder of its own. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import { EC2 } from '@aws-sdk/client-ec2';
import { S3 } from '@aws-sdk/client-s3';
import { parseDocument } from 'yaml';
import { stopSandboxWhileHoldingLock } from '../../sandbox/down.ts';
import { SANDBOX_SERVERS } from '../../sandbox/services.ts';
import { bringSandboxUp } from '../../sandbox/up.ts';
import '../aws-environment.ts';
import { until } from '../waiting.ts';
import { installCommands } from './guide.ts';
import { listImages, removeImage } from '../../planning/images/catalog.ts';
import { AutoScaling } from '@aws-sdk/client-auto-scaling';

export const DOMAIN = 'prod.zonewright.test';
export const BUCKET = 'zonewright-prod-zonewright-test';
/** As the sandbox's own workers have them: its AWS is consistent within two seconds. */
const SHORT_WAITS = { ZONEWRIGHT_CONSISTENCY_WINDOW_MS: '2000', ZONEWRIGHT_POLL_MS: '500' };

export const scratch = mkdtempSync(join(tmpdir(), 'zonewright-guide-'));
/** Functions that run before the sandbox stops. */
export const cleanUps = [];

/** @param program runs in place of `sandbox/aws-proxy.ts` */
export async function openEmptyAccount(options, program) {
  const { home } = options;
  after(async () => {
    await Promise.allSettled(cleanUps.map((cleanUp) => cleanUp()));
    await stopSandboxWhileHoldingLock(home);
    rmSync(scratch, { recursive: true });
  });

  mkdirSync(home, { recursive: true });
  await stopSandboxWhileHoldingLock(home);
  const state = await bringSandboxUp({
    ...options,
    // The control plane brings its own Temporal.
    servers: SANDBOX_SERVERS.filter(({ name }) => name !== 'temporal').map((server) =>
      server.name === 'front' && program
        ? { ...server, launch: (context) => ({ ...server.launch(context), args: [program, home] }) }
        : server,
    ),
    workers: [],
    environment: async () => undefined,
  });

  const { region, awsEndpoint: endpoint, accessKeyId, secretAccessKey } = state;
  const connection = { region, endpoint, credentials: { accessKeyId, secretAccessKey } };
  const ec2 = new EC2(connection);
  const s3 = new S3({ ...connection, forcePathStyle: true });
  const PATH = await installCommands(scratch);

  async function sandboxCall(path, body) {
    const response = await fetch(
      `${endpoint}/_sandbox/${path}`,
      body && { method: 'POST', body: JSON.stringify(body) },
    );
    assert.ok(response.ok, path);
    return body ? undefined : response.json();
  }

  /** Deletes the Auto Scaling group too, so that only a command can bring the control plane back. */
  async function terminate(instanceId) {
    const autoScaling = new AutoScaling(connection);
    for (const { AutoScalingGroupName } of (await autoScaling.describeAutoScalingGroups()).AutoScalingGroups)
      await autoScaling.deleteAutoScalingGroup({ AutoScalingGroupName, ForceDelete: true });
    const InstanceIds = [instanceId];
    await ec2.terminateInstances({ InstanceIds });
    await until(`the end of ${instanceId}`, 180, async () => {
      const { Reservations } = await ec2.describeInstances({ InstanceIds });
      return Reservations[0].Instances[0].State.Name === 'terminated';
    });
  }

  /** A sandbox keeps its images when it stops. */
  async function removeImages() {
    for (const image of await listImages({ ec2 })) await removeImage({ ec2 }, image);
  }

  const administrator = { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey };
  const computerOf = (user, credentials = administrator, shell = 'sh') =>
    createComputer({ home, state, PATH }, user, credentials, shell);
  return { state, connection, ec2, s3, sandboxCall, terminate, computerOf, removeImages };
}

/** @param values by dotted path */
export function setInYaml(file, values) {
  const document = parseDocument(readFileSync(file, 'utf8'));
  for (const [path, value] of Object.entries(values)) document.setIn(path.split('.'), value);
  writeFileSync(file, document.toString());
}

function createComputer({ home, state, PATH }, user, credentials, shell) {
  const endpoint = state.awsEndpoint;
  const folder = join(scratch, user);
  mkdirSync(folder, { recursive: true });
  const contextFile = join(folder, 'config/contexts/prod.yaml');
  const env = {
    ...process.env,
    ...SHORT_WAITS,
    PATH,
    ZONEWRIGHT_HOME: join(folder, 'config'),
    ZONEWRIGHT_CONTEXT: undefined,
    ZONEWRIGHT_SANDBOX_HOME: join(folder, 'no-sandbox'),
    KUBECONFIG: join(folder, 'kubeconfig'),
    AWS_ENDPOINT_URL: endpoint,
    AWS_ACCESS_KEY_ID: undefined,
    AWS_SECRET_ACCESS_KEY: undefined,
    ...credentials,
  };
  const log = (text) => appendFileSync(join(home, 'log', 'commands.log'), text);

  function start(command, stdin = 'ignore') {
    log(`${new Date().toISOString()} ${user}$ ${command}\n`);
    const child = spawn(shell, ['-c', `exec ${command}`], {
      cwd: folder,
      env,
      stdio: [stdin, 'pipe', 'pipe'],
      timeout: 45 * 60_000,
    });
    const printed = { stdout: '', stderr: '' };
    for (const stream of ['stdout', 'stderr'])
      child[stream].setEncoding('utf8').on('data', (text) => {
        printed[stream] += text;
        log(text);
      });
    const ended = once(child, 'close').then(([code]) => ({ code, ...printed }));
    const kill = (signal) => {
      child.kill(signal);
      return ended;
    };
    cleanUps.push(kill);
    const has = (pattern) => pattern.test(printed.stderr + printed.stdout);
    async function prints(pattern) {
      await until(
        `"${command}" to print ${pattern}`,
        600,
        async () => has(pattern) || child.exitCode !== null,
      );
      assert.ok(has(pattern), `${command}\n${printed.stderr}\n${printed.stdout}`);
      return pattern.exec(printed.stderr + printed.stdout);
    }
    return { ended, kill, prints, stdin: child.stdin };
  }

  /** Returns the standard output, or the standard error of a command that is expected to fail. */
  async function run(command, expectedCode = 0) {
    const { code, stdout, stderr } = await start(command).ended;
    assert.equal(code, expectedCode, `${command}\n${stderr}\n${stdout}`);
    return code === 0 ? stdout : stderr + stdout;
  }

  return {
    folder,
    contextFile,
    start,
    run,
    json: async (command) => JSON.parse(await run(`${command} --json`)),
    /** Writes the folder `files` for `control-plane up --files`, so that the servers wait for AWS as briefly as the sandbox's. */
    writeServerFiles() {
      mkdirSync(join(folder, 'files'));
      const lines = Object.entries(SHORT_WAITS).map(([name, value]) => `${name}=${value}\n`);
      writeFileSync(join(folder, 'files/serve.env'), lines.join(''));
    },
    /** Points the context that `init` wrote at the sandbox's AWS and DNS. */
    useSandbox: () =>
      setInYaml(contextFile, { 'aws.endpoint': endpoint, 'dns.resolvers': [state.addresses.resolver] }),
  };
}
