/** Runs as `zonewright-host-relay.service` on a border: the zone store for hosts that have no credentials of AWS. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { createServer } from 'node:https';
import { text } from 'node:stream/consumers';
import { RELAY } from '../domain/machines/host-relay.ts';
import { readMachineConfig, untilStopped } from './host/settings.ts';
import { openMachineStore } from './host/store.ts';
import { relay } from './relay/relay.ts';

const MOST_BYTES = 256 * 1024;

const config = readMachineConfig();
const store = await openMachineStore(config);

async function answer(request: IncomingMessage): ReturnType<typeof relay> {
  const { method, url = '', headers, socket } = request;
  const puts = method === 'PUT';
  if (puts && !(Number(headers['content-length']) <= MOST_BYTES))
    return [413, `expected a length of at most ${MOST_BYTES}`];
  const bearer = headers.authorization?.replace('Bearer ', '') ?? '';
  return relay(store, config, {
    path: url,
    from: socket.remoteAddress ?? '',
    bearer,
    body: puts ? await text(request) : undefined,
  });
}

await untilStopped(async (signal) => {
  const [cert, key] = ['crt', 'key'].map((ending) =>
    readFileSync(`/etc/zonewright/pki/host-relay.${ending}`),
  );
  const server = createServer({ cert, key, requestTimeout: 60_000 }, (request, response) => {
    answer(request).then(
      ([status, said]) => response.writeHead(status).end(said),
      (error: unknown) => {
        console.error(`cannot relay ${request.url}: ${String(error)}`);
        response.writeHead(503).end('the zone store has not done it');
      },
    );
  });
  server.maxConnections = 200;
  await once(server.listen({ port: RELAY.port, host: '0.0.0.0', signal }), 'close');
});
