import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { lstat, mkdir, mkdtemp, open, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Etcd3 } from 'etcd3';
import { ZonewrightError } from '../../domain/errors.ts';
import { connectEtcdSocket, fullReadTimeoutMs } from './state.ts';

/** Working directory and binaries for the temporary etcd that a backup is restored into, in order to verify it. */
export interface ScratchEtcdSettings {
  readonly folder: string;
  readonly etcd: string;
  readonly etcdutl: string;
  /** Set for a member's `db` file, which does not end in a checksum. Its structure is checked instead. */
  readonly withoutChecksum?: boolean;
  /** Restore with idle I/O priority, because a real etcd may use the same disk. */
  readonly yieldsDisk?: boolean;
}

/** etcd or etcdutl rejected a snapshot. This marks the backup as invalid; it does not fail the activity. */
export class SnapshotRejected extends Error {}

const PREFIX = 'proof-';
/** A socket's path is limited to 107 bytes, and etcd reads it as a URL in a comma-separated list. */
const SOCKET_SAFE_PATH = /^\/[\w./-]{0,90}$/;
const EXIT_WAIT_MS = 15_000;

/**
 * Runs `body` with a temporary directory that only this user can access, and deletes it afterwards.
 * First deletes any directories left behind by killed processes.
 */
export async function withScratchFolder<T>(
  { folder, prefix = PREFIX }: { readonly folder: string; readonly prefix?: string },
  body: (workDir: string) => Promise<T>,
): Promise<T> {
  await mkdir(folder, { recursive: true, mode: 0o700 });
  await removeAbandoned(folder, prefix);
  const workDir = await mkdtemp(join(folder, `${prefix}${process.pid}-${await processStartTime('self')}-`));
  try {
    return await (SOCKET_SAFE_PATH.test(workDir) ? body(workDir) : withShortPath(workDir, body));
  } finally {
    await rm(workDir, { recursive: true, force: true });
  }
}

/** Calls `body` with a short path to the same directory, which this user's other processes can use too. */
async function withShortPath<T>(folder: string, body: (path: string) => Promise<T>): Promise<T> {
  await using handle = await open(folder);
  return await body(`/proc/${process.pid}/fd/${handle.fd}`);
}

/** Deletes the scratch directories of dead processes. A directory's name has its process's id and start time. */
async function removeAbandoned(folder: string, prefix: string): Promise<void> {
  for (const name of await readdir(folder)) {
    const [pid, startTime] = name.startsWith(prefix) ? name.slice(prefix.length).split('-') : [];
    if (pid === undefined || startTime === undefined || (await processStartTime(pid)) === startTime) continue;
    // Other users may share the folder.
    if ((await lstat(join(folder, name)).catch(() => undefined))?.uid !== process.getuid?.()) continue;
    await killAbandoned(join(folder, name));
    await rm(join(folder, name), { recursive: true, force: true });
  }
}

const SERVERS = ['kube-apiserver', 'etcd'] as const;

/** Kills the servers that use this directory, in case they survived the death of their parent process. */
async function killAbandoned(workDir: string): Promise<void> {
  for (const server of SERVERS) {
    const pid = Number(await readFile(join(workDir, `${server}.pid`), 'utf8').catch(() => '0'));
    const command = pid > 0 ? await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '') : '';
    if (command.includes(`${workDir}/`)) process.kill(pid, 'SIGKILL');
  }
}

/** Returns the start time of a process in clock ticks, or an empty string if there is no such process. */
async function processStartTime(pid: string): Promise<string> {
  const line = await readFile(`/proc/${pid}/stat`, 'latin1').catch(() => '');
  return line.slice(line.lastIndexOf(')') + 2).split(' ')[19] ?? '';
}

export const scratchEtcdSocket = (workDir: string): string => `${workDir}/client.sock`;

