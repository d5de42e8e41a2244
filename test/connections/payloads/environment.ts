/**
 * An environment for tests of payload encryption: Temporal, the AWS emulator, and the real worker and zone proxy
 * processes in their IAM roles. The border of zone03 is a Temporal worker that has a certificate and no payload key.
 */
import { CreateAliasCommand, CreateKeyCommand } from '@aws-sdk/client-kms';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import type { TestWorkflowEnvironment } from '@temporalio/testing';
import { NativeConnection, Worker } from '@temporalio/worker';
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createSelfSignedCa, newSerial } from '../../../activities/pki/authority.ts';
import { signCsr } from '../../../activities/pki/sign-request.ts';
import { createSigningRequest } from '../../../agents/host/key-pairs.ts';
import { findFreeLocalPort } from '../../../connections/free-port.ts';
import type { ContextFile } from '../../../domain/context.ts';
import { certificateProfiles } from '../../../domain/machines/certificates.ts';
import type { PayloadEncryptionSettings } from '../../../domain/payload-encryption.ts';
import { authorityProfile } from '../../../domain/pki/authorities.ts';
import { zoneQueue } from '../../../domain/queues.ts';
import { manifestKey } from '../../../domain/zone/state/zone-manifest.ts';
import { createIamRolesForTemporalWorkers, workerRoleArns } from '../../../sandbox/worker-roles.ts';
import { createZoneProxyCertificate, zoneProxyFiles } from '../../../sandbox/zone-proxy-certificate.ts';
import type { AnyActivities } from '../../../workers/host.ts';
import { startCloud, type Cloud } from '../../activities/emulator.ts';
import { runWithEnv, type InProcessResult } from '../../clients/cli/in-process.ts';
import { activeZone } from '../../workflows/decisions/zones.ts';
import { zoneFacts } from '../../domain/zone-fixtures.ts';
import { ACCOUNT, REGION } from '../../sandbox/aws-proxy-fixture.ts';
import { startWorker, type RunningWorker } from '../../workers/worker.ts';
import { realServer } from '../../workflows/toy-runtime.ts';
import { untilValue } from '../../waiting.ts';

export const KMS_ALIAS = 'alias/zonewright-payloads';
export const BUCKET = zoneFacts().bucket;
const DOMAIN = 'zone03.prod.example.com';

const SHORT_WAITS = { ZONEWRIGHT_CONSISTENCY_WINDOW_MS: '200', ZONEWRIGHT_POLL_MS: '200' };

type Stop = () => Promise<unknown>;

export class EncryptionEnvironment {
  readonly home = mkdtempSync(join(tmpdir(), 'zonewright-payloads-'));
  readonly cloud: Cloud;
  readonly temporal: TestWorkflowEnvironment;
  readonly ui: string;
  readonly #proxyAddress: string;
  #roles: ContextFile['aws']['roles'] = {};
  #borderCertificate = { crt: Buffer.alloc(0), key: Buffer.alloc(0) };
  #worker: RunningWorker | undefined;
  #stopProxy: Stop | undefined;
  #stopBorder: Stop | undefined;

  private constructor(cloud: Cloud, temporal: TestWorkflowEnvironment, uiPort: number, proxyPort: number) {
    this.cloud = cloud;
    this.temporal = temporal;
    this.ui = `http://127.0.0.1:${uiPort}`;
    this.#proxyAddress = `127.0.0.1:${proxyPort}`;
  }

  static async open(): Promise<EncryptionEnvironment> {
    const uiPort = await findFreeLocalPort();
    const [cloud, temporal] = await Promise.all([startCloud(), realServer([], uiPort)]);
    const environment = new EncryptionEnvironment(cloud, temporal, uiPort, await findFreeLocalPort());
    try {
      await environment.#prepareAccount();
      await environment.#storeZone();
      return environment;
    } catch (error) {
      await environment.close();
      throw error;
    }
  }

