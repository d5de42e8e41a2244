/** The proxy of the zones before a real Temporal server: the worker of a border works through it, a thief does not. */
import { heartbeat } from '@temporalio/activity';
import { Connection } from '@temporalio/client';
import protos from '@temporalio/proto';
import { TestWorkflowEnvironment } from '@temporalio/testing';
import { NativeConnection, Worker } from '@temporalio/worker';
import assert from 'node:assert/strict';
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { generateKeyPairSync } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { createSelfSignedCa, newSerial } from '../../activities/pki/authority.ts';
import type { KeyPair } from '../../activities/pki/certificate.ts';
import { signCsr } from '../../activities/pki/sign-request.ts';
import { signingRequest } from '../../agents/host/key-pairs.ts';
import type { ContextFile } from '../../domain/context.ts';
import { certificateProfiles } from '../../domain/machines/certificates.ts';
import { authorityProfile } from '../../domain/pki/authorities.ts';
import type { MachineRole } from '../../domain/pki/facts.ts';
import { zoneQueue } from '../../domain/queues.ts';
import { servedCertificate } from '../../connections/served-certificate.ts';
import { TokenSecrets } from '../../workers/zone-proxy/identity.ts';
import { obtain } from '../../toolchain/index.ts';
import { createZoneProxyCertificate, zoneProxyFiles } from '../../sandbox/zone-proxy-certificate.ts';
import { BUCKET, CREDENTIALS, openTestStore, REGION, type TestStore } from '../machine/stand-ins.ts';
import { until } from '../system/until.ts';
import { quieten } from '../workflows/frame.ts';
import { proxyPair } from './zone-proxy-certificate.ts';

const NAMESPACE = 'default';
/** Temporal wants to know how long somebody waits for a task. */
const soon = () => Date.now() + 30_000;
const domainOf = (zone: string) => `${zone}.prod.example.com`;
const key = generateKeyPairSync('rsa', { modulusLength: 2048 })
  .privateKey.export({ type: 'pkcs8', format: 'pem' })
  .toString();

/** As the signer makes it for a machine of a zone. */
function certificateOf(authority: KeyPair, zone: string, role: MachineRole, id: string): string {
  const facts = { domain: domainOf(zone), role, slot: 0, instanceId: 'i-0b', privateIp: '172.16.0.4' };
  const profile = certificateProfiles({ ...facts, serviceCidr: '10.96.0.0/16' }).find((one) => one.id === id);
  assert.ok(profile);
  const csrPem = signingRequest(key, id);
  return signCsr({ csrPem, profile, authority, notBefore: new Date(), serial: newSerial() });
}

