/** 32 simulated borders use one zone proxy, which reaches a real Temporal server through HAProxy with an ALB's stream limit. */
import { Connection } from '@temporalio/client';
import protos from '@temporalio/proto';
import type { TestWorkflowEnvironment } from '@temporalio/testing';
import assert from 'node:assert/strict';
import { spawn, type ChildProcess } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { createSelfSignedCa, newSerial } from '../../activities/pki/authority.ts';
import { signCsr } from '../../activities/pki/sign-request.ts';
import { createSigningRequest } from '../../agents/host/key-pairs.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import type { ContextFile } from '../../domain/context.ts';
import { certificateProfiles } from '../../domain/machines/certificates.ts';
import { authorityProfile } from '../../domain/pki/authorities.ts';
import { zoneQueue } from '../../domain/queues.ts';
import { createZoneProxyCertificate, zoneProxyFiles } from '../../sandbox/zone-proxy-certificate.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { BUCKET, CREDENTIALS, openTestStore, REGION, type TestStore } from '../machine/stand-ins.ts';
import { realServer } from '../workflows/toy-runtime.ts';
import { until } from '../waiting.ts';
import { byAddress } from '../connections/by-address.ts';

export const ZONES = Array.from({ length: 16 }, (_, n) => `zone${10 + n}`);
const BORDERS_PER_ZONE = 2;
/** The long polls that a border's Temporal worker keeps open. */
const POLLS_PER_BORDER = 10;
const MAX_STREAMS = 128;
const namespace = 'default';
const { CommandType, TaskQueueKind } = protos.temporal.api.enums.v1;

interface Border {
  readonly zone: string;
  readonly connection: Connection;
}

export interface BalancedZoneProxy extends AsyncDisposable {
  /** The errors of the borders' calls. */
  readonly errors: readonly unknown[];
  /** Waits until the polls of all borders have passed the balancer, and returns their number. */
  waitForPolls(): Promise<number>;
  /** Runs an activity in a zone, and waits until Temporal has accepted a border's result. */
  runActivity(zone: string): Promise<void>;
}

