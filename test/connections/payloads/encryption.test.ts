/**
 * Switches payload encryption on and rotates its key while real backups are open. The tests run in order, and each
 * continues where the one before it ended.
 */
import { DisableKeyCommand } from '@aws-sdk/client-kms';
import { ApplicationFailure, Context } from '@temporalio/activity';
import { Connection, type Client } from '@temporalio/client';
import protos from '@temporalio/proto';
import { Worker } from '@temporalio/worker';
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { promisify } from 'node:util';
import { createTemporalActivities } from '../../../activities/index.ts';
import { serveCodec } from '../../../clients/codec-server.ts';
import { explainOperation } from '../../../clients/runs/explain.ts';
import { waitForOperationEnd } from '../../../planning/runs/outcome.ts';
import { queryClusterResources } from '../../../planning/zones/inspect.ts';
import { loadContext } from '../../../connections/contexts.ts';
import { loadPayloadCodec } from '../../../connections/payloads/keys.ts';
import { connectTemporal } from '../../../connections/temporal.ts';
import { readObjectText } from '../../../connections/zone-store.ts';
import { openBrowser } from '../../../docs/pictures/browser.ts';
import type { Explanation } from '../../../domain/explain.ts';
import type { PayloadEncryptionSettings, PayloadKeySettings } from '../../../domain/payload-encryption.ts';
import { TASK_QUEUES, zoneQueue } from '../../../domain/queues.ts';
import { operationFolder } from '../../../domain/store/operation-text.ts';
import { obtainToolByName } from '../../../toolchain/index.ts';
import { workflowBundle } from '../../../workers/bundle.ts';
import { payloadEncryptionOptions } from '../../../workers/payload-encryption.ts';
import { inActivity, SETTINGS } from '../../activities/run-handler.ts';
import { skipWithout } from '../../optional-tools.ts';
import { startWorker } from '../../workers/worker.ts';
import { BUCKET, EncryptionEnvironment, KMS_ALIAS } from './environment.ts';
import { untilValue, deadlineMs } from '../../waiting.ts';
import { byAddress } from '../by-address.ts';

const { workflowservice, history } = protos.temporal.api;
/** Every text that a user or the border supplies here contains this word. */
const PRIVATE = 'confidential';
const ID = 'backup-zone03';
const PASSWORD = 'a-password-of-the-codec-server';
const withoutChromium = await skipWithout('chromium');

let environment: EncryptionEnvironment;
let kmsKey: PayloadKeySettings;
let fileKey: PayloadKeySettings;
/** The keys of the user, and a client that has them. */
let keys: PayloadEncryptionSettings | undefined;
let client: Client;
const runs = { switched: '', rotated: '' };

/** While this is set, a snapshot reports progress and fails in a way that Temporal retries. Otherwise it fails for good. */
let isRetrying = false;
const border = {
  'cluster.made': async () => ({ volumes: 7, loadBalancers: 0 }),
  'etcd.snapshot': async ({ bucket }: { readonly bucket: string }) => {
    const { heartbeat, info } = Context.current();
    const cause = new Error(`${PRIVATE} cause`);
    if (!isRetrying)
      throw ApplicationFailure.create({
        message: `${PRIVATE} failure in ${bucket}`,
        type: 'Broken',
        nonRetryable: true,
        cause,
      });
    const resumed = (info.heartbeatDetails as { progress?: string } | undefined)?.progress?.startsWith(
      PRIVATE,
    );
    heartbeat({ progress: `${PRIVATE} progress${resumed ? ', resumed' : ''}` });
    throw ApplicationFailure.create({
      message: `${PRIVATE} retry`,
      type: 'Transient',
      nextRetryDelay: 500,
      cause,
    });
  },
};

async function useKeys(settings: PayloadEncryptionSettings | undefined): Promise<void> {
  keys = settings;
  Object.assign(process.env, environment.writeContext('user', keys));
  await client?.connection.close();
  client = await connectTemporal(loadContext());
}