suite('the proxy of the zones', { timeout: 120_000 }, () => {
  let env: TestWorkflowEnvironment;
  let store: TestStore;
  let proxy: ChildProcess;
  let port = 0;
  let said = '';
  let context: ContextFile;
  const home = mkdtempSync(join(tmpdir(), 'zonewright-zone-proxy-'));
  const authorities = new Map<string, KeyPair>();

  before(async () => {
    quieten();
    const executable = { type: 'existing-path', path: await obtain('temporal') } as const;
    env = await TestWorkflowEnvironment.createLocal({ server: { executable } });
    for (const zone of ['zone03', 'zone04', 'zone05'])
      authorities.set(zone, await createSelfSignedCa(authorityProfile('kubernetes', domainOf(zone)), 1));
    store = await openTestStore();
    const admitted = ['zone03', 'zone04'].map(
      (zone) => [zone, authorities.get(zone)!.certificatePem] as const,
    );
    // An authority of zone05 in the folder of zone06 opens neither.
    for (const [zone, pem] of [...admitted, ['zone06', authorities.get('zone05')!.certificatePem] as const])
      await store.put(`zones/${zone}/pki/kubernetes/certificate.pem`, pem);
    createZoneProxyCertificate(home, '127.0.0.1');
    const { accessKeyId, secretAccessKey } = CREDENTIALS;
    const credentials = { accessKeyId, secretAccessKey };
    context = {
      temporal: { address: env.address, namespace: NAMESPACE },
      zoneProxy: { ...zoneProxyFiles(home), address: '127.0.0.1:1', listen: '127.0.0.1:0' },
      aws: { region: REGION, endpoint: store.endpoint, credentials },
      store: { bucket: BUCKET },
      environment: { name: 'prod', domain: 'prod.example.com' },
    };
    mkdirSync(join(home, 'contexts'));
    writeFileSync(join(home, 'contexts/prod.yaml'), JSON.stringify(context));
    proxy = spawn(process.execPath, [join(import.meta.dirname, '../../workers/zone-proxy.ts')], {
      env: { ...process.env, ZONEWRIGHT_HOME: home, ZONEWRIGHT_CONTEXT: 'prod' },
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    const ended = once(proxy, 'exit');
    const ready = new Promise<void>((resolve) => {
      proxy.stderr?.on('data', (text: Buffer) => {
        said += String(text);
        port = Number(/ready: port (\d+)/.exec(said)?.[1] ?? 0);
        if (port !== 0) resolve();
      });
    });
    await Promise.race([ready, ended]);
    assert.ok(port > 0, said);
  });
  after(async () => {
    const ended = once(proxy, 'exit');
    proxy.kill();
    await ended;
    await env.teardown();
    await store[Symbol.asyncDispose]();
    rmSync(home, { recursive: true });
  });

  const access = (zone: string, role: MachineRole = 'border', id = 'operator') => ({
    address: `127.0.0.1:${port}`,
    tls: {
      serverRootCACertificate: readFileSync(zoneProxyFiles(home).certFile),
      clientCertPair: {
        crt: Buffer.from(certificateOf(authorities.get(zone)!, zone, role, id)),
        key: Buffer.from(key),
      },
    },
  });
  const thief = (...who: Parameters<typeof access>) =>
    Connection.connect({ ...access(...who), connectTimeout: 5_000 });

  /** An operation that waits for one activity on the queue of a zone. */
  async function asks(zone: string, workflowId: string, heartbeatSeconds = 5): Promise<void> {
    const { workflowService: service } = env.client;
    // Of its own: the end of its activity is a task, too, which nobody takes.
    const taskQueue = { name: `operations-${workflowId}` };
    await env.client.workflow.start('Asks', { workflowId, taskQueue: taskQueue.name });
    const { taskToken } = await env.client.withDeadline(soon(), () =>
      service.pollWorkflowTaskQueue({ namespace: NAMESPACE, taskQueue }),
    );
    await service.respondWorkflowTaskCompleted({
      namespace: NAMESPACE,
      taskToken,
      commands: [
        {
          commandType: protos.temporal.api.enums.v1.CommandType.COMMAND_TYPE_SCHEDULE_ACTIVITY_TASK,
          scheduleActivityTaskCommandAttributes: {
            activityId: '1',
            activityType: { name: 'look' },
            taskQueue: { name: zoneQueue(zone) },
            scheduleToCloseTimeout: { seconds: 60 as never },
            heartbeatTimeout: { seconds: heartbeatSeconds as never },
          },
        },
      ],
    });
  }
  /** Returns once its activity has ended; Temporal writes that down a moment after it has been told. */
  async function ended(workflowId: string): Promise<void> {
    for (;;) {
      const { events = [] } = await env.client.workflow.getHandle(workflowId).fetchHistory();
      if (events?.some((event) => event.activityTaskCompletedEventAttributes)) return;
      await env.sleep(50);
    }
  }

  test('the worker of a border works through it', async () => {
    const connection = await NativeConnection.connect(access('zone03'));
    const look = async () => {
      heartbeat('half way');
      return 'seen';
    };
    const worker = await Worker.create({
      connection,
      namespace: NAMESPACE,
      taskQueue: zoneQueue('zone03'),
      activities: { look },
    });
    await asks('zone03', 'honest');
    await worker.runUntil(ended('honest'));
    await connection.close();
  });

  test('with the certificate of a border nobody asks for anything but the tasks of its own zone', async () => {
    const { workflowService: stolen, close } = await thief('zone04').then((connection) => ({
      workflowService: connection.workflowService,
      close: () => connection.close(),
    }));
    const denied = { code: 7 };
    const namespace = NAMESPACE;
    for (const name of ['zonewright-pki', zoneQueue('zone03'), 'zonewright', ''])
      await assert.rejects(stolen.pollActivityTaskQueue({ namespace, taskQueue: { name } }), denied, name);
    const own = { name: zoneQueue('zone04') };
    await assert.rejects(stolen.pollActivityTaskQueue({ namespace: 'other', taskQueue: own }), denied);
    const unknown = { code: 12 };
    const workflowExecution = { workflowId: 'honest' };
    await assert.rejects(stolen.startWorkflowExecution({ namespace, workflowId: 'x' }), unknown);
    await assert.rejects(stolen.terminateWorkflowExecution({ namespace, workflowExecution }), unknown);
    await assert.rejects(stolen.signalWorkflowExecution({ namespace, workflowExecution }), unknown);
    await assert.rejects(stolen.pollWorkflowTaskQueue({ namespace, taskQueue: own }), unknown);
    await assert.rejects(stolen.respondActivityTaskCompletedById({ namespace, workflowId: 'x' }), unknown);

    // A task of another zone, as Temporal names it, and as that zone was given it.
    await asks('zone03', 'victim');
    const connection = await thief('zone03');
    const taskQueue = { name: zoneQueue('zone03') };
    const { taskToken } = await connection.withDeadline(soon(), () =>
      connection.workflowService.pollActivityTaskQueue({ namespace, taskQueue }),
    );
    for (const token of [taskToken, taskToken.subarray(32), new Uint8Array()])
      await assert.rejects(stolen.respondActivityTaskCompleted({ namespace, taskToken: token }), denied);
    await assert.rejects(stolen.recordActivityTaskHeartbeat({ namespace, taskToken }), denied);
    await connection.workflowService.respondActivityTaskCompleted({ namespace, taskToken });
    await ended('victim');
    await Promise.all([close(), connection.close()]);
  });

  test('nobody comes in who is no border of a zone that there is', async () => {
    await assert.rejects(thief('zone05'));
    const worker = await Connection.lazy(access('zone03', 'worker', 'kubelet-client'));
    const taskQueue = { name: zoneQueue('zone03') };
    const asked = worker.workflowService.pollActivityTaskQueue({ namespace: NAMESPACE, taskQueue });
    await assert.rejects(asked, { code: 7 });
    await worker.close();
  });

  function healthCheck(): { readonly status: number | null; readonly stderr: string } {
    const zoneProxy = { ...context.zoneProxy, listen: `127.0.0.1:${port}` };
    writeFileSync(join(home, 'contexts/health.yaml'), JSON.stringify({ ...context, zoneProxy }));
    return spawnSync(process.execPath, [join(import.meta.dirname, '../../workers/health.ts'), 'zone-proxy'], {
      env: { ...process.env, ZONEWRIGHT_HOME: home, ZONEWRIGHT_CONTEXT: 'health' },
      encoding: 'utf8',
    });
  }

  test('it reloads its certificate, a running activity still completes, and the health check notices expiry', async () => {
    const { certFile, keyFile } = zoneProxyFiles(home);
    const served = async (): Promise<string> =>
      (await servedCertificate(`127.0.0.1:${port}`, 5_000)).fingerprint;
    const first = await served();
    assert.equal(healthCheck().status, 0);
    const connection = await thief('zone03');

    // Only the certificate has been replaced so far.
    const expired = proxyPair(authorities.get('zone05')!, -1);
    writeFileSync(certFile, expired.cert);
    await until('a warning', 30, async () => said.includes('is not the key of'), 100);
    assert.equal(await served(), first);

    await asks('zone03', 'running', 50);
    const request = { namespace: NAMESPACE, taskQueue: { name: zoneQueue('zone03') } };
    const { taskToken } = await connection.withDeadline(soon(), () =>
      connection.workflowService.pollActivityTaskQueue(request),
    );
    writeFileSync(keyFile, expired.key);
    await until('the new certificate', 30, async () => (await served()) !== first, 200);
    await connection.workflowService.respondActivityTaskCompleted({ namespace: NAMESPACE, taskToken });
    await ended('running');
    await connection.close();

    const { status, stderr } = healthCheck();
    assert.match(stderr, /the zone proxy's certificate expired on /);
    assert.equal(status, 1);
  });
});

test('a new key is accepted at once, seals tokens after a minute, and the old key stays accepted', (t) => {
  t.mock.timers.enable({ apis: ['Date'] });
  const identity = (key: string) => ({ certificate: Buffer.alloc(0), privateKey: Buffer.from(key) });
  const secrets = new TokenSecrets(identity('old'));
  const [old, renewed] = [secrets.current, new TokenSecrets(identity('new')).current];
  secrets.add(identity('new'));
  assert.deepEqual([secrets.current, secrets.accepted], [old, [renewed, old]]);
  t.mock.timers.tick(60_000);
  assert.deepEqual([secrets.current, secrets.accepted], [renewed, [renewed, old]]);
});
