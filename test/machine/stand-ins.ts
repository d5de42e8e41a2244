/** The AWS services that a machine uses, on loopback by default: a real S3 server, and fake metadata and STS. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { connect, type AddressInfo, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { obtainToolByName } from '../../toolchain/index.ts';
import { createS3StoreFolders, versitygwStoreArguments } from '../../toolchain/versitygw.ts';
import '../aws-environment.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { until } from '../waiting.ts';

const LOOPBACK = '127.0.0.1';
export const BUCKET = 'prod-zones';
/** versitygw's default region. */
export const REGION = 'us-east-1';
export const CREDENTIALS = { accessKeyId: 'AKIAEXAMPLEEXAMPLE00', secretAccessKey: 'for-this-test-only' };

export interface TestStore extends AsyncDisposable {
  readonly endpoint: string;
  readonly client: S3Client;
  /** The folder in which the server keeps each object as a file. */
  readonly bucketFolder: string;
  put(key: string, text: string): Promise<void>;
  get(key: string): Promise<string>;
}

/** Starts versitygw on a temporary folder, with one bucket. */
export async function openTestStore(host = LOOPBACK): Promise<TestStore> {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-s3-'));
  const port = await findFreeLocalPort();
  createS3StoreFolders(folder);
  const args = ['--port', `${host}:${port}`, ...versitygwStoreArguments(folder)];
  const server = spawn(await obtainToolByName('versitygw'), args, {
    env: { ROOT_ACCESS_KEY: CREDENTIALS.accessKeyId, ROOT_SECRET_KEY: CREDENTIALS.secretAccessKey },
    stdio: 'ignore',
  });
  const ended = once(server, 'exit');
  await until(`the S3 server listens on port ${port}`, 30, () => accepts(host, port), 50);
  const endpoint = `http://${host}:${port}`;
  const client = new S3Client({ region: REGION, endpoint, forcePathStyle: true, credentials: CREDENTIALS });
  await client.send(new CreateBucketCommand({ Bucket: BUCKET }));
  return {
    endpoint,
    client,
    bucketFolder: join(folder, 's3', BUCKET),
    async put(key, text) {
      await client.send(new PutObjectCommand({ Bucket: BUCKET, Key: key, Body: text }));
    },
    async get(key) {
      const { Body } = await client.send(new GetObjectCommand({ Bucket: BUCKET, Key: key }));
      return (await Body?.transformToString()) ?? '';
    },
    async [Symbol.asyncDispose]() {
      client.destroy();
      server.kill();
      await ended;
      rmSync(folder, { recursive: true });
    },
  };
}

export interface StandIn extends AsyncDisposable {
  readonly url: string;
  /** The paths that were requested without a session token, which only IMDSv1 allows. */
  readonly withoutToken: readonly string[];
}

const METADATA: Readonly<Record<string, string>> = {
  'instance-id': 'i-0123456789abcdef0',
  'instance-type': 'm6i.large',
  'local-ipv4': '172.16.0.70',
  'placement/availability-zone': 'us-east-1a',
  'placement/region': REGION,
  mac: '06:00:00:00:00:0a',
  'network/interfaces/macs/06:00:00:00:00:0a/vpc-ipv4-cidr-blocks': '172.16.0.0/23',
  'iam/security-credentials/': 'zone-role',
  'iam/security-credentials/zone-role': JSON.stringify({
    Code: 'Success',
    Type: 'AWS-HMAC',
    AccessKeyId: CREDENTIALS.accessKeyId,
    SecretAccessKey: CREDENTIALS.secretAccessKey,
    // versitygw does not support session tokens; the sandbox's AWS API proxy does.
    Token: '',
    Expiration: '2100-01-01T00:00:00Z',
  }),
};

/**
 * The EC2 metadata service with `HttpTokens=required`. It drops reused connections, as EC2 may drop idle ones, except
 * for the SDK's credential requests.
 */
export async function openMetadata({ delayMs = 0 } = {}): Promise<StandIn> {
  const withoutToken: string[] = [];
  const used = new WeakSet<Socket>();
  const server = createServer((request, response) => {
    const path = request.url ?? '';
    if (used.has(request.socket) && /^\/latest\/meta-data\/(?!iam)/.test(path))
      return request.socket.destroy();
    used.add(request.socket);
    if (request.method === 'PUT' && path === '/latest/api/token') return response.end('the-token');
    if (request.headers['x-aws-ec2-metadata-token'] !== 'the-token') {
      withoutToken.push(path);
      return response.writeHead(401).end();
    }
    const found = METADATA[path.replace('/latest/meta-data/', '')];
    return found === undefined
      ? response.writeHead(404).end()
      : setTimeout(() => response.end(found), delayMs);
  });
  return { ...(await listen(server)), withoutToken };
}

/** An STS whose `GetCallerIdentity` returns this user id. */
export async function openSts(userId: string, host = LOOPBACK): Promise<StandIn> {
  const server = createServer((_request, response) => {
    response.setHeader('content-type', 'text/xml');
    response.end(
      `<GetCallerIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><GetCallerIdentityResult>` +
        `<UserId>${userId}</UserId><Account>123456789012</Account><Arn>arn:aws:sts::123456789012:x</Arn>` +
        `</GetCallerIdentityResult></GetCallerIdentityResponse>`,
    );
  });
  return { ...(await listen(server, host)), withoutToken: [] };
}

async function listen(server: Server, host = LOOPBACK): Promise<{ url: string } & AsyncDisposable> {
  server.listen(0, host);
  await once(server, 'listening');
  return {
    url: `http://${host}:${(server.address() as AddressInfo).port}`,
    async [Symbol.asyncDispose]() {
      server.closeAllConnections();
      server.close();
      await once(server, 'close');
    },
  };
}

const accepts = (host: string, port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const socket = connect(port, host, () => resolve(true));
    socket.once('connect', () => socket.destroy()).once('error', () => resolve(false));
  });