async function cli(...args: readonly string[]) {
  const result = await environment.run(keys, ...args);
  assert.equal(result.code, 0, result.stderr);
  return result;
}

async function createKey(...flags: readonly string[]): Promise<PayloadKeySettings> {
  const { document } = await cli('payload-key', ...flags);
  assert.ok(document?.format === 'payload-key/1');
  return document.key;
}

const until = (wanted: (explanation: Explanation) => boolean): Promise<Explanation> =>
  untilValue(
    async () => (await explainOperation(client, ID).catch(() => undefined))?.explanation,
    (seen) => seen !== undefined && wanted(seen),
  ) as Promise<Explanation>;
const untilBlocked = () => until(({ question }) => question !== undefined);
const decide = (choice: string) => cli('op', 'decide', ID, choice, '--reason', `${PRIVATE} answer`);

async function startBackup(): Promise<string> {
  await cli('etcd', 'backup', 'zone03', '--detach', '--on-failure', 'ask', '--reason', `${PRIVATE} reason`);
  await untilBlocked();
  return (await client.workflow.getHandle(ID).describe()).runId;
}

const rawEvents = async (runId: string) =>
  (await environment.temporal.client.workflow.getHandle(ID, runId).fetchHistory()).events ?? [];

/** The bytes that Temporal returns for a run's history and description. */
async function storedBytes(runId: string): Promise<string> {
  const execution = { workflowId: ID, runId };
  const described = await client.workflowService.describeWorkflowExecution({
    namespace: 'default',
    execution,
  });
  return Buffer.concat([
    history.v1.History.encode({ events: await rawEvents(runId) }).finish(),
    workflowservice.v1.DescribeWorkflowExecutionResponse.encode(described).finish(),
  ]).toString('latin1');
}

/** Fails if the bytes hold a user's text, the bucket's name, a stack trace, or JSON other than the SDK's markers. */
function assertEncrypted(bytes: string, key: PayloadKeySettings): void {
  assert.ok(bytes.includes(key.id));
  const plain = new RegExp(
    `.{0,80}(${PRIVATE}|${BUCKET}|\\{"(?!id":"[\\w-]+","deprecated"|seq"|seconds")\\w+":|\\.ts:\\d+).{0,80}`,
    's',
  ).exec(bytes);
  assert.equal(plain?.[0], undefined);
}

async function startCodecServer(password?: string) {
  await useKeys(keys);
  const context = loadContext();
  const { server, url } = await serveCodec({
    context,
    codec: await loadPayloadCodec(context),
    listen: '127.0.0.1:0',
    password,
  });
  return { url, [Symbol.dispose]: () => server.close().closeAllConnections() };
}

async function doctorFindings(settings: PayloadEncryptionSettings | undefined, check: string) {
  const { document, stderr } = await environment.run(settings, 'doctor', '--host', 'workflows');
  assert.ok(document?.format === 'diagnosis/1', stderr);
  return document.shortfalls
    .filter((one) => one.check === check)
    .map(({ path, value, expected }) => `${path}: ${String(value)}: ${expected}`)
    .join('\n');
}

