/** Real HTTP servers behind a relay that records what they receive, and a client that keeps its connections open. */
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, request, type Agent, type OutgoingHttpHeaders } from 'node:http';
import { connect, createServer as createTcpServer, type AddressInfo, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { until } from '../waiting.ts';

export interface RealServer {
  readonly port: number;
  stop(): void;
}

export async function startNode(idleSeconds: number): Promise<RealServer & { closeIdle(): void }> {
  const server = createServer((incoming, response) =>
    incoming
      .resume()
      .on('end', () => setTimeout(() => response.end('ok'), Number(incoming.headers['x-delay'] ?? 0))),
  );
  Object.assign(server, { keepAliveTimeout: idleSeconds * 1_000, keepAliveTimeoutBuffer: 0 });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    port: (server.address() as AddressInfo).port,
    closeIdle: () => server.closeIdleConnections(),
    stop: () => server.close().closeAllConnections(),
  };
}

export async function startProgram(
  program: string,
  args: readonly string[],
  port: number,
): Promise<RealServer> {
  const child = spawn(program, args, { stdio: 'ignore' });
  await until(`${program} answers`, 30, async () => (await send(port, false)).status === 200, 50);
  return { port, stop: () => child.kill('SIGKILL') };
}

export async function startNginx(idleSeconds: number): Promise<RealServer> {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-nginx-'));
  const port = await findFreeLocalPort();
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((one) => `${one}_temp_path ${one};`);
  writeFileSync(
    join(folder, 'nginx.conf'),
    `daemon off; master_process off; pid pid; events {} http { access_log off; ${paths.join(' ')}
     keepalive_timeout ${idleSeconds}s; server { listen 127.0.0.1:${port}; return 200 ok; } }`,
  );
  const args = ['-e', 'stderr', '-p', folder, '-c', 'nginx.conf'];
  const server = await startProgram(await obtainToolByName('nginx'), args, port);
  rmSync(folder, { recursive: true });
  return server;
}

/** Python's own server accepts no other connection while one is open, and never closes an idle one. */
export async function startSingleThreaded(name = 'BaseHTTP/0.6'): Promise<RealServer> {
  const port = await findFreeLocalPort();
  const source = `
from http.server import BaseHTTPRequestHandler, HTTPServer
class Handler(BaseHTTPRequestHandler):
    protocol_version = 'HTTP/1.1'
    server_version = '${name}'
    wbufsize = -1
    def do_GET(self):
        self.rfile.read(int(self.headers.get('Content-Length', 0)))
        self.send_response(200)
        self.send_header('Content-Length', '0')
        self.end_headers()
    do_POST = do_GET
HTTPServer(('127.0.0.1', ${port}), Handler).serve_forever()`;
  return startProgram('python3', ['-c', source], port);
}

/** A request that the router sends this long after the server has closed the connection is lost, as on a slow network. */
export const CLOSE_DELAY_MS = 400;

/** Stands at a pod's address, in front of a server. It delays only the news that the server has closed a connection. */
export class Relay {
  /** For each connection, the ids of its requests. */
  readonly connections: string[][] = [];
  readonly #open = new Set<Socket>();
  readonly #server: RealServer;
  readonly #listener = createTcpServer({ noDelay: true }, (socket) => this.#relay(socket));

  constructor(server: RealServer) {
    this.#server = server;
  }

  /** Returns the address. */
  async listen(): Promise<string> {
    await once(this.#listener.listen(0, '127.0.1.3'), 'listening');
    return `127.0.1.3:${(this.#listener.address() as AddressInfo).port}`;
  }

  get ids(): string[] {
    return this.connections.flat();
  }

  /** Drops every connection, with its requests. */
  kill(): void {
    this.#listener.close();
    for (const socket of this.#open) socket.destroy();
    this.#server.stop();
  }

  #relay(near: Socket): void {
    const far = connect({ port: this.#server.port, host: '127.0.0.1', noDelay: true });
    const ids = [] as string[];
    this.connections.push(ids);
    this.#open.add(near);
    near.on('data', (data) => {
      for (const [, id] of data.toString().matchAll(/^x-id: (\S+)/gim)) ids.push(id!);
      if (far.writable) far.write(data);
    });
    near.on('error', () => {}).on('close', () => (this.#open.delete(near), far.destroy()));
    far.on('data', (data) => near.write(data));
    far.on('error', () => {}).on('close', () => setTimeout(() => near.end(), CLOSE_DELAY_MS));
  }
}

export interface Call {
  readonly host?: string;
  readonly method?: string;
  readonly headers?: OutgoingHttpHeaders;
  readonly body?: string;
}

export interface Outcome {
  readonly id: string;
  /** The status, or the error's code. */
  readonly status: number | string | undefined;
}

/** Sends one request, and never repeats it. */
export async function send(port: number, agent: Agent | false, call: Call = {}): Promise<Outcome> {
  const { host = 'localhost', method = 'GET', headers, body } = call;
  const id = `${method}-${randomUUID()}`;
  const options = { host: '127.0.0.1', port, agent, method, headers: { host, 'x-id': id, ...headers } };
  try {
    const [response] = await once(request(options).end(body), 'response');
    await text(response);
    return { id, status: response.statusCode };
  } catch (error) {
    return { id, status: (error as NodeJS.ErrnoException).code };
  }
}