  async #prepareAccount(): Promise<void> {
    const { kms } = this.cloud.clients;
    await this.cloud.bucket(BUCKET);
    const { KeyMetadata } = await kms.send(new CreateKeyCommand({}));
    await kms.send(new CreateAliasCommand({ AliasName: KMS_ALIAS, TargetKeyId: KeyMetadata?.KeyId }));
    const place = {
      region: REGION,
      accountId: ACCOUNT,
      bucket: BUCKET,
      payloadKmsKeys: [KeyMetadata?.Arn ?? ''],
    };
    await createIamRolesForTemporalWorkers(structuredClone(this.cloud.aws), place);
    this.#roles = workerRoleArns(place);
    mkdirSync(join(this.home, 'contexts'));
    createZoneProxyCertificate(this.home, '127.0.0.1');
  }

  async #storeZone(): Promise<void> {
    const put = (Key: string, Body: string) =>
      this.cloud.clients.s3.send(new PutObjectCommand({ Bucket: BUCKET, Key, Body }));
    const { manifest = assert.fail() } = activeZone({ zone: 3 });
    await put(manifestKey('zone03'), JSON.stringify({ ...manifest, facts: zoneFacts() }));
    const authority = await createSelfSignedCa(authorityProfile('kubernetes', DOMAIN), 1);
    await put('zones/zone03/pki/kubernetes/certificate.pem', authority.certificatePem);
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
    const key = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();
    const border = {
      domain: DOMAIN,
      role: 'border',
      slot: 0,
      instanceId: 'i-0b',
      privateIp: '172.16.0.4',
    } as const;
    const profiles = certificateProfiles({ ...border, serviceCidr: '10.96.0.0/16' });
    const profile = profiles.find(({ id }) => id === 'operator') ?? assert.fail();
    const csrPem = createSigningRequest(key, 'operator');
    const crt = signCsr({ csrPem, profile, authority, notBefore: new Date(), serial: newSerial() });
    this.#borderCertificate = { crt: Buffer.from(crt), key: Buffer.from(key) };
  }

  /** Writes a context, and returns the environment variables that select it. */
  writeContext(name: string, payloadEncryption?: PayloadEncryptionSettings): Record<string, string> {
    const context = {
      temporal: { address: this.temporal.address, namespace: 'default', ui: this.ui },
      zoneProxy: { ...zoneProxyFiles(this.home), address: this.#proxyAddress, listen: this.#proxyAddress },
      payloadEncryption,
      aws: { ...this.cloud.aws, roles: this.#roles },
      store: { bucket: BUCKET },
      environment: { name: 'prod', domain: 'prod.example.com' },
    };
    writeFileSync(join(this.home, `contexts/${name}.yaml`), JSON.stringify(context));
    return {
      ZONEWRIGHT_HOME: this.home,
      ZONEWRIGHT_CONTEXT: name,
      ZONEWRIGHT_SANDBOX_HOME: join(this.home, 'none'),
    };
  }

  /** Runs the CLI as a user whose context has these keys. */
  run(keys: PayloadEncryptionSettings | undefined, ...args: readonly string[]): Promise<InProcessResult> {
    return runWithEnv(this.writeContext('user', keys), ...args);
  }

  get workerLog(): string {
    return this.#worker?.log() ?? '';
  }

  async restartWorkers(keys?: PayloadEncryptionSettings): Promise<void> {
    await this.#worker?.stop();
    this.#worker = await startWorker([], { ...SHORT_WAITS, ...this.writeContext('workers', keys) });
  }

  async restartProxy(keys?: PayloadEncryptionSettings): Promise<void> {
    await this.#stopProxy?.();
    const proxy = spawn(process.execPath, [join(import.meta.dirname, '../../../workers/zone-proxy.ts')], {
      env: { ...process.env, ...this.writeContext('proxy', keys) },
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    const ended = once(proxy, 'exit');
    this.#stopProxy = () => (proxy.kill(), ended);
    let log = '';
    proxy.stderr.on('data', (text: Buffer) => (log += String(text)));
    await untilValue(
      () => log,
      (text) => text.includes('zone proxy ready'),
    );
  }

  /** The options with which the border connects to the zone proxy. */
  get borderAccess() {
    const serverRootCACertificate = readFileSync(zoneProxyFiles(this.home).certFile);
    return {
      address: this.#proxyAddress,
      tls: { serverRootCACertificate, clientCertPair: this.#borderCertificate },
    };
  }

  async startBorder(activities: AnyActivities): Promise<void> {
    const connection = await NativeConnection.connect(this.borderAccess);
    const taskQueue = zoneQueue('zone03');
    const worker = await Worker.create({
      connection,
      taskQueue,
      activities,
      maxHeartbeatThrottleInterval: 200,
    });
    const running = worker.run();
    this.#stopBorder = async () => {
      worker.shutdown();
      await running;
      await connection.close();
    };
  }

  async stopBorder(): Promise<void> {
    await this.#stopBorder?.();
    this.#stopBorder = undefined;
  }

  async close(): Promise<void> {
    await this.stopBorder();
    await Promise.all([this.#worker?.stop(), this.#stopProxy?.()]);
    await Promise.all([this.temporal.teardown(), this.cloud.stop()]);
    rmSync(this.home, { recursive: true, force: true });
  }
}
