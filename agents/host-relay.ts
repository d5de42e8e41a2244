/** Runs as `zonewright-host-relay.service` on a border. Proxies the zone store for hosts without AWS credentials. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { createServer } from 'node:https';
import { text } from 'node:stream/consumers';
import { HOST_RELAY_ADDRESS } from '../domain/machines/host-relay.ts';
import { readMachineConfig, runUntilStopped } from './host/settings.ts';
import { openMachineStore } from './host/store.ts';
import { handleRelayRequest } from './relay/relay.ts';

const MAX_BODY_BYTES = 256 * 1024;

const config = readMachineConfig();
const store = await openMachineStore(config);

async function handle(request: IncomingMessage): ReturnType<typeof handleRelayRequest> {
  const { method, url = '', headers, socket } = request;
  const isPut = method === 'PUT';
  if (isPut && !(Number(headers['content-length']) <= MAX_BODY_BYTES))
    return [413, `expected a Content-Length of at most ${MAX_BODY_BYTES} bytes`];
  const bearer = headers.authorization?.replace('Bearer ', '') ?? '';
  return handleRelayRequest(store, config, {
    path: url,
    from: socket.remoteAddress ?? '',
    bearer,
    body: isPut ? await text(request) : undefined,
  });
}

await runUntilStopped(async (signal) => {
  const [cert, key] = ['crt', 'key'].map((extension) =>
    readFileSync(`/etc/zonewright/pki/host-relay.${extension}`),
  );
  const server = createServer({ cert, key, requestTimeout: 60_000 }, (request, response) => {
    handle(request).then(
      ([status, body]) => response.writeHead(status).end(body),
      (error: unknown) => {
        console.error(`cannot relay ${request.url}: ${String(error)}`);
        response.writeHead(503).end('the request to the zone store failed');
      },
    );
  });
  server.maxConnections = 200;
  await once(server.listen({ port: HOST_RELAY_ADDRESS.port, host: '0.0.0.0', signal }), 'close');
});
