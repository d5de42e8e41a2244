/**
 * A Temporal cluster as it runs in production: server nodes on PostgreSQL, behind HAProxy, with mutual TLS and the default
 * dynamic configuration. Each node runs all four Temporal services. Everything listens on 127.0.0.1.
 * It uses PostgreSQL 13 or later if `initdb` and the server are on PATH, and otherwise installs it from conda-forge.
 */
import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { generateKeyPairSync, randomBytes, randomInt } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { Client, Connection } from '@temporalio/client';
import { createSelfSignedCa, newSerial } from '../../activities/pki/authority.ts';
import { backdatedNotBefore } from '../../activities/pki/certificate.ts';
import { signCsr } from '../../activities/pki/sign-request.ts';
import { createSigningRequest } from '../../agents/host/key-pairs.ts';
import { setUpTemporalNamespace } from '../../clients/setup/temporal.ts';
import { GRPC_INTERCEPTORS } from '../../connections/temporal.ts';
import type { ContextFile } from '../../domain/context.ts';
import { choosePorts } from '../../sandbox/addresses.ts';
import { SandboxError } from '../../sandbox/errors.ts';
import { isTcpReady } from '../../sandbox/probes.ts';
import { obtainToolByName, obtainAllTools } from '../../toolchain/index.ts';

/** The optional tools of a cluster, for `skipWithout`. */
export const CLUSTER_TOOLS = ['temporal-server', 'temporal-sql-tool', 'postgresql'] as const;

const HOST = '127.0.0.1';
const SERVER_NAME = 'temporal.test';
const SERVICES = ['frontend', 'history', 'matching', 'worker'] as const;
const PORTS_PER_NODE = 2 * SERVICES.length;
const DATABASE_USER = 'temporal';
/** Database → the schema that is compiled into the SQL tool. */
const SCHEMAS = { temporal: 'postgresql/v12/temporal', temporal_visibility: 'postgresql/v12/visibility' };
const READY_TIMEOUT_MS = 180_000;
/** PostgreSQL refuses to run as root. In a user namespace it has another user id, and can still read root's tool cache. */
const AS_NON_ROOT = process.getuid?.() === 0 ? ['unshare', '--map-user=65534', '--map-group=65534'] : [];

export interface TemporalClusterOptions {
  /** Default: 2. */
  readonly nodes?: number;
  /** Default: 32. */
  readonly historyShards?: number;
}

export class TemporalCluster implements AsyncDisposable {
  /** Holds the configuration, the database and a `<process>.log` for each process. Deleted by `stop`. */
  readonly folder = mkdtempSync(join(tmpdir(), 'zonewright-temporal-'));
  readonly #tools: Readonly<Record<(typeof CLUSTER_TOOLS)[number], string>>;
  readonly #firstPort: number;
  readonly #nodes: readonly number[];
  readonly #password = randomBytes(16).toString('hex');
  readonly #processes = new Map<string, ChildProcess>();
  readonly #connections: Connection[] = [];

  private constructor(
    tools: Readonly<Record<(typeof CLUSTER_TOOLS)[number], string>>,
    firstPort: number,
    nodes: number,
  ) {
    this.#tools = tools;
    this.#firstPort = firstPort;
    this.#nodes = Array.from({ length: nodes }, (_, node) => node);
  }

  /** Starts a cluster that has no namespace yet. */
  static async start({
    nodes = 2,
    historyShards = 32,
  }: TemporalClusterOptions = {}): Promise<TemporalCluster> {
    const tools = await obtainAllTools(CLUSTER_TOOLS);
    const cluster = new TemporalCluster(tools, await findFreePorts(2 + nodes * PORTS_PER_NODE), nodes);
    try {
      await writeCertificates(cluster.folder);
      await cluster.#createDatabases();
      // One at a time: the first node writes the cluster's metadata.
      for (const node of cluster.#nodes) {
        cluster.#write(`node-${node}.yaml`, JSON.stringify(cluster.#nodeConfig(node, historyShards)));
        await cluster.startNode(node);
      }
      await cluster.#startBalancer();
      return cluster;
    } catch (error) {
      await cluster.stop();
      throw error;
    }
  }

