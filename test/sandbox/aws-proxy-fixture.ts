/** Runs the AWS API proxy in this process, backed by moto and a real S3 server. Network and machines are in memory. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { EC2Client } from '@aws-sdk/client-ec2';
import { IAMClient } from '@aws-sdk/client-iam';
import { Route53Client } from '@aws-sdk/client-route-53';
import { S3Client } from '@aws-sdk/client-s3';
import { STSClient } from '@aws-sdk/client-sts';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import type { AwsBehaviorMiddleware } from '../../sandbox/aws/proxy/call.ts';
import type { FaultInput, Faults } from '../../sandbox/aws/proxy/faults.ts';
import { openAwsProxy, type AwsProxy } from '../../sandbox/aws/proxy/open.ts';
import { SIMULATED_AWS_PROFILES, type AwsProfile, type Quotas } from '../../sandbox/aws/proxy/profiles.ts';
import type { ExitReason, Machines, MachineSpec } from '../../sandbox/machines/model.ts';
import type { Network, NetworkModel } from '../../sandbox/network/model.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { createS3StoreFolders, versitygwStoreArguments } from '../../toolchain/versitygw.ts';
import '../aws-environment.ts';
import { borrowMoto } from './moto-pool.ts';
import { killServer, startServer } from './server-process.ts';
import { loadResponseValidator } from './response-validator.ts';

export const ADMIN = { accessKeyId: 'AKIASANDBOXADMIN0000', secretAccessKey: 'secret-of-the-administrator' };
// The SDK sets this field of the credentials that it is given. Hidden, it stays out of the contexts that tests write.
Object.defineProperty(ADMIN, '$source', { writable: true, enumerable: false });
export const ACCOUNT = '123456789012';
export const REGION = 'us-east-1';
/** A trust policy that lets the administrator assume the role. */
export const TRUSTS_ACCOUNT = JSON.stringify({
  Version: '2012-10-17',
  Statement: [
    { Effect: 'Allow', Principal: { AWS: `arn:aws:iam::${ACCOUNT}:root` }, Action: 'sts:AssumeRole' },
  ],
});
export const TRUSTS_ACCOUNT_AND_EC2 = JSON.stringify({
  Version: '2012-10-17',
  Statement: [
    {
      Effect: 'Allow',
      Principal: { AWS: `arn:aws:iam::${ACCOUNT}:root`, Service: 'ec2.amazonaws.com' },
      Action: 'sts:AssumeRole',
    },
  ],
});
const ADDRESSES = {
  index: 0,
  computer: '198.18.0.1',
  internet: '198.18.0.2',
  elasticCidr: '198.18.1.0/24',
  nameServerCidr: '198.18.2.0/24',
  resolver: '198.18.2.253',
};
/** The usual AWS profile with short delays. */
export const QUICK: AwsProfile = {
  ...SIMULATED_AWS_PROFILES.usual,
  delays: {
    natMs: 300,
    imageMs: 200,
    changeMs: 300,
    iamMs: 300,
    policyMs: 0,
    detachedMs: 0,
    terminatedMs: 60_000,
    haltSeconds: 1,
    volumeMs: 300,
  },
};

/** Records calls instead of running machines. A boot takes `bootMs`. */
class MemoryMachines implements Machines {
  readonly booted: MachineSpec[] = [];
  readonly halted: string[] = [];
  readonly cut: string[] = [];
  readonly removed: string[] = [];
  readonly attached: string[] = [];
  bootMs = 50;
  readonly #running = new Set<string>();
  #onExit: (instanceId: string, reason: ExitReason) => void = () => undefined;

  async boot(spec: MachineSpec): Promise<void> {
    await sleep(this.bootMs);
    this.booted.push(spec);
    this.#running.add(spec.instanceId);
  }
  async stop(instanceId: string): Promise<void> {
    await sleep(this.bootMs);
    this.halted.push(instanceId);
    this.#running.delete(instanceId);
  }
  async reboot(): Promise<void> {}
  async powerCut(instanceId: string): Promise<void> {
    this.cut.push(instanceId);
    this.#running.delete(instanceId);
  }
  async remove(instanceId: string): Promise<void> {
    this.removed.push(instanceId);
  }
  readonly volumes: Machines['volumes'] = {
    attach: async (instanceId, { id, gib }) => void this.attached.push(`${id} ${gib} ${instanceId}`),
    detach: async () => undefined,
    remove: async (volumeId) => void this.removed.push(volumeId),
  };
  async console(instanceId: string): Promise<string> {
    return `console of ${instanceId}\n`;
  }
  async captureLayer(instanceId: string, folder: string): Promise<void> {
    if (this.#running.has(instanceId)) throw new Error(`Cannot capture "${instanceId}": it is running`);
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, 'written-by'), instanceId);
  }
  running(): readonly string[] {
    return [...this.#running];
  }
  onExit(listener: (instanceId: string, reason: ExitReason) => void): void {
    this.#onExit = listener;
  }
  /** Simulates a machine that exits by itself. */
  exit(instanceId: string, reason: ExitReason): void {
    this.#running.delete(instanceId);
    this.#onExit(instanceId, reason);
  }
  async destroy(): Promise<void> {
    this.#running.clear();
  }
}

class MemoryNetwork implements Network {
  model: NetworkModel | undefined;
  async apply(model: NetworkModel): Promise<void> {
    this.model = model;
  }
  async destroy(): Promise<void> {}
  machineNamespace = (interfaceId: string): string => interfaceId;
  internetNamespace = (): string => 'internet';
  async setLink(): Promise<void> {}
}

