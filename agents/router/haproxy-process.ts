import { execFile } from 'node:child_process';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';

const run = promisify(execFile);

/** The state of a service instance in an HAProxy process. */
export interface HaproxyServerState {
  readonly address: string;
  /** True if the server is in maintenance and gets no new requests. */
  readonly isOut: boolean;
  readonly connections: number;
  readonly weight: number;
  /** The requests that reached the instance. Failed connection attempts are retried elsewhere, and do not count. */
  readonly sent: number;
  /** The requests for which it began a response, and how many of those had a status of 500 or more. */
  readonly answered: number;
  readonly errors: number;
  /** The longest time until a response began. */
  readonly slowestMs: number;
}

export interface RouterProcess {
  readonly pid: string;
  /** The `description` directive of the loaded config. */
  readonly description: string | undefined;
  /** The open connections from clients. */
  readonly clients: number;
  /** Service instances by `<backend>/<server>`. */
  readonly servers: ReadonlyMap<string, HaproxyServerState>;
}

export interface HaproxyState {
  /** The process that accepts new connections, if there is one. */
  readonly current: RouterProcess | undefined;
  /** Old processes that still have connections after a reload. */
  readonly former: readonly RouterProcess[];
}

const TIMEOUT_MS = 2_000;
/** Maximum length of a command line. HAProxy's buffer holds 16 KiB. */
const MAX_LINE_LENGTH = 12_000;

/** Controls HAProxy through its master socket. */
export class HaproxyProcess {
  readonly #program: string;
  readonly #masterSocket: string;

  constructor(program: string, masterSocket: string) {
    this.#program = program;
    this.#masterSocket = masterSocket;
  }

  /** Validates a config file. @throws {Error} with HAProxy's alerts if the file is invalid */
  async check(file: string): Promise<void> {
    try {
      await run(this.#program, ['-c', '-q', '-f', file], { timeout: 10_000 });
    } catch (error) {
      const { killed, stderr } = error as { killed?: boolean; stderr?: string };
      // Can happen on a busy machine. The caller retries.
      if (killed) throw new Error('haproxy timed out validating the configuration', { cause: error });
      const output = stderr ?? '';
      const alerts = output.split('\n').filter((line) => line.startsWith('[ALERT]'));
      throw new Error(`haproxy refuses the configuration: ${alerts.join(' ').slice(0, 1_000)}`, {
        cause: error,
      });
    }
  }

  /** Requests a reload, and returns before it has finished. */
  async reload(): Promise<void> {
    await this.#send('reload');
  }

  /** Reads the state of HAProxy's processes. @throws {Error} if the master does not respond, e.g. during a reload */
  async loaded(): Promise<HaproxyState> {
    const { workers, former } = parseHaproxyProcesses(await this.#send('show proc'));
    const [current] = workers;
    return {
      current: current === undefined ? undefined : await this.#readProcess(current),
      former: await Promise.all(former.map((pid) => this.#readProcess(pid))),
    };
  }

  /** Sends runtime API commands to a process, in order. Use `loaded` to check their effect. */
  async command({ pid }: Pick<RouterProcess, 'pid'>, commands: readonly string[]): Promise<void> {
    let line = '';
    for (const command of commands) {
      if (line.length + command.length > MAX_LINE_LENGTH) {
        await this.#send(`@!${pid}${line}`);
        line = '';
      }
      line += `; ${command}`;
    }
    if (line !== '') await this.#send(`@!${pid}${line}`);
  }

  /** Polls HAProxy until `isDone` or for `ms`, and returns its last state. @throws {Error} if it is still unresponsive */
  async loadedWithin(ms: number, isDone: (loaded: HaproxyState) => boolean): Promise<HaproxyState> {
    const until = Date.now() + ms;
    for (;;) {
      try {
        const loaded = await this.loaded();
        if (isDone(loaded) || Date.now() > until) return loaded;
      } catch (error) {
        if (Date.now() > until) throw error;
      }
      await sleep(20);
    }
  }

  async #readProcess(pid: string): Promise<RouterProcess> {
    const response = await this.#send(`@!${pid}; show info; show stat -1 4 -1`);
    const [, description] = /^description: (.*)$/m.exec(response) ?? [];
    const clients = Number(/^CurrConns: (\d+)$/m.exec(response)?.[1] ?? 0);
    return { pid, description, clients, servers: parseHaproxyServers(response) };
  }

  #send(command: string): Promise<string> {
    return new Promise((resolve, reject) => {
      let output = '';
      // Half-close the socket: HAProxy ends its response only after the request has ended.
      const socket = connect({ path: this.#masterSocket, allowHalfOpen: true }, () =>
        socket.end(`${command}\n`),
      );
      socket.setEncoding('utf8');
      socket.setTimeout(TIMEOUT_MS, () =>
        socket.destroy(new Error(`haproxy did not respond to "${command}"`)),
      );
      socket.on('data', (text: string) => (output += text));
      socket.once('end', () => resolve(output));
      socket.once('error', (error) =>
        reject(new Error(`cannot reach haproxy's master socket: ${error.message}`, { cause: error })),
      );
    });
  }
}

/** Parses `show proc` into the pids of the current workers and of the old ones that are finishing after a reload. */
export function parseHaproxyProcesses(response: string): {
  readonly workers: string[];
  readonly former: string[];
} {
  const workers: string[] = [];
  const former: string[] = [];
  let section: string[] | undefined;
  for (const line of response.split('\n')) {
    if (line.startsWith('#')) section = { '# workers': workers, '# old workers': former }[line.trim()];
    const [, pid] = /^(\d+)\s+worker\s/.exec(line) ?? [];
    if (pid !== undefined) section?.push(pid);
  }
  if (!/^\d+\s+master\s/m.test(response))
    throw new Error(`cannot parse haproxy's response: ${response.slice(0, 200)}`);
  return { workers, former };
}

const SERVICE_BACKEND = /^service_/;

/** Parses the CSV output of `show stat`. */
export function parseHaproxyServers(response: string): ReadonlyMap<string, HaproxyServerState> {
  const lines = response.split('\n');
  const head = lines.findIndex((line) => line.startsWith('# pxname,'));
  const columns = new Map(
    (lines[head] ?? '')
      .slice(2)
      .split(',')
      .map((name, at) => [name, at]),
  );
  const rows = head < 0 ? [] : lines.slice(head + 1).filter((line) => SERVICE_BACKEND.test(line));
  return new Map(
    rows.map((line) => {
      const row = line.split(',');
      const text = (name: string): string => row[columns.get(name) ?? -1] ?? '';
      const sum = (...names: string[]): number => names.reduce((all, name) => all + Number(text(name)), 0);
      const server = {
        address: text('addr'),
        isOut: text('status').startsWith('MAINT'),
        connections: sum('scur'),
        weight: sum('uweight'),
        sent: sum('stot') - sum('wretr', 'wredis', 'econ'),
        answered: sum('hrsp_1xx', 'hrsp_2xx', 'hrsp_3xx', 'hrsp_4xx', 'hrsp_5xx', 'hrsp_other'),
        errors: sum('hrsp_5xx'),
        slowestMs: sum('rtime_max'),
      };
      return [`${text('pxname')}/${text('svname')}`, server];
    }),
  );
}
