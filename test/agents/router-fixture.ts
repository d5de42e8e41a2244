/** Runs a border's or worker node's router on loopback (real HAProxy and its agents), and backends to route to. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { Server as TlsServer } from 'node:https';
import { createServer as createTcpServer, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { connectToDiscoveryEtcd } from '../../agents/discovery/client.ts';
import { runRoutingTableController } from '../../agents/discovery/projector.ts';
import { findFailingUnits } from '../../agents/host/supervision.ts';
import { HaproxyProcess } from '../../agents/router/haproxy-process.ts';
import type { HttpsOptions } from '../../agents/router/https.ts';
import { RouterMetrics } from '../../agents/router/metrics.ts';
import { nodeRouterSettings } from '../../agents/router/node-router.ts';
import { runRouter } from '../../agents/router/router.ts';
import { routerReportKey } from '../../domain/discovery/keys.ts';
import { BORDER, nodeOf, WORKERS, type TestDiscovery, type WorkerName } from './discovery-fixture.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { until } from '../waiting.ts';

export interface BorderOptions {
  readonly instanceId?: string;
  readonly bind?: string;
  readonly httpPort?: number;
  readonly https?: HttpsOptions;
  /** Runs as this worker node's router, without a projector. */
  readonly worker?: WorkerName;
}

export class TestBorder {
  readonly folder = mkdtempSync(join(tmpdir(), 'zonewright-border-'));
  readonly file = join(this.folder, 'haproxy.cfg');
  readonly #discovery: TestDiscovery;
  readonly httpPort: number;
  readonly program: string;
  /** Address of the agent's metrics endpoint. */
  metrics = '';
  readonly #options: BorderOptions;
  #haproxy: ChildProcess | undefined;
  #agents: AbortController | undefined;
  #running: Promise<unknown> = Promise.resolve();

  private constructor(discovery: TestDiscovery, httpPort: number, program: string, options: BorderOptions) {
    this.#options = options;
    this.#discovery = discovery;
    this.httpPort = httpPort;
    this.program = program;
  }

  static async start(discovery: TestDiscovery, options: BorderOptions = {}): Promise<TestBorder> {
    const program = await obtainToolByName('haproxy');
    const border = new TestBorder(
      discovery,
      options.httpPort ?? (await findFreeLocalPort()),
      program,
      options,
    );
    try {
      await border.startAgents();
      await border.startHaproxy();
    } catch (error) {
      // Running agents would keep the test's process alive.
      await border.stop();
      throw error;
    }
    return border;
  }

  get process(): HaproxyProcess {
    return new HaproxyProcess(this.program, join(this.folder, 'master.sock'));
  }