/**
 * Restores a snapshot, starts an etcd on it, runs `body`, and stops the etcd.
 *
 * @param workDir directory provided by `withScratchFolder`
 * @throws {SnapshotRejected} if etcdutl rejects the snapshot or etcd exits on it
 */
export async function withRestoredEtcd<T>(
  tools: ScratchEtcdSettings,
  workDir: string,
  snapshot: string,
  signal: AbortSignal,
  body: (client: Etcd3) => Promise<T>,
): Promise<T> {
  const timeoutMs = fullReadTimeoutMs((await stat(snapshot)).size);
  const peer = `unix://${workDir}/peer.sock`;
  const member = ['--name=proof', `--data-dir=${workDir}/data`, `--initial-cluster=proof=${peer}`];
  const advertised = `--initial-advertise-peer-urls=${peer}`;
  await restore(tools, snapshot, [...member, advertised], signal);
  const socket = scratchEtcdSocket(workDir);
  const etcd = new Program(tools.etcd, [
    ...member,
    advertised,
    `--listen-peer-urls=${peer}`,
    `--listen-client-urls=unix://${socket}`,
    `--advertise-client-urls=unix://${socket}`,
    '--enable-grpc-gateway=false',
    // The data is thrown away, and a sync would delay the log of a real etcd on the same disk.
    '--unsafe-no-fsync=true',
    '--quota-backend-bytes=17179869184',
    '--log-level=error',
  ]);
  try {
    await etcd.register(workDir, 'etcd');
    const client = await connectWhenReady(etcd, socket, timeoutMs, signal);
    try {
      const found = await body(client);
      // An etcd that was sent a signal stops responding before it exits, so wait for the exit before checking.
      await client
        .get('/')
        .exec()
        .catch(() => Promise.race([etcd.ended, sleep(EXIT_WAIT_MS, 0, { ref: false })]));
      etcd.throwIfInterrupted();
      return found;
    } finally {
      client.close();
    }
  } finally {
    await etcd.kill();
  }
}

async function restore(
  { etcdutl, withoutChecksum, yieldsDisk }: ScratchEtcdSettings,
  snapshot: string,
  flags: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  if (withoutChecksum) await runEtcdutl(etcdutl, ['snapshot', 'status', snapshot], signal);
  const skip = withoutChecksum ? ['--skip-hash-check'] : [];
  const args = ['snapshot', 'restore', snapshot, ...flags, ...skip];
  await (yieldsDisk
    ? runEtcdutl('ionice', ['--class=idle', '--ignore', etcdutl, ...args], signal)
    : runEtcdutl(etcdutl, args, signal));
}

async function runEtcdutl(etcdutl: string, args: readonly string[], signal: AbortSignal): Promise<void> {
  signal.throwIfAborted();
  const program = new Program(etcdutl, args);
  const stop = () => void program.kill();
  signal.addEventListener('abort', stop);
  try {
    const code = await program.ended;
    signal.throwIfAborted();
    if (code === 0) return;
    program.throwIfInterrupted();
    throw failureOf(program, 'etcdutl rejected the snapshot');
  } finally {
    signal.removeEventListener('abort', stop);
  }
}

/** Blames the snapshot for a program's failure, unless the machine ran out of disk space or memory. */
function failureOf(program: Program, what: string): Error {
  const line = program.lastErrorLine();
  return /no space left|disk quota exceeded|cannot allocate memory|out of memory/i.test(line)
    ? new ZonewrightError('GateFailed', `Cannot restore: ${line}`)
    : new SnapshotRejected(`${what}: ${line}`);
}

