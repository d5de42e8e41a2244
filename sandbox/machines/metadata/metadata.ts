/** Serves the instance metadata service from this process, at 169.254.169.254 in every VPC's router namespace. */
import { createServer, type IncomingMessage, type RequestListener, type ServerResponse } from 'node:http';
import type { Server, Socket } from 'node:net';
import type { ObservableNetwork } from '../../network/model.ts';
import { METADATA_ADDRESS } from '../../network/router-rules.ts';
import type { MetadataSource } from '../model.ts';
import { handleMetadataRequest } from './handler.ts';
import { listenInNamespace } from './listen-inside.ts';
import { SessionTokens } from './tokens.ts';

export interface MetadataService {
  /** Stops listening and closes open connections. */
  close(): Promise<void>;
}

/**
 * Starts the instance metadata service in all current and future VPCs. It is reachable in a VPC as soon as
 * `network.apply` returns. Callers are identified by VPC and source address, which a machine cannot forge.
 */
export async function startMetadataService(options: {
  readonly network: ObservableNetwork;
  readonly source: MetadataSource;
}): Promise<MetadataService> {
  const listeners = new Map<string, Server>();
  const tokens = new SessionTokens();
  const connections = new Set<Socket>();
  const serve = async (vpcIds: readonly string[]): Promise<void> => {
    for (const [vpcId, server] of listeners) {
      if (!vpcIds.includes(vpcId) && listeners.delete(vpcId)) server.close();
    }
    await Promise.all(
      vpcIds
        .filter((vpcId) => !listeners.has(vpcId))
        .map(async (vpcId) => {
          const server = await listenInNamespace(
            options.network.routerNamespace(vpcId),
            METADATA_ADDRESS,
            80,
          );
          listeners.set(vpcId, server);
          const http = createServer(metadataListener(vpcId, options.source, tokens));
          server.on('connection', (socket: Socket) => {
            connections.add(socket.once('close', () => connections.delete(socket)));
            http.emit('connection', socket);
          });
        }),
    );
  };
  const stop = await options.network.onApplied((model) => serve(model.vpcs.map((vpc) => vpc.id)));
  return {
    close: async () => {
      stop();
      await serve([]);
      for (const socket of connections) socket.destroy();
    },
  };
}

/** Serves the instances of one VPC over HTTP. */
export const metadataListener =
  (vpcId: string, source: MetadataSource, tokens: SessionTokens): RequestListener =>
  (request, response) =>
    void respond(vpcId, request, response, source, tokens);

async function respond(
  vpcId: string,
  request: IncomingMessage,
  response: ServerResponse,
  source: MetadataSource,
  tokens: SessionTokens,
): Promise<void> {
  const { method = 'GET', url = '/', headers } = request;
  const path = url.split('?')[0] ?? '/';
  const address = (request.socket.remoteAddress ?? '').replace(/^::ffff:/, '');
  try {
    const found = await handleMetadataRequest({ method, path, headers, vpcId, address }, source, tokens);
    response.writeHead(found.status, {
      'content-type': 'text/plain',
      'content-length': Buffer.byteLength(found.body),
      server: 'EC2ws',
      ...found.headers,
    });
    response.end(found.body);
  } catch {
    // The metadata source failed. Clients retry on a 500.
    response.writeHead(500).end();
  }
}
