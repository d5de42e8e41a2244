/** The zone proxy in front of a real Temporal server: a border's certificate gives access only to its own zone's tasks. */
import { heartbeat } from '@temporalio/activity';
import { Connection } from '@temporalio/client';
import protos from '@temporalio/proto';
import type { TestWorkflowEnvironment } from '@temporalio/testing';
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
import { createSigningRequest } from '../../agents/host/key-pairs.ts';
import type { ContextFile } from '../../domain/context.ts';
import { certificateProfiles } from '../../domain/machines/certificates.ts';
import { authorityProfile } from '../../domain/pki/authorities.ts';
import type { MachineRole } from '../../domain/pki/facts.ts';
import { zoneQueue } from '../../domain/queues.ts';
import { fetchServerCertificate } from '../../connections/served-certificate.ts';
import { TaskTokenSecrets } from '../../workers/zone-proxy/identity.ts';
import { createZoneProxyCertificate, zoneProxyFiles } from '../../sandbox/zone-proxy-certificate.ts';
import { BUCKET, CREDENTIALS, openTestStore, REGION, type TestStore } from '../machine/stand-ins.ts';
import { until, deadlineMs } from '../waiting.ts';
import { silenceSdkLogs } from '../workflows/sdk-logs.ts';
import { issueProxyCertificate } from './zone-proxy-certificate.ts';
import { openZoneProxy } from '../../workers/zone-proxy/server.ts';
import { byAddress } from '../connections/by-address.ts';
import { startTemporal } from '../temporal-server.ts';

const NAMESPACE = 'default';
/** Temporal requires a deadline for long polls. */
const deadline = () => Date.now() + 30_000;
const domainOf = (zone: string) => `${zone}.prod.example.com`;
const key = generateKeyPairSync('rsa', { modulusLength: 2048 })
  .privateKey.export({ type: 'pkcs8', format: 'pem' })
  .toString();

/** Issues a machine's certificate as a pki worker would. */
function certificateOf(authority: KeyPair, zone: string, role: MachineRole, id: string): string {
  const facts = { domain: domainOf(zone), role, slot: 0, instanceId: 'i-0b', privateIp: '172.16.0.4' };
  const profile = certificateProfiles({ ...facts, serviceCidr: '10.96.0.0/16' }).find((one) => one.id === id);
  assert.ok(profile);
  const csrPem = createSigningRequest(key, id);
  return signCsr({ csrPem, profile, authority, notBefore: new Date(), serial: newSerial() });
}

