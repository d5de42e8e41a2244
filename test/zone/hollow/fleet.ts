/** Simulates a zone's hollow instances. Each requests certificates with its own role, and is a Node while it runs. */
import { GetObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { GetCallerIdentityCommand, STSClient } from '@aws-sdk/client-sts';
import assert from 'node:assert/strict';
import { spawn, type ChildProcess } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parse } from 'yaml';
import { createSigningRequest } from '../../../agents/host/key-pairs.ts';
import {
  machineCertificatesSchema,
  zoneStoreKeysOfMachine,
  parseMachineConfig,
} from '../../../domain/machine-config.ts';
import { certificateProfiles } from '../../../domain/machines/certificates.ts';
import { monitoringSetting } from '../../../domain/machines/monitoring.ts';
import { networkPolicySetting } from '../../../domain/machines/network-policy.ts';
import { nodeName } from '../../../domain/pki/facts.ts';
import { machineNamespaceName, namespacePath } from '../../../sandbox/network/names.ts';
import type { Machine } from '../../system/machines.ts';
import { awsProxy, sandbox, until } from '../../system/cli.ts';
import type { HollowNode } from './kubelet.ts';
import type { Order } from './nodes-process.ts';

/** All nodes share one key, because generating thousands would take longer than the test. */
const { privateKey: key } = generateKeyPairSync('rsa', {
  modulusLength: 2048,
  publicKeyEncoding: { type: 'spki', format: 'pem' },
  privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
});

export async function runFleet(border: Machine, signal: AbortSignal): Promise<void> {
  const network = namespacePath(machineNamespaceName(sandbox().addresses.index, border.interfaceId));
  const program = [process.execPath, join(import.meta.dirname, 'nodes-process.ts')];
  const nodes = spawn('nsenter', [`--net=${network}`, ...program], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  });
  await follow(nodes, signal).finally(() => nodes.kill());
}

async function follow(nodes: ChildProcess, signal: AbortSignal): Promise<void> {
  const booted = new Map<string, Promise<HollowNode>>();
  const order = (id: string, of: (node: HollowNode) => Order) => {
    if (!booted.has(id)) booted.set(id, boot(id));
    void booted.get(id)?.then((node) => nodes.send(of(node)), console.error);
  };
  for (let before = new Set<string>(); !signal.aborted; await sleep(300)) {
    // Retried because the AWS API proxy may close a connection that it considers idle.
    const now = new Set(await until('the AWS API proxy to respond', 60, () => awsProxy().runningHollow()));
    for (const id of before) if (!now.has(id)) order(id, () => ({ stop: id }));
    for (const id of now) if (!before.has(id)) order(id, (start) => ({ start }));
    before = now;
  }
}

async function boot(instanceId: string): Promise<HollowNode> {
  const {
    privateIp,
    userData,
    credentials = assert.fail(),
  } = await until('metadata', 60, () => awsProxy().hollowInstance(instanceId));
  const config = parseMachineConfig(parse(userData).write_files[0].content);
  const { domain, role, slot, region, bucket: Bucket, cluster } = config;
  const { accessKeyId, secretAccessKey, token: sessionToken } = credentials;
  const clientConfig = {
    region,
    endpoint: sandbox().awsEndpoint,
    credentials: { accessKeyId, secretAccessKey, sessionToken },
  };
  const sts = new STSClient(clientConfig);
  const s3 = new S3Client({ ...clientConfig, forcePathStyle: true });
  const { UserId = '' } = await sts.send(new GetCallerIdentityCommand({}));
  const keys = zoneStoreKeysOfMachine(UserId, config.storePrefix);
  const facts = { domain, role, slot, instanceId, privateIp, serviceCidr: cluster.serviceCidr };
  const settings = { ...monitoringSetting(config), ...networkPolicySetting(role, config) };
  for (const { id } of certificateProfiles({ ...facts, ...settings }))
    await s3.send(
      new PutObjectCommand({ Bucket, Key: keys.request(id), Body: createSigningRequest(key, id) }),
    );
  const read = () => s3.send(new GetObjectCommand({ Bucket, Key: keys.certificates }));
  const { Body = assert.fail() } = await until(`certificates of ${instanceId}`, 600, read, 1_000);
  const { authorities, certificates } = machineCertificatesSchema.parse(
    JSON.parse(await Body.transformToString()),
  );
  for (const client of [sts, s3]) client.destroy();
  return {
    name: nodeName(facts),
    instanceId,
    privateIp,
    podIp: (cluster.nodePodCidr ?? assert.fail()).replace(/0\/24$/, '2'),
    taints: cluster.taints ?? [],
    tls: { ca: authorities.kubernetes, cert: certificates['kubelet-client'] ?? '', key },
  };
}