  async startAgents(): Promise<void> {
    const stopping = new AbortController();
    this.#agents = stopping;
    const { instanceId = BORDER, bind = '127.0.0.1', https, worker } = this.#options;
    if (worker !== undefined) {
      this.#running = this.#runOnNode(worker, bind, stopping.signal);
      return;
    }
    const [projector, router] = await Promise.all(
      ['discovery-projector', 'discovery-router'].map((id) =>
        this.#discovery.access('border', instanceId, id),
      ),
    );
    const metrics = new RouterMetrics();
    this.metrics = `127.0.0.1:${await findFreeLocalPort()}`;
    metrics.serve(this.metrics, stopping.signal);
    const settings = {
      statsSocket: join(this.folder, 'stats.sock'),
      bind,
      httpPort: this.httpPort,
    };
    this.#running = Promise.all([
      runRoutingTableController({ signal: stopping.signal, access: projector! }),
      runRouter({
        signal: stopping.signal,
        open: () => connectToDiscoveryEtcd(router!, routerReportKey(instanceId)),
        key: routerReportKey(instanceId),
        servicesAuthority: join(https?.folder ?? this.folder, 'services-ca.crt'),
        file: this.file,
        haproxy: this.process,
        settings,
        https,
        ingress: https && { folder: join(this.folder, 'ingress') },
        metrics,
        findFailingUnits: () => findFailingUnits(['zonewright-haproxy'], this.folder),
      }),
    ]);
  }

  async #runOnNode(worker: WorkerName, bind: string, signal: AbortSignal): Promise<void> {
    const access = await this.#discovery.access('worker', WORKERS[worker].instanceId, 'discovery-node');
    const options = nodeRouterSettings(nodeOf(worker), bind);
    await runRouter({
      ...options,
      signal,
      file: this.file,
      haproxy: this.process,
      open: () => connectToDiscoveryEtcd(access, options.key),
      settings: {
        ...options.settings,
        httpPort: this.httpPort,
        statsSocket: join(this.folder, 'stats.sock'),
      },
      servicesAuthority: join(this.folder, 'services-ca.crt'),
    });
  }

  async stopAgents(): Promise<void> {
    this.#agents?.abort();
    await this.#running;
  }

  async startHaproxy(): Promise<void> {
    // HAProxy exits without its file, and no systemd starts it again here.
    await until('the router has written its first configuration', 30, () => existsSync(this.file), 20);
    const args = ['-W', '-f', this.file, '-S', `${join(this.folder, 'master.sock')},mode,600`];
    this.#haproxy = spawn(this.program, args, {
      stdio: ['ignore', 'ignore', process.env['HAPROXY_LOG'] ? 'inherit' : 'ignore'],
    });
    await this.process.loadedWithin(30_000, ({ current }) => current !== undefined);
  }

  /** Stops all HAProxy processes without draining. */
  async killHaproxy(): Promise<void> {
    if (this.#haproxy === undefined || this.#haproxy.exitCode !== null) return;
    this.#haproxy.kill('SIGTERM');
    await once(this.#haproxy, 'exit');
  }

  async stop(): Promise<void> {
    await this.stopAgents();
    await this.killHaproxy();
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/** A service instance that responds after `delayMs`. `die()` stops it at once and drops in-flight requests. */
export class TestInstance {
  readonly name: string;
  readonly address: string;
  readonly #server: Server;

  private constructor(name: string, address: string, server: Server) {
    this.name = name;
    this.address = address;
    this.#server = server;
  }

  static async start(name: string, ip: string, delayMs = 0): Promise<TestInstance> {
    const server = createServer((incoming, response) => {
      setTimeout(
        () =>
          response.end(
            incoming.url === '/client'
              ? `${incoming.headers['x-forwarded-for']}\n${incoming.headers['forwarded']}`
              : `${name}\n${incoming.url}\n${incoming.headers['x-forwarded-prefix'] ?? ''}`,
          ),
        delayMs,
      );
    });
    // A short timeout provokes races between reusing and closing a connection.
    server.keepAliveTimeout = 50;
    server.listen(0, ip);
    await once(server, 'listening');
    return new TestInstance(name, `${ip}:${(server.address() as { port: number }).port}`, server);
  }

  die(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }
}

/** Starts a TCP service that echoes its input in upper case. */
export async function startUppercaseServer(ip: string): Promise<{ address: string; stop: () => void }> {
  const server = createTcpServer((socket) => {
    socket.on('data', (data) => socket.write(data.toString().toUpperCase()));
    socket.on('error', () => {});
  });
  server.listen(0, ip);
  await once(server, 'listening');
  return { address: `${ip}:${(server.address() as { port: number }).port}`, stop: () => server.close() };
}

/** Listens on an address in the first worker node's pod CIDR. */
export async function listenOnPodAddress<S extends Server | TlsServer>(
  server: S,
): Promise<{ server: S; address: string }> {
  server.listen(0, '127.0.1.3');
  await once(server, 'listening');
  return { server, address: `127.0.1.3:${(server.address() as AddressInfo).port}` };
}

/** The example key and accept value from RFC 6455, section 1.3. */
export const WEBSOCKET = { key: 'dGhlIHNhbXBsZSBub25jZQ==', accept: 's3pPLMBiTxaQ9kYGzzhZRbK+xOo=' };

/** Starts a service that responds with the request headers. After a WebSocket upgrade it echoes in upper case. */
export async function startEcho(): Promise<{ address: string; stop: () => void }> {
  const server = createServer((incoming, response) => response.end(JSON.stringify(incoming.headers)));
  server.on('upgrade', (_, socket: Duplex) => {
    socket.write(
      `HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: ${WEBSOCKET.accept}\r\n\r\n`,
    );
    socket.on('data', (data: Buffer) => socket.write(data.toString().toUpperCase()));
    socket.on('error', () => {});
  });
  const { address } = await listenOnPodAddress(server);
  return { address, stop: () => server.close() };
}