suite('the zone proxy', { timeout: deadlineMs(120) }, () => {
  let env: TestWorkflowEnvironment;
  let store: TestStore;
  let proxy: ChildProcess;
  let port = 0;
  let log = '';
  let context: ContextFile;
  const home = mkdtempSync(join(tmpdir(), 'zonewright-zone-proxy-'));
  const authorities = new Map<string, KeyPair>();

  before(async () => {
    silenceSdkLogs();
    env = await startTemporal();
    for (const zone of ['zone03', 'zone04', 'zone05'])
      authorities.set(zone, await createSelfSignedCa(authorityProfile('kubernetes', domainOf(zone)), 1));
    store = await openTestStore();
    const admitted = ['zone03', 'zone04'].map(
      (zone) => [zone, authorities.get(zone)!.certificatePem] as const,
    );
    // The CA of zone05, stored in the folder of zone06, must give access to neither zone.
    for (const [zone, pem] of [...admitted, ['zone06', authorities.get('zone05')!.certificatePem] as const])
      await store.put(`zones/${zone}/pki/kubernetes/certificate.pem`, pem);
    createZoneProxyCertificate(home, '127.0.0.1');
    const { accessKeyId, secretAccessKey } = CREDENTIALS;
    const credentials = { accessKeyId, secretAccessKey };
    context = {
      temporal: { address: env.address, namespace: NAMESPACE },
      zoneProxy: {
        ...zoneProxyFiles(home),
        address: '127.0.0.1:1',
        listen: '127.0.0.1:0',
        formerNamespaces: ['former'],
      },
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
        log += String(text);
        port = Number(/ready: port (\d+)/.exec(log)?.[1] ?? 0);
        if (port !== 0) resolve();
      });
    });
    await Promise.race([ready, ended]);
    assert.ok(port > 0, log);
  });
  after(async () => {
    const ended = once(proxy, 'exit');
    proxy.kill();
    await ended;
    await env.teardown();
    await store[Symbol.asyncDispose]();
    rmSync(home, { recursive: true });
  });

  test('names the namespace in every call but GetSystemInfo, which Temporal Cloud would refuse', async (t) => {
    const headers = {};
    const makeUnaryRequest = (path, _encode, _decode, _request, metadata, _options, done) => {
      headers[path.split('/').at(-1)] = metadata.get('temporal-namespace');
      done(null, Buffer.alloc(0));
      return { cancel() {} };
    };
    const { certFile, keyFile } = zoneProxyFiles(home);
    const own = await openZoneProxy({
      listen: '127.0.0.1:0',
      namespace: NAMESPACE,
      identity: { certificate: readFileSync(certFile), privateKey: readFileSync(keyFile) },
      temporal: { use: (send) => send({ makeUnaryRequest }), close() {} },
    });
    t.after(() => own.close());
    own.admit(new Map([['zone03', authorities.get('zone03').certificatePem]]));
    const connection = await Connection.connect(
      byAddress({ ...access('zone03'), address: `127.0.0.1:${own.port}` }),
    );
    await connection.workflowService
      .describeNamespace({ namespace: NAMESPACE })
      .finally(() => connection.close());
    assert.deepEqual(headers, { GetSystemInfo: [], DescribeNamespace: [NAMESPACE] });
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
  const connectAs = (...who: Parameters<typeof access>) =>
    Connection.connect(byAddress({ ...access(...who), connectTimeout: 5_000 }));

  /** Starts a workflow that waits for one activity on the zone's task queue. */
  async function scheduleActivity(zone: string, workflowId: string, heartbeatSeconds = 5): Promise<void> {
    const { workflowService: service } = env.client;
    // Use a separate queue, because the activity's completion creates a workflow task that no worker takes.
    const taskQueue = { name: `operations-${workflowId}` };
    await env.client.workflow.start('Asks', { workflowId, taskQueue: taskQueue.name });
    const { taskToken } = await env.client.withDeadline(deadline(), () =>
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
  /** Waits until the workflow's history shows that its activity has completed. */
  async function ended(workflowId: string): Promise<void> {
    for (;;) {
      const { events = [] } = await env.client.workflow.getHandle(workflowId).fetchHistory();
      if (events?.some((event) => event.activityTaskCompletedEventAttributes)) return;
      await env.sleep(50);
    }
  }

  test("lets a border's Temporal worker run activities", async () => {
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
    await scheduleActivity('zone03', 'honest');
    await worker.runUntil(ended('honest'));
    await connection.close();
  });

  test('serves a border that still names a former namespace, and holds it to its own zone', async (t) => {
    const connection = await NativeConnection.connect(access('zone03'));
    const direct = await connectAs('zone03');
    t.after(() => Promise.all([connection.close(), direct.close()]));
    const look = async () => heartbeat('half way');
    const namespace = 'former';
    const worker = await Worker.create({
      connection,
      namespace,
      taskQueue: zoneQueue('zone03'),
      activities: { look },
    });
    await scheduleActivity('zone03', 'moved');
    await worker.runUntil(ended('moved'));
    await assert.rejects(
      direct.workflowService.pollActivityTaskQueue({ namespace, taskQueue: { name: zoneQueue('zone04') } }),
      { code: 7 },
    );
  });

  test("limits a border's certificate to the activity tasks of its own zone", async () => {
    const { workflowService: stolen, close } = await connectAs('zone04').then((connection) => ({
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

    // Try another zone's task token, both as that zone received it and as Temporal issued it.
    await scheduleActivity('zone03', 'victim');
    const connection = await connectAs('zone03');
    const taskQueue = { name: zoneQueue('zone03') };
    const { taskToken } = await connection.withDeadline(deadline(), () =>
      connection.workflowService.pollActivityTaskQueue({ namespace, taskQueue }),
    );
    for (const token of [taskToken, taskToken.subarray(32), new Uint8Array()])
      await assert.rejects(stolen.respondActivityTaskCompleted({ namespace, taskToken: token }), denied);
    await assert.rejects(stolen.recordActivityTaskHeartbeat({ namespace, taskToken }), denied);
    await connection.workflowService.respondActivityTaskCompleted({ namespace, taskToken });
    await ended('victim');
    await Promise.all([close(), connection.close()]);
  });

  test('refuses a certificate that does not belong to a border of a known zone', async () => {
    await assert.rejects(connectAs('zone05'));
    const worker = await Connection.lazy(byAddress(access('zone03', 'worker', 'kubelet-client')));
    const taskQueue = { name: zoneQueue('zone03') };
    const poll = worker.workflowService.pollActivityTaskQueue({ namespace: NAMESPACE, taskQueue });
    await assert.rejects(poll, { code: 7 });
    await worker.close();
  });

  test('accepts both CAs of a rotation, and refuses the old one afterwards, even on an open connection', async () => {
    const old = authorities.get('zone04')!;
    const next = await createSelfSignedCa(authorityProfile('kubernetes', domainOf('zone04')), 1);
    const publish = (bundle: string) => store.put('zones/zone04/pki/kubernetes/certificate.pem', bundle);
    await publish(old.certificatePem + next.certificatePem);
    const withOld = await connectAs('zone04');
    authorities.set('zone04', next);
    const withNew = await until('the new CA to be accepted', 30, () => connectAs('zone04'));
    await withOld.workflowService.getSystemInfo({});
    await publish(next.certificatePem);
    const isRefused = () =>
      withOld.workflowService.getSystemInfo({}).then(
        () => false,
        () => true,
      );
    await until('the old CA to be refused', 30, isRefused);
    await withNew.workflowService.getSystemInfo({});
    await Promise.all([withOld.close(), withNew.close()]);
  });

  function healthCheck(): { readonly status: number | null; readonly stderr: string } {
    const zoneProxy = { ...context.zoneProxy, listen: `127.0.0.1:${port}` };
    writeFileSync(join(home, 'contexts/health.yaml'), JSON.stringify({ ...context, zoneProxy }));
    return spawnSync(process.execPath, [join(import.meta.dirname, '../../workers/health.ts'), 'zone-proxy'], {
      env: { ...process.env, ZONEWRIGHT_HOME: home, ZONEWRIGHT_CONTEXT: 'health' },
      encoding: 'utf8',
    });
  }

  test('reloads its certificate without breaking a running activity, and its health check detects expiry', async () => {
    const { certFile, keyFile } = zoneProxyFiles(home);
    const served = async (): Promise<string> =>
      (await fetchServerCertificate(`127.0.0.1:${port}`, 5_000)).fingerprint;
    const first = await served();
    assert.equal(healthCheck().status, 0);
    const connection = await connectAs('zone03');

    // The certificate is replaced first, so it does not match the key yet.
    const expired = issueProxyCertificate(authorities.get('zone05')!, -1);
    writeFileSync(certFile, expired.cert);
    await until('a warning', 30, async () => log.includes('is not the key of'), 100);
    assert.equal(await served(), first);

    await scheduleActivity('zone03', 'running', 50);
    const request = { namespace: NAMESPACE, taskQueue: { name: zoneQueue('zone03') } };
    const { taskToken } = await connection.withDeadline(deadline(), () =>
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

test('accepts a new token key immediately, seals with it after a minute, and still accepts the old key', (t) => {
  t.mock.timers.enable({ apis: ['Date'] });
  const identity = (key: string) => ({ certificate: Buffer.alloc(0), privateKey: Buffer.from(key) });
  const secrets = new TaskTokenSecrets(identity('old'));
  const old = secrets.current;
  const renewed = new TaskTokenSecrets(identity('new')).current;
  secrets.add(identity('new'));
  assert.deepEqual([secrets.current, secrets.accepted], [old, [renewed, old]]);
  t.mock.timers.tick(60_000);
  assert.deepEqual([secrets.current, secrets.accepted], [renewed, [renewed, old]]);
});