/** Starts the servers and the borders' polls. */
export async function startBalancedZoneProxy(): Promise<BalancedZoneProxy> {
  await using stack = new AsyncDisposableStack();
  const home = mkdtempSync(join(tmpdir(), 'zonewright-balancer-'));
  stack.defer(() => rmSync(home, { recursive: true }));
  const env = await realServer();
  stack.defer(() => env.teardown());
  const store = stack.use(await openTestStore());
  const key = generateKeyPairSync('rsa', { modulusLength: 2048 })
    .privateKey.export({ type: 'pkcs8', format: 'pem' })
    .toString();
  const certificates = await Promise.all(ZONES.map((zone) => createZone(store, zone, key)));
  const address = await startProxy(stack, home, store, await startBalancer(stack, home, env.address));

  const borders: Border[] = [];
  for (const [n, zone] of ZONES.entries()) {
    const tls = {
      serverRootCACertificate: readFileSync(zoneProxyFiles(home).certFile),
      clientCertPair: { crt: Buffer.from(certificates[n]!), key: Buffer.from(key) },
    };
    const channelArgs = { 'grpc.enable_http_proxy': 0, 'grpc.use_local_subchannel_pool': 1 };
    for (let border = 0; border < BORDERS_PER_ZONE; border++) {
      const connection = await Connection.connect(byAddress({ address, tls, channelArgs, interceptors: [] }));
      stack.defer(() => connection.close());
      borders.push({ zone, connection });
    }
  }

  const stopping = new AbortController();
  stack.defer(() => stopping.abort());
  const completed = new Set<string>();
  const errors: unknown[] = [];
  for (const border of borders)
    for (let n = 0; n < POLLS_PER_BORDER; n++)
      border.connection
        .withAbortSignal(stopping.signal, () => completeTasks(border, completed))
        .catch((error: unknown) => errors.push(error));

  const resources = stack.move();
  return {
    errors,
    async waitForPolls() {
      const polls = borders.length * POLLS_PER_BORDER;
      await until('all polls reach Temporal', 30, async () => (await callsInFlight(home)) === polls, 20);
      return polls;
    },
    async runActivity(zone) {
      const workflowId = await scheduleActivity(env, zone);
      // Less than the minute after which an empty poll frees its stream.
      await until(`${zone} reports its result`, 30, async () => completed.has(workflowId), 20);
    },
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

/** Keeps one poll open, completes each task that it gets, and adds the task's workflow id to `completed`. */
async function completeTasks({ zone, connection }: Border, completed: Set<string>): Promise<never> {
  const { workflowService } = connection;
  const poll = () =>
    connection.withDeadline(Date.now() + 70_000, () =>
      workflowService.pollActivityTaskQueue({ namespace, taskQueue: { name: zoneQueue(zone) } }),
    );
  let next = poll();
  for (;;) {
    const { taskToken, workflowExecution } = await next;
    // Like a worker, poll again before reporting, so that the result cannot use the stream that the poll has freed.
    next = poll();
    next.catch(() => {});
    if (taskToken.length === 0) continue;
    await workflowService.respondActivityTaskCompleted({ namespace, taskToken });
    completed.add(workflowExecution!.workflowId!);
  }
}

async function kill(child: ChildProcess): Promise<void> {
  if (child.kill('SIGKILL')) await once(child, 'exit');
}

const statsSocket = (home: string): string => join(home, 'stats.sock');

/** Returns the number of calls that HAProxy is forwarding to Temporal; `undefined` until HAProxy has started. */
async function callsInFlight(home: string): Promise<number | undefined> {
  const socket = connect({ path: statsSocket(home), allowHalfOpen: true }).end('show stat\n');
  const [, sessions] = /^temporal,BACKEND,\d*,\d*,(\d+)/m.exec(await text(socket).catch(() => '')) ?? [];
  return sessions === undefined ? undefined : Number(sessions);
}

async function startBalancer(
  stack: AsyncDisposableStack,
  home: string,
  temporalAddress: string,
): Promise<string> {
  const address = `127.0.0.1:${await findFreeLocalPort()}`;
  const config = `
global
  maxconn 1000
  stats socket ${statsSocket(home)}
  tune.h2.max-concurrent-streams ${MAX_STREAMS}
defaults
  mode http
  timeout connect 10s
  timeout client 2m
  timeout server 2m
frontend balancer
  bind ${address} proto h2
  default_backend temporal
backend temporal
  server temporal ${temporalAddress} proto h2
`;
  writeFileSync(join(home, 'haproxy.cfg'), config);
  const program = await obtainToolByName('haproxy');
  stack.adopt(spawn(program, ['-f', join(home, 'haproxy.cfg')], { stdio: 'inherit' }), kill);
  await until('HAProxy starts', 10, () => callsInFlight(home), 20);
  return address;
}

async function startProxy(
  stack: AsyncDisposableStack,
  home: string,
  store: TestStore,
  temporalAddress: string,
): Promise<string> {
  createZoneProxyCertificate(home, '127.0.0.1');
  const address = `127.0.0.1:${await findFreeLocalPort()}`;
  const context: ContextFile = {
    temporal: { address: temporalAddress, namespace },
    zoneProxy: { ...zoneProxyFiles(home), address, listen: address },
    aws: {
      region: REGION,
      endpoint: store.endpoint,
      credentials: { accessKeyId: CREDENTIALS.accessKeyId, secretAccessKey: CREDENTIALS.secretAccessKey },
    },
    store: { bucket: BUCKET },
    environment: { name: 'prod', domain: 'prod.example.com' },
  };
  mkdirSync(join(home, 'contexts'));
  writeFileSync(join(home, 'contexts/prod.yaml'), JSON.stringify(context));
  const proxy = spawn(process.execPath, [join(import.meta.dirname, '../../workers/zone-proxy.ts')], {
    env: { ...process.env, ZONEWRIGHT_HOME: home, ZONEWRIGHT_CONTEXT: 'prod' },
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  stack.adopt(proxy, kill);
  let log = '';
  proxy.stderr.on('data', (chunk: Buffer) => (log += String(chunk)));
  const isReady = async () => {
    assert.equal(proxy.exitCode, null, log);
    return log.includes('ready: port');
  };
  await until('the zone proxy starts', 60, isReady, 20);
  return address;
}

/** Stores a new CA for a zone, and returns a border's certificate from it. */
async function createZone(store: TestStore, zone: string, key: string): Promise<string> {
  const domain = `${zone}.prod.example.com`;
  const authority = await createSelfSignedCa(authorityProfile('kubernetes', domain), 1);
  await store.put(`zones/${zone}/pki/kubernetes/certificate.pem`, authority.certificatePem);
  const facts = { domain, slot: 0, instanceId: 'i-0b', privateIp: '172.16.0.4', serviceCidr: '10.96.0.0/16' };
  const profile = certificateProfiles({ ...facts, role: 'border' }).find(({ id }) => id === 'operator')!;
  const csrPem = createSigningRequest(key, profile.id);
  return signCsr({ csrPem, profile, authority, notBefore: new Date(), serial: newSerial() });
}

/** Starts a workflow that waits for one activity on the zone's task queue, and returns its id. */
async function scheduleActivity(env: TestWorkflowEnvironment, zone: string): Promise<string> {
  const workflowId = crypto.randomUUID();
  const { workflowService } = env.client;
  // A queue of its own: a shared one would also hold the tasks of earlier workflows whose activities have completed.
  const taskQueue = { name: workflowId, kind: TaskQueueKind.TASK_QUEUE_KIND_NORMAL };
  await env.client.workflow.start('Asks', { workflowId, taskQueue: taskQueue.name });
  const { taskToken } = await env.client.withDeadline(Date.now() + 30_000, () =>
    workflowService.pollWorkflowTaskQueue({ namespace, taskQueue }),
  );
  const command = {
    commandType: CommandType.COMMAND_TYPE_SCHEDULE_ACTIVITY_TASK,
    scheduleActivityTaskCommandAttributes: {
      activityId: '1',
      activityType: { name: 'query' },
      taskQueue: { name: zoneQueue(zone) },
      scheduleToCloseTimeout: { seconds: 60 as never },
    },
  };
  await workflowService.respondWorkflowTaskCompleted({ namespace, taskToken, commands: [command] });
  return workflowId;
}