  /** The load balancer's address. */
  get address(): string {
    return `${HOST}:${this.#firstPort}`;
  }

  nodeAddress(node: number): string {
    return `${HOST}:${this.#nodePort(node, 0)}`;
  }

  /** The `temporal` section of a context that uses this cluster. */
  contextSettings(namespace: string): ContextFile['temporal'] {
    const tls = { serverName: SERVER_NAME, caFile: this.#path('ca.crt'), ...this.#keyPair('client') };
    return { address: this.address, namespace, tls };
  }

  /** Returns a client without a payload codec. `stop` closes it. */
  client(namespace: string, address = this.address): Client {
    const { certFile, keyFile } = this.#keyPair('client');
    const connection = Connection.lazy({
      address,
      tls: {
        serverNameOverride: SERVER_NAME,
        serverRootCACertificate: readFileSync(this.#path('ca.crt')),
        clientCertPair: { crt: readFileSync(certFile), key: readFileSync(keyFile) },
      },
      interceptors: GRPC_INTERCEPTORS,
      channelArgs: { 'grpc.enable_http_proxy': 0, 'grpc.max_reconnect_backoff_ms': 1_000 },
    });
    this.#connections.push(connection);
    return new Client({ connection, namespace });
  }

  /** Does what `zonewright temporal setup` does, and waits until every node knows the result. */
  async setUpNamespace(namespace: string): Promise<void> {
    for (const node of this.#nodes)
      await setUpTemporalNamespace(this.client(namespace, this.nodeAddress(node)));
  }

  /** Starts a node that is not running, and waits until its frontend serves. */
  async startNode(node: number): Promise<void> {
    const name = `node-${node}`;
    const config = this.#path(`${name}.yaml`);
    this.#spawn(name, [this.#tools['temporal-server'], '--config-file', config, '--allow-no-auth', 'start']);
    await this.#waitFor(name, () => isTcpReady(this.nodeAddress(node)));
    const { connection } = this.client('temporal-system', this.nodeAddress(node));
    await this.#waitFor(name, () =>
      succeeds(
        connection.withDeadline(Date.now() + 5_000, () => connection.workflowService.getClusterInfo({})),
      ),
    );
  }

  /** Kills a node without warning: it neither hands over its shards nor leaves the cluster's membership. */
  killNode(node: number): Promise<void> {
    return this.#kill(`node-${node}`, 'SIGKILL');
  }

  /** Stops PostgreSQL without a checkpoint, so that it has to recover, and starts it again after `downMs`. */
  async restartDatabase(downMs = 5_000): Promise<void> {
    await this.#kill('postgres', 'SIGQUIT');
    await sleep(downMs);
    await this.#startDatabase();
  }

  async stop(): Promise<void> {
    await Promise.all(this.#connections.splice(0).map((connection) => connection.close()));
    // SIGQUIT makes PostgreSQL end its child processes and free its shared memory.
    for (const name of [...this.#processes.keys()].toReversed())
      await this.#kill(name, name === 'postgres' ? 'SIGQUIT' : 'SIGKILL');
    rmSync(this.folder, { recursive: true, force: true });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  get #databasePort(): number {
    return this.#firstPort + 1;
  }

  #nodePort(node: number, offset: number): number {
    return this.#firstPort + 2 + node * PORTS_PER_NODE + offset;
  }

  #postgresProgram(name: string): string {
    return join(dirname(realpathSync(this.#tools.postgresql)), name);
  }

  async #createDatabases(): Promise<void> {
    await run([
      ...AS_NON_ROOT,
      this.#postgresProgram('initdb'),
      `--pgdata=${this.#path('database')}`,
      `--username=${DATABASE_USER}`,
      `--pwfile=${this.#write('password', this.#password)}`,
      '--auth=scram-sha-256',
      '--encoding=UTF8',
      '--locale=C',
      '--no-sync',
    ]);
    await this.#startDatabase();
    for (const [database, schema] of Object.entries(SCHEMAS)) {
      const tool = [
        this.#tools['temporal-sql-tool'],
        '--plugin=postgres12',
        `--endpoint=${HOST}`,
        `--port=${this.#databasePort}`,
        `--user=${DATABASE_USER}`,
        `--database=${database}`,
      ];
      const env = { SQL_PASSWORD: this.#password };
      await run([...tool, 'create-database'], env);
      await run([...tool, 'setup-schema', '--version=0.0'], env);
      await run([...tool, 'update-schema', `--schema-name=${schema}`], env);
    }
  }

  async #startDatabase(): Promise<void> {
    const port = `--port=${this.#databasePort}`;
    this.#spawn('postgres', [
      ...AS_NON_ROOT,
      this.#postgresProgram('postgres'),
      '-D',
      this.#path('database'),
      port,
      `--listen_addresses=${HOST}`,
      '--unix_socket_directories=',
      `--max_connections=${100 * this.#nodes.length}`,
    ]);
    await this.#waitFor('postgres', () =>
      succeeds(run([this.#postgresProgram('pg_isready'), `--host=${HOST}`, port])),
    );
  }

  /** HAProxy passes TLS through, so that the nodes see the client certificates. */
  async #startBalancer(): Promise<void> {
    const config = [
      'defaults',
      '  mode tcp',
      '  timeout connect 2s',
      // Longer than Temporal's long polls.
      '  timeout client 5m',
      '  timeout server 5m',
      '  retries 3',
      '  option redispatch 1',
      'listen temporal',
      `  bind ${this.address}`,
      '  balance roundrobin',
      ...this.#nodes.map((node) => `  server node-${node} ${this.nodeAddress(node)} check inter 1s`),
      '',
    ];
    const file = this.#write('haproxy.cfg', config.join('\n'));
    this.#spawn('haproxy', [await obtainToolByName('haproxy'), '-db', '-f', file]);
    await this.#waitFor('haproxy', () => isTcpReady(this.address));
  }

  #nodeConfig(node: number, numHistoryShards: number): object {
    const datastore = (databaseName: string, maxConns: number): object => ({
      sql: {
        pluginName: 'postgres12',
        databaseName,
        connectAddr: `${HOST}:${this.#databasePort}`,
        connectProtocol: 'tcp',
        user: DATABASE_USER,
        password: this.#password,
        maxConns,
        maxIdleConns: maxConns,
      },
    });
    const cas = [this.#path('ca.crt')];
    const client = { serverName: SERVER_NAME, rootCaFiles: cas };
    const server = { ...this.#keyPair('server'), requireClientAuth: true, clientCaFiles: cas };
    const rpc = (index: number): object => ({
      grpcPort: this.#nodePort(node, index),
      membershipPort: this.#nodePort(node, SERVICES.length + index),
      bindOnIP: HOST,
    });
    return {
      log: { stdout: true, level: 'warn' },
      persistence: {
        numHistoryShards,
        defaultStore: 'default',
        visibilityStore: 'visibility',
        datastores: { default: datastore('temporal', 15), visibility: datastore('temporal_visibility', 5) },
      },
      global: {
        membership: { maxJoinDuration: '60s', broadcastAddress: HOST },
        tls: {
          internode: { server, client },
          frontend: { server, client },
          systemWorker: { ...this.#keyPair('client'), client },
        },
      },
      services: Object.fromEntries(SERVICES.map((service, index) => [service, { rpc: rpc(index) }])),
      clusterMetadata: {
        failoverVersionIncrement: 10,
        masterClusterName: 'active',
        currentClusterName: 'active',
        clusterInformation: {
          active: { enabled: true, initialFailoverVersion: 1, rpcAddress: this.address },
        },
      },
    };
  }

  #path(name: string): string {
    return join(this.folder, name);
  }

  #keyPair(name: string): { readonly certFile: string; readonly keyFile: string } {
    return { certFile: this.#path(`${name}.crt`), keyFile: this.#path(`${name}.key`) };
  }

  #write(name: string, text: string): string {
    writeFileSync(this.#path(name), text, { mode: 0o600 });
    return this.#path(name);
  }

  #spawn(name: string, command: readonly string[]): void {
    const log = openSync(this.#path(`${name}.log`), 'a');
    // Temporal's own variables would override the configuration. The death signal ends the process with a killed test.
    const env = { PATH: process.env['PATH'] };
    // PostgreSQL needs SIGQUIT to end its own processes, and HAProxy ignores it.
    const signal = name === 'postgres' ? 'QUIT' : 'KILL';
    const child = spawn('setpriv', [`--pdeathsig=${signal}`, ...command], {
      env,
      stdio: ['ignore', log, log],
    });
    closeSync(log);
    this.#processes.set(name, child);
  }

  #isRunning(name: string): boolean {
    const child = this.#processes.get(name);
    return child?.exitCode === null && child.signalCode === null;
  }

  async #kill(name: string, signal: NodeJS.Signals): Promise<void> {
    const child = this.#processes.get(name);
    if (child === undefined || !this.#isRunning(name)) return;
    child.kill(signal);
    await once(child, 'exit');
  }

  async #waitFor(name: string, isReady: () => Promise<boolean>): Promise<void> {
    const deadline = performance.now() + READY_TIMEOUT_MS;
    while (!(await isReady())) {
      if (!this.#isRunning(name) || performance.now() > deadline) {
        const tail = readFileSync(this.#path(`${name}.log`), 'utf8').slice(-3_000);
        throw new Error(`Cannot start ${name} of the Temporal cluster; its log ends with:\n${tail}`);
      }
      await sleep(250);
    }
  }
}

const succeeds = (call: Promise<unknown>): Promise<boolean> =>
  call.then(
    () => true,
    () => false,
  );

async function run([program = '', ...args]: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<void> {
  await promisify(execFile)(program, args, { env: { PATH: process.env['PATH'], ...env } });
}

/** Returns the first of `count` free ports. They are below the sandboxes' ports and those of outgoing connections. */
async function findFreePorts(count: number): Promise<number> {
  const names = Array.from({ length: count }, (_, index) => String(index));
  for (let attempt = 1; ; attempt++) {
    const first = randomInt(11_000, 20_000);
    try {
      await choosePorts(names, 0, first);
      return first;
    } catch (error) {
      if (!(error instanceof SandboxError) || attempt === 10) throw error;
    }
  }
}

/** Writes `ca.crt`, and the key pairs `server` and `client`. Nodes also use theirs as clients of each other. */
async function writeCertificates(folder: string): Promise<void> {
  const authority = await createSelfSignedCa({ commonName: 'Temporal test CA' }, 365);
  writeFileSync(join(folder, 'ca.crt'), authority.certificatePem);
  const profiles = [
    { id: 'server', usages: ['server', 'client'], dnsNames: [SERVER_NAME], ipAddresses: [HOST] },
    { id: 'client', usages: ['client'], dnsNames: [], ipAddresses: [] },
  ] as const;
  for (const profile of profiles) {
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
    const key = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();
    const certificate = signCsr({
      csrPem: createSigningRequest(key, profile.id),
      profile: { ...profile, commonName: profile.id, lifetimeDays: 90 },
      authority,
      notBefore: backdatedNotBefore(new Date()),
      serial: newSerial(),
    });
    writeFileSync(join(folder, `${profile.id}.crt`), certificate);
    writeFileSync(join(folder, `${profile.id}.key`), key, { mode: 0o600 });
  }
}
