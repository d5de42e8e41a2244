/**
 * An HTTPS proxy that passes requests for Route 53's real host name to the sandbox's AWS, because lego has no setting for
 * that endpoint. It imports only Node's own modules, so that a test can copy it to a machine and run it there:
 * `node route53-proxy.ts <port> <key file> <certificate file>`.
 */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, request, type Server } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { Socket } from 'node:net';

export const ROUTE53_HOST = 'route53.amazonaws.com';

/** Listens on 127.0.0.1, and refuses every other host name. */
export async function startRoute53Proxy(
  awsEndpoint: string,
  keyPair: { readonly key: string; readonly cert: string },
  port = 0,
): Promise<Server> {
  const route53 = createTlsServer(keyPair, (incoming, response) => {
    const { method, url, headers } = incoming;
    const outgoing = request(`${awsEndpoint}${url}`, { method, headers }, (answer) => {
      response.writeHead(answer.statusCode ?? 502, answer.headers);
      answer.pipe(response);
    });
    incoming.pipe(outgoing);
  });
  const proxy = createServer();
  proxy.on('connect', ({ url }, socket: Socket) => {
    if (url !== `${ROUTE53_HOST}:443`) return void socket.end('HTTP/1.1 403 Forbidden\r\n\r\n');
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    route53.emit('connection', socket);
  });
  await once(proxy.listen(port, '127.0.0.1'), 'listening');
  return proxy;
}

if (import.meta.main) {
  const [port, ...files] = process.argv.slice(2);
  const [key = '', cert = ''] = files.map((file) => readFileSync(file, 'utf8'));
  await startRoute53Proxy(process.env['AWS_ENDPOINT_URL'] ?? '', { key, cert }, Number(port));
}
