/** Chooses a new sandbox's addresses, ports, credentials and names. */
import { randomBytes, randomUUID } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { type ContextFile, sandboxContextFile } from '../domain/context.ts';
import { permissionsBoundaryArn } from '../domain/aws/account-names.ts';
import { adminArn } from './aws/iam/identity.ts';
import { SOURCE_IMAGE_OWNER } from './aws/ec2/images.ts';
import type { SimulatedAwsProfileName } from './aws/proxy/profiles.ts';
import { LIGHT_SANDBOX_INDEX, sandboxAddresses, choosePorts, reserveSandboxIndex } from './addresses.ts';
import { raiseKernelLimits } from './kernel-limits.ts';
import { guardHost } from './network/host-guard.ts';
import { TEMPORAL_SERVICE_ADDRESS } from './network/model.ts';
import { SANDBOX_ENVIRONMENT } from './settings.ts';
import {
  type SandboxProxySettings,
  sandboxProxySettingsPath,
  type SandboxState,
  sandboxStatePath,
  writePrivateJson,
} from './state.ts';
import { iamArnParamsForSandbox, workerRoleArns } from './worker-roles.ts';
import { createZoneProxyCertificate, zoneProxyFiles } from './zone-proxy-certificate.ts';
import { createS3StoreFolders } from '../toolchain/versitygw.ts';

const ACCOUNT = '123456789012';
const LOOPBACK = '127.0.0.1';

export interface SandboxOptions {
  /** First port of a consecutive range to use. Default: any free ports. */
  readonly basePort?: number;
  /** The AWS profile to simulate. Default: `usual`. */
  readonly aws?: SimulatedAwsProfileName;
  /** Speed-up factor for the simulated AWS delays and the Temporal workers' waits. Default: 1. */
  readonly speed?: number;
  /** Starts a light sandbox, which needs no root. A sandbox that is running keeps its kind. */
  readonly light?: boolean;
}

/** Writes the state, proxy settings and context files. Runs before the first process starts. */
export async function prepareSandbox(
  home: string,
  { basePort, aws = 'usual', speed = 1, light = false }: SandboxOptions,
): Promise<void> {
  const index = light ? LIGHT_SANDBOX_INDEX : await reserveSandboxIndex(home);
  if (!light) raiseKernelLimits();
  if (!light) await guardHost(sandboxAddresses(index));
  const addresses = { ...sandboxAddresses(index), ...(light && { computer: LOOPBACK }) };
  const ports = await choosePorts(
    ['aws', 'temporal', 'temporalUi', 'moto', 's3', 'zoneProxy', 'workerMetrics'],
    index,
    basePort,
  );
  createS3StoreFolders(home);
  mkdirSync(join(home, 'images'), { recursive: true });
  const proxySettings: SandboxProxySettings = {
    aws,
    speed,
    motoUrl: `http://${LOOPBACK}:${ports.moto}`,
    s3Url: `http://${LOOPBACK}:${ports.s3}`,
    // The S3 server names its access key as the owner of a bucket, and a light sandbox does not translate that.
    s3RootAccessKey: light ? ACCOUNT : accessKey(),
    s3RootSecretKey: secretKey(),
    listen: [{ host: addresses.computer, port: ports.aws }],
  };
  const state: SandboxState = {
    id: randomUUID(),
    startedAt: new Date().toISOString(),
    addresses,
    region: SANDBOX_ENVIRONMENT.region,
    accountId: ACCOUNT,
    awsEndpoint: `http://${addresses.computer}:${ports.aws}`,
    temporalAddress: `${LOOPBACK}:${ports.temporal}`,
    zoneProxy: `${addresses.computer}:${ports.zoneProxy}`,
    temporalUi: `http://${LOOPBACK}:${ports.temporalUi}`,
    workerMetrics: `${LOOPBACK}:${ports.workerMetrics}`,
    namespace: SANDBOX_ENVIRONMENT.name,
    accessKeyId: light ? proxySettings.s3RootAccessKey : accessKey(),
    secretAccessKey: light ? proxySettings.s3RootSecretKey : secretKey(),
    bucket: 'zonewright-dev',
    environmentDomain: SANDBOX_ENVIRONMENT.domain,
    sourceImageName: 'zonewright-source-debian-12',
    // A light sandbox has no zone proxy, so that port is free.
    ...(light && { light: { routerPort: ports.zoneProxy } }),
    starting: true,
    processes: [],
  };
  if (!light) createZoneProxyCertificate(home, TEMPORAL_SERVICE_ADDRESS);
  writePrivateJson(sandboxProxySettingsPath(home), proxySettings);
  writePrivateJson(sandboxStatePath(home), state);
  writePrivateJson(sandboxContextFile(home), buildSandboxContext(home, state));
}

/** Builds the context that clients and Temporal workers use to reach this sandbox. */
export function buildSandboxContext(home: string, state: SandboxState): ContextFile {
  const { region, awsEndpoint: endpoint, accessKeyId, secretAccessKey, namespace } = state;
  const common = {
    temporal: { address: state.temporalAddress, namespace, ui: state.temporalUi },
    aws: { region, endpoint, credentials: { accessKeyId, secretAccessKey } },
    store: { bucket: state.bucket },
    environment: { name: namespace, domain: state.environmentDomain },
  };
  if (state.light) return common;
  return {
    ...common,
    zoneProxy: {
      address: `${TEMPORAL_SERVICE_ADDRESS}:7233`,
      listen: state.zoneProxy,
      // The sandbox itself forwards this address, and only for its machines.
      checkReachability: false,
      ...zoneProxyFiles(home),
      caFile: zoneProxyFiles(home).certFile,
    },
    aws: {
      ...common.aws,
      permissionsBoundary: permissionsBoundaryArn(iamArnParamsForSandbox(state)),
      roles: workerRoleArns(iamArnParamsForSandbox(state)),
    },
    people: { 'sandbox-admin': { aws: adminArn(state.accountId), may: 'cluster-admin' } },
    sourceImage: `${SOURCE_IMAGE_OWNER}/${state.sourceImageName}`,
    dns: { resolvers: [state.addresses.resolver] },
  };
}

/** Generates a random access key id. It has 20 characters and the secret key below has 40, as on AWS. */
const accessKey = (): string => `AKIA${randomBytes(8).toString('hex').toUpperCase()}`;
const secretKey = (): string => randomBytes(30).toString('base64url');