async function connectWhenReady(
  etcd: Program,
  socket: string,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<Etcd3> {
  const deadline = Date.now() + timeoutMs;
  let problem = '';
  while (Date.now() < deadline) {
    signal.throwIfAborted();
    etcd.throwIfInterrupted();
    if (etcd.hasEnded) {
      await etcd.ended;
      throw failureOf(etcd, 'etcd failed to start from the snapshot');
    }
    // Use a new client for each try: after three failures, a client backs off for five seconds.
    const client = connectEtcdSocket(socket);
    try {
      await client.maintenance.status();
      // This read only succeeds once a leader is elected.
      await client.get('/').exec();
      return client;
    } catch (error) {
      problem = (error as Error).message;
      client.close();
      if (problem.includes('user name is empty'))
        throw new ZonewrightError(
          'GateFailed',
          "Cannot read the snapshot: etcd's own user authentication (etcdctl auth enable) is not supported",
        );
      await sleep(100, undefined, { signal });
    }
  }
  throw new ZonewrightError(
    'GateFailed',
    `Cannot restore: the temporary etcd did not respond within ${Math.round(timeoutMs / 1000)} s: ${problem}`,
  );
}

/** Signals with an external cause: a shutdown, the OOM killer or a user. */
const EXTERNAL_SIGNALS = ['SIGTERM', 'SIGKILL', 'SIGINT', 'SIGHUP'];

/** A child process that is killed when this process exits. Keeps the tail of its output. */
export class Program {
  readonly #child: ChildProcess;
  readonly #path: string;
  #output = '';
  /** Resolves to the exit code, or to 1 if the process was killed by a signal. */
  readonly ended: Promise<number>;

  constructor(path: string, args: readonly string[], env: Readonly<Record<string, string>> = {}) {
    this.#path = path;
    const command = ['--pdeathsig', 'KILL', path, ...args];
    // A control-plane node may export the settings of its real etcd, such as ETCD_WAL_DIR.
    const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('ETCD_'));
    this.#child = spawn('setpriv', command, {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { ...Object.fromEntries(inherited), ...env },
      // Ctrl-C in a terminal is for this process, or for the user's command, to handle.
      detached: true,
    });
    const keep = (text: Buffer) => (this.#output = (this.#output + text.toString()).slice(-4_000));
    this.#child.stdout?.on('data', keep);
    this.#child.stderr?.on('data', keep);
    this.ended = once(this.#child, 'close').then(([code]) => (code as number | null) ?? 1);
    this.ended.catch(() => undefined);
  }

  /** Records the process id for `killAbandoned`, and has the kernel kill this process first if memory runs out. */
  async register(workDir: string, server: (typeof SERVERS)[number]): Promise<void> {
    await writeFile(join(workDir, `${server}.pid`), String(this.#child.pid));
    // The process may have exited already.
    await writeFile(`/proc/${this.#child.pid}/oom_score_adj`, '1000').catch(() => undefined);
  }

  /** The end of what it has written to stdout and stderr. */
  get output(): string {
    return this.#output;
  }

  get hasEnded(): boolean {
    return this.#child.exitCode !== null || this.#child.signalCode !== null;
  }

  /** @throws {ZonewrightError} `CloudUnavailable` if the binary cannot run or the process was killed from outside */
  throwIfInterrupted(): void {
    const { signalCode, exitCode } = this.#child;
    const isMissing = exitCode === 126 || exitCode === 127;
    if (!isMissing && !EXTERNAL_SIGNALS.includes(signalCode ?? '')) return;
    const why = isMissing ? this.lastErrorLine() : `it was killed by ${signalCode}`;
    throw new ZonewrightError('CloudUnavailable', `Cannot run "${this.#path}": ${why}`);
  }

  /** Returns the last error line of the output, or else the last non-empty line. */
  lastErrorLine(): string {
    const lines = this.#output.split('\n').map((line) => line.trim());
    const errorLine = lines.findLast((line) =>
      /^(Error|panic|fatal)|"level":"(fatal|panic|error)"/i.test(line),
    );
    return (errorLine ?? lines.findLast((line) => line !== '') ?? 'no output').slice(0, 500);
  }

  async kill(): Promise<void> {
    if (!this.hasEnded) this.#child.kill('SIGKILL');
    await this.ended.catch(() => undefined);
  }
}