suite('payload encryption', { timeout: deadlineMs(600) }, () => {
  before(async () => {
    environment = await EncryptionEnvironment.open();
    await Promise.all([environment.restartWorkers(), environment.restartProxy()]);
    await environment.startBorder(border);
    await useKeys(undefined);
    kmsKey = await createKey('--kms-key', KMS_ALIAS);
    fileKey = await createKey('--file', join(environment.home, 'payload.key'));
  });
  after(async () => {
    await client?.connection.close();
    await environment.close();
  });

  test('without encryption, the history holds the plain text', async () => {
    runs.switched = await startBackup();
    const bytes = await storedBytes(runs.switched);
    for (const text of ['reason', 'failure', 'cause']) assert.ok(bytes.includes(`${PRIVATE} ${text}`), text);
  });

  test('a user cannot encrypt with a key that the workers lack, and doctor names those workers', async () => {
    const early = { keys: [kmsKey], encryptWith: kmsKey.id };
    for (const command of [
      ['op', 'decide', ID, 'retry', '--reason', 'early'],
      ['etcd', 'backup', 'zone03', '--detach'],
    ]) {
      const { code, stderr } = await environment.run(early, ...command);
      assert.match(stderr, /Cannot encrypt with payload key "key-\w+": no running Temporal worker has it/);
      assert.equal(code, 2);
    }
    const findings = await doctorFindings(early, 'payload keys of workers');
    for (const role of ['workflows', 'aws', 'pki', 'keeper'])
      assert.match(findings, new RegExp(`^${role} worker: \\d+@.*a worker that has "${kmsKey.id}"`, 'm'));
    assert.match(
      await doctorFindings(early, 'zones behind the proxy'),
      /zone03: .*"zonewright migrate zone03"/,
    );
  });

  test('an open operation goes on when encryption is switched on, and its new events are encrypted', async () => {
    const on = { keys: [kmsKey], encryptWith: kmsKey.id };
    await Promise.all([environment.restartWorkers(on), environment.restartProxy(on)]);
    await useKeys(on);
    const { length } = await rawEvents(runs.switched);
    await decide('roll-back');
    const { failure } = await waitForOperationEnd(client, ID);
    assert.match(failure?.message ?? '', new RegExp(`${PRIVATE} failure in ${BUCKET}`));
    const events = (await rawEvents(runs.switched)).slice(length);
    assertEncrypted(Buffer.from(history.v1.History.encode({ events }).finish()).toString('latin1'), kmsKey);
  });

  test('a border without a key gets its input and heartbeat details, and Temporal stores none of the text', async () => {
    assert.deepEqual(await queryClusterResources(client, 'zone03'), { volumes: 7, loadBalancers: 0 });
    runs.rotated = await startBackup();
    isRetrying = true;
    await decide('retry');
    const { retries } = await until(
      ({ progress }) => progress?.includes(`${PRIVATE} progress, resumed`) === true,
    );
    assert.equal(retries?.[0]?.error, `${PRIVATE} retry`);
    assertEncrypted(await storedBytes(runs.rotated), kmsKey);
  });

  test('a zone proxy that lacks the key says so, and the task is retried', async () => {
    await environment.restartProxy();
    const reason = `The zone proxy cannot hand this task to the border. Cannot decrypt a Temporal payload: its key "${kmsKey.id}" is not in "payloadEncryption.keys" of context "proxy"`;
    await until(({ retries }) => retries?.[0]?.error === reason);
    isRetrying = false;
    await environment.restartProxy(keys);
    assert.match((await untilBlocked()).question?.text ?? '', new RegExp(`${PRIVATE} failure`));
  });

  test('a user without the key is told which key is missing', async () => {
    for (const command of [
      ['op', 'explain', ID],
      ['op', 'list'],
    ]) {
      const { code, stderr } = await environment.run(undefined, ...command);
      assert.match(
        stderr,
        new RegExp(`its key "${kmsKey.id}" is not in "payloadEncryption.keys" of context "user"`),
      );
      assert.equal(code, 2);
    }
    assert.match(
      await doctorFindings(undefined, 'payload keys of workers'),
      new RegExp(`its key "${kmsKey.id}"`),
    );
  });

  test('the temporal CLI reads and signals an operation through the codec server', async () => {
    using codec = await startCodecServer(PASSWORD);
    const tool = await obtainToolByName('temporal');
    const temporal = async (...args: readonly string[]) =>
      (
        await promisify(execFile)(tool, [
          'workflow',
          ...args,
          '-w',
          ID,
          '--address',
          environment.temporal.address,
        ])
      ).stdout;
    const authorized = ['--codec-endpoint', codec.url, '--codec-auth', `Bearer ${PASSWORD}`];
    assert.doesNotMatch(await temporal('show', '--detailed'), new RegExp(PRIVATE));
    const shown = await temporal('show', '--detailed', ...authorized);
    for (const text of ['reason', 'failure', 'answer']) assert.ok(shown.includes(`${PRIVATE} ${text}`), text);
    const asked = (await untilBlocked()).question?.id;
    await temporal(
      'signal',
      '--name',
      'retry',
      '--input',
      JSON.stringify({ question: asked, reason: `${PRIVATE} signal` }),
      ...authorized,
    );
    await until(({ question }) => question !== undefined && question.id !== asked);
    assertEncrypted(await storedBytes(runs.rotated), kmsKey);
  });

  for (const password of [undefined, PASSWORD])
    test(
      `the Temporal UI shows the input and Current Details, ${password ? 'with' : 'without'} a password`,
      { skip: withoutChromium },
      async (t) => {
        using codec = await startCodecServer(password);
        const browser = await openBrowser();
        t.after(() => browser.close());
        const page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
        const calls = new Set<string>();
        page.on(
          'response',
          (response) =>
            response.url().startsWith(codec.url) && calls.add(`${response.status()} ${response.url()}`),
        );
        page.on('console', (message) => message.type() === 'error' && calls.add(message.text()));
        // The browser remembers the password, as it does after its prompt.
        if (password) await page.goto(codec.url.replace('//', `//user:${password}@`));
        // What the UI's "Codec Server" dialog stores.
        const settings = {
          endpoint: codec.url,
          includeCredentials: password !== undefined,
          overrideRemoteCodecConfiguration: true,
        };
        await page.addInitScript(
          `try { for (const [name, value] of Object.entries(${JSON.stringify(settings)})) localStorage.setItem(name, JSON.stringify(value)); } catch {}`,
        );
        async function expectOnTab(tab: string, text: string): Promise<void> {
          await page.goto(`${environment.ui}/namespaces/default/workflows/${ID}/${runs.rotated}/${tab}`);
          const read = async () => {
            const frames = page.frames().map((frame) =>
              frame
                .locator('body')
                .innerText({ timeout: 1_000 })
                .catch(() => ''),
            );
            await page.waitForTimeout(500);
            return `${[...calls].join()} ${(await Promise.all(frames)).join()}`;
          };
          await untilValue(read, (shown) => shown.includes(text), 20);
        }
        await expectOnTab('history', `"${BUCKET}"`);
        await expectOnTab('user-metadata', `${PRIVATE} failure`);
      },
    );

  test('an operation waits while its workers lack the old key, and goes on after a rotation', async () => {
    const rotated = { keys: [fileKey, kmsKey], encryptWith: fileKey.id };
    const question = (await untilBlocked()).question?.id;
    await environment.restartWorkers({ keys: [fileKey], encryptWith: fileKey.id });
    await useKeys(rotated);
    await client.workflow.getHandle(ID).signal('roll-back', { question, reason: `${PRIVATE} signal` });
    await untilValue(
      () =>
        environment.workerLog
          .split('\n')
          .filter((line) => line.includes(runs.rotated))
          .join(),
      (log) => log.includes(kmsKey.id),
    );
    assert.equal((await client.workflow.getHandle(ID).describe()).status.name, 'RUNNING');
    await Promise.all([environment.restartWorkers(rotated), environment.restartProxy(rotated)]);
    await assert.rejects(client.workflow.getHandle(ID).result(), (error: Error) =>
      (error.cause as Error).message.includes(`${PRIVATE} failure`),
    );
    assertEncrypted(await storedBytes(runs.rotated), fileKey);
  });

  test('histories from before the switch and before the rotation stay readable and replay', async () => {
    const options = payloadEncryptionOptions(await loadPayloadCodec(loadContext()), await workflowBundle());
    for (const runId of Object.values(runs)) {
      const { explanation } = await explainOperation(client, ID, runId);
      assert.match(explanation.headline, new RegExp(`${PRIVATE} failure`));
      await Worker.runReplayHistory(options, { events: await rawEvents(runId) }, ID);
    }
  });

  test("a late wait's last check reaches Current Details, and Temporal stores none of its text", async () => {
    isRetrying = true;
    const input = {
      actor: 'alice',
      environment: 'prod.example.com',
      zone: 'zone03',
      bucket: BUCKET,
      limitMs: 60_000,
    };
    const handle = await client.workflow.start('EtcdBackupRestore', {
      taskQueue: TASK_QUEUES.workflows,
      workflowId: ID,
      args: [{ ...input, onFailure: 'roll-back' }],
    });
    await untilValue(
      () => handle.query<{ currentDetails: string }>('__temporal_workflow_metadata'),
      ({ currentDetails }) =>
        new RegExp(`^..blocked[^]*etcd.snapshot failing.*${PRIVATE} retry`).test(currentDetails),
      60,
      500,
    );
    assertEncrypted(await storedBytes(handle.firstExecutionRunId), fileKey);
    isRetrying = false;
    await waitForOperationEnd(client, ID);
  });

  test('a schedule is encrypted and still listed', async () => {
    await cli('etcd', 'backup', 'zone03', '--every', '6h');
    const described = await client.workflowService.describeSchedule({ namespace: 'default', scheduleId: ID });
    const bytes = workflowservice.v1.DescribeScheduleResponse.encode(described).finish();
    assertEncrypted(Buffer.from(bytes).toString('latin1'), fileKey);
    await untilValue(
      async () => (await cli('schedule', 'list')).stdout,
      (text) => text.includes(ID),
    );
  });

  test('a running worker does not need KMS, and the record of a terminated operation has its input', async () => {
    await environment.cloud.clients.kms.send(
      new DisableKeyCommand({ KeyId: kmsKey.kmsKey?.split('/').at(-1) }),
    );
    await startBackup();
    await client.workflow.getHandle(ID).terminate();
    const activities = createTemporalActivities(environment.cloud.clients, client, {
      ...SETTINGS,
      bucket: BUCKET,
    });
    const input = { lease: { none: 'a-test' }, most: 1, environment: 'prod.example.com' };
    const [terminated] = await untilValue(
      () => inActivity(() => activities['records.complete'](input)),
      (found) => found.length > 0,
    );
    const key = `${operationFolder(terminated?.operation ?? '')}1.json`;
    const record = await readObjectText(environment.cloud.clients, BUCKET, key);
    assert.match(record ?? '', new RegExp(`"reason":"${PRIVATE} reason"`));
  });

  test('a worker does not start while the KMS key is disabled', async () => {
    await assert.rejects(
      startWorker(['--host', 'aws'], environment.writeContext('workers', keys)),
      new RegExp(
        `ended with 2:\nerror: Cannot load payload key "${kmsKey.id}" .* from KMS key "arn:[^]*disabled`,
      ),
    );
  });

  test('the zone proxy refuses a border that sends an encrypted payload', async (t) => {
    const zone = 'zone03';
    const copied = (await rawEvents(runs.rotated))[0]?.workflowExecutionStartedEventAttributes?.input;
    const connection = await Connection.connect(byAddress(environment.borderAccess));
    t.after(() => connection.close());
    await environment.stopBorder();
    const query = queryClusterResources(client, zone);
    const { taskToken } = await connection.withDeadline(Date.now() + 30_000, () =>
      connection.workflowService.pollActivityTaskQueue({
        namespace: 'default',
        taskQueue: { name: zoneQueue(zone) },
      }),
    );
    await assert.rejects(
      connection.workflowService.recordActivityTaskHeartbeat({
        namespace: 'default',
        taskToken,
        details: copied ?? null,
      }),
      /a border must not send encrypted payloads/,
    );
    await connection.workflowService.respondActivityTaskCompleted({ namespace: 'default', taskToken });
    await query;
  });
});
