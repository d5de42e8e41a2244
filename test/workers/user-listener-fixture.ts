/** The listener for users in this process, between a real Temporal server and an STS that verifies signatures. */
import { STSClient } from '@aws-sdk/client-sts';
import type { Client, Connection } from '@temporalio/client';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { EncryptionCodec } from '../../connections/payloads/codec.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { muteLog } from '../../workers/log.ts';
import { readServerIdentity } from '../../workers/zone-proxy/identity.ts';
import { TemporalConnectionPool } from '../../workers/zone-proxy/upstream.ts';
import { openUserListener } from '../../workers/zone-proxy/users/listener.ts';
import { TokenVerifier } from '../../workers/zone-proxy/users/tokens.ts';
import { sessionArn, signIn } from '../activities/aws-sessions.ts';
import { startCloud } from '../activities/emulator.ts';
import { REGION } from '../sandbox/aws-proxy-fixture.ts';
import { realServer } from '../workflows/toy-runtime.ts';

const LEVELS = { alice: 'cluster-admin', eddie: 'edit', vera: 'view', pipeline: 'view', preview: 'view' };
const people = Object.fromEntries(
  Object.entries(LEVELS).map(([name, may]) => [name, { aws: sessionArn(name), may }]),
);

export const BUCKET = 'team-store';

export async function startListenerFixture() {
  muteLog();
  const uiPort = await findFreeLocalPort();
  const [cloud, temporal] = await Promise.all([startCloud(), realServer(['--namespace=other'], uiPort)]);
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-users-'));
  const [certFile, keyFile, caFile, caKeyFile] = ['crt', 'key', 'ca', 'ca-key'].map((name) =>
    join(folder, name),
  );
  const identity = readServerIdentity({ address: '127.0.0.1:1', certFile, keyFile, caFile, caKeyFile });
  const aws = { region: REGION, endpoint: cloud.front.url };
  const opened: { close(): unknown }[] = [];

  async function listen({ approvals, address, codec = new EncryptionCodec('proxy') } = {}) {
    const port = await findFreeLocalPort();
    const proxy = { port, address: address ?? `127.0.0.1:${port}`, clockAheadMs: 0 };
    const audience = { address: proxy.address, bucket: BUCKET };
    const listener = await openUserListener({
      listen: `127.0.0.1:${port}`,
      identity,
      codec,
      namespace: 'default',
      formerNamespaces: ['former'],
      temporal: new TemporalConnectionPool((temporal.connection as Connection).options),
      tokens: new TokenVerifier(new STSClient(cloud.aws), audience, () => Date.now() + proxy.clockAheadMs),
      context: { people, approvals, temporal: { ui: `http://127.0.0.1:${uiPort}` } },
    });
    opened.push(listener);
    return proxy;
  }

  async function logIn(
    name: string,
    { address },
    { tls = { caFile }, codec, ...more } = {},
  ): Promise<Client> {
    const context = {
      name,
      temporal: { address, namespace: 'default', awsIdentity: true, tls },
      aws: { ...aws, credentials: await signIn(cloud, name) },
      store: { bucket: BUCKET },
      environment: { name: 'prod', domain: 'prod.example.com' },
      ...more,
    };
    const client = await connectTemporal(context, codec);
    opened.push(client.connection);
    return client;
  }

  async function stop() {
    for (const one of opened.toReversed()) await one.close();
    await Promise.all([cloud.stop(), temporal.teardown()]);
    rmSync(folder, { recursive: true });
  }
  return { cloud, direct: temporal.client, aws, caFile, listen, logIn, stop };
}

/** A fixed address in front of a machine that can vanish: its connections then stay open, and carry nothing. */
export async function openFixedAddress() {
  const sockets: Socket[] = [];
  let target: number | undefined;
  let missedConnections = 0;
  const server = createServer((socket) => {
    if (target === undefined) {
      missedConnections += 1;
      return void socket.destroy();
    }
    const machine = connect(target, '127.0.0.1');
    for (const one of [socket, machine]) sockets.push(one.on('error', () => undefined));
    socket.pipe(machine).pipe(socket);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    address: `127.0.0.1:${server.address().port}`,
    missedConnections: () => missedConnections,
    moveTo(port: number | undefined) {
      target = port;
      for (const socket of sockets) socket.unpipe();
    },
    close() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}