export interface TestAwsProxy extends AsyncDisposable {
  readonly home: string;
  readonly url: string;
  readonly front: AwsProxy;
  readonly machines: MemoryMachines;
  readonly network: MemoryNetwork;
  readonly ec2: EC2Client;
  readonly s3: S3Client;
  readonly iam: IAMClient;
  readonly sts: STSClient;
  readonly route53: Route53Client;
  readonly sourceImageId: string;
  /** Injects a fault. A fault that is never triggered fails the test when the proxy is closed. */
  fault(fault: FaultInput): Promise<void>;
  clearFaults(): Promise<void>;
  raiseQuotas(quotas: Partial<Quotas>): Promise<void>;
  exhaust(exhausted: readonly object[]): Promise<void>;
  get(path: string): Promise<unknown>;
}

/** Starts the S3 server without the proxy. */
export async function startS3(home: string, largeObjects = false) {
  const port = await findFreeLocalPort();
  const root = { accessKeyId: 'root-of-s3', secretAccessKey: 'secret-of-s3' };
  createS3StoreFolders(home, largeObjects);
  const settings = ['--port', `127.0.0.1:${port}`, '--region', REGION, '--quiet'];
  const child = await startServer(
    await obtainToolByName('versitygw'),
    [...settings, ...versitygwStoreArguments(home)],
    { ROOT_ACCESS_KEY: root.accessKeyId, ROOT_SECRET_KEY: root.secretAccessKey },
    port,
  );
  return { url: `http://127.0.0.1:${port}`, root, stop: () => killServer(child) };
}

export async function startAwsProxy(profile = QUICK): Promise<TestAwsProxy> {
  const home = mkdtempSync(join(tmpdir(), 'zonewright-front-'));
  const moto = await borrowMoto();
  const s3 = await startS3(home);
  const validate = await loadResponseValidator();
  const violations = new Set<string>();
  const watch: AwsBehaviorMiddleware = {
    name: 'responses match the AWS service models',
    actions: ['*'],
    apply: async (call, next) => {
      const response = await next(call);
      if (response.document) for (const fault of validate(call, response.document)) violations.add(fault);
      return response;
    },
  };
  const machines = new MemoryMachines();
  const network = new MemoryNetwork();
  const front = await openAwsProxy({
    home,
    region: REGION,
    accountId: ACCOUNT,
    addresses: ADDRESSES,
    admin: ADMIN,
    machines,
    network,
    motoUrl: moto.url,
    s3: { url: s3.url, ...s3.root },
    profile,
    // No real machine exists to pass a health check.
    startBalancer: () => ({ serve: () => undefined, stateOf: () => 'unhealthy', close: () => undefined }),
    watch,
    logsParameters: true,
  });
  const { id: sourceImageId } = front.registerSourceImage('debian-12-source', join(home, 'source'));
  const url = `http://127.0.0.1:${await front.listen('127.0.0.1', 0)}`;
  const settings = { region: REGION, endpoint: url, credentials: ADMIN, maxAttempts: 1 };
  const clients = {
    ec2: new EC2Client(settings),
    s3: new S3Client({ ...settings, forcePathStyle: true }),
    iam: new IAMClient(settings),
    sts: new STSClient(settings),
    route53: new Route53Client(settings),
  };
  const control = async (method: string, path: string, body?: unknown): Promise<unknown> => {
    const response = await fetch(`${url}/_sandbox/${path}`, {
      method,
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${await response.text()}`);
    return response.json();
  };
  const untriggered: string[] = [];
  const clearFaults = async () => {
    for (const { match, effect, struck } of (await control('GET', 'faults')) as ReturnType<Faults['list']>)
      if (struck === 0) untriggered.push(`${effect.kind} of ${match.service}:${match.action}`);
    await control('DELETE', 'faults');
  };
  return {
    home,
    url,
    front,
    machines,
    network,
    sourceImageId,
    ...clients,
    fault: async (fault) => void (await control('POST', 'faults', fault)),
    clearFaults,
    raiseQuotas: async (quotas) => void (await control('POST', 'quotas', quotas)),
    exhaust: async (exhausted) => void (await control('POST', 'capacity', { exhausted })),
    get: (path) => control('GET', path),
    [Symbol.asyncDispose]: async () => {
      await clearFaults();
      for (const client of Object.values(clients)) client.destroy();
      await front.close();
      moto.release();
      await s3.stop();
      rmSync(home, { recursive: true, force: true });
      assert.deepEqual([...violations], []);
      assert.deepEqual(untriggered, [], 'faults that were never triggered');
    },
  };
}

/** Returns settings for a client with other credentials than the administrator's. */
export const clientSettings = (
  front: TestAwsProxy,
  credentials: { accessKeyId: string; secretAccessKey: string; sessionToken?: string },
) => ({
  region: REGION,
  endpoint: front.url,
  credentials,
  maxAttempts: 1,
});

/** Returns a role's credentials as an EC2 instance would get them from its instance profile. */
export function instanceCredentials({ front }: TestAwsProxy, roleName: string, vpcId?: string) {
  const role = { name: roleName, id: 'AROAOFANINSTANCE' };
  const { accessKeyId, secretAccessKey, token } = front.world.identities.openSession(
    role,
    'i-1',
    3_600,
    vpcId,
  );
  return { accessKeyId, secretAccessKey, sessionToken: token };
}

/** Resolves to the code of the error that the call fails with. */
export async function errorCodeOf(call: Promise<unknown>): Promise<string> {
  try {
    await call;
  } catch (error) {
    return (error as { Code?: string; name: string }).Code ?? (error as Error).name;
  }
  return 'no error';
}
