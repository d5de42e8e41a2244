import { execFile } from 'node:child_process';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { UPGRADES_TABLE, upgradesKeySuffix } from '../../domain/discovery/haproxy-servers.ts';
import type { UnreachedInstance } from '../../domain/discovery/values.ts';

const run = promisify(execFile);

/** A server's health check. It is undecided before the first result, and after a single failure. */
export type ServerCheck = 'passed' | 'undecided' | Pick<UnreachedInstance, 'failure' | 'isRefused'>;

/** The state of a service instance in an HAProxy process. */
export interface HaproxyServerState {
  readonly address: string;
  /** True if the server is in maintenance and gets no new requests. */
  readonly isOut: boolean;
  readonly check: ServerCheck;
  readonly connections: number;
  readonly weight: number;
  /** The requests that reached the instance. Failed connection attempts are retried, or count as `unserved`. */
  readonly sent: number;
  /** The requests for which the instance began a final response, and how many responses had a status of 500 or more. */
  readonly answered: number;
  readonly errors: number;
  /** The responses with a 4xx status. */
  readonly rejected: number;
  /** The requests that the instance answered with 101, as for a WebSocket. */
  readonly upgraded: number;
  /** The longest time until a response began. */
  readonly slowestMs: number;
}

/** True if a server gets no new requests, because it was removed or is on standby. */
export const getsNoTraffic = ({ isOut, weight }: HaproxyServerState): boolean => isOut || weight === 0;

export interface RouterProcess {
  readonly pid: string;
  /** The `description` directive of the loaded config. */
  readonly description: string | undefined;
  /** The open connections from clients. */
  readonly clients: number;
  /** Service instances by `<backend>/<server>`. */
  readonly servers: ReadonlyMap<string, HaproxyServerState>;
  /** By backend, the requests that HAProxy answered with 503, because no server was up or no retry could connect. */
  readonly unserved: ReadonlyMap<string, number>;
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

  /** Whether the master and its workers respond. It waits out a reload. */
  isResponding(): Promise<boolean> {
    return this.loadedWithin(TIMEOUT_MS, ({ current }) => current !== undefined).then(
      ({ current }) => current !== undefined,
      () => false,
    );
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
    const response = await this.#send(`@!${pid}; show info; show stat -1 6 -1; show table ${UPGRADES_TABLE}`);
    const [, description] = /^description: (.*)$/m.exec(response) ?? [];
    const clients = Number(/^CurrConns: (\d+)$/m.exec(response)?.[1] ?? 0);
    return { pid, description, clients, ...parseCounters(response) };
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

const SERVICE_BACKEND = /^(service|ingress)_/;
/** A field of a CSV line. HAProxy quotes a text that has a comma. */
const CSV_FIELD = /("(?:[^"]|"")*"|[^,]*),/g;

/** Returns a field of a row of `show stat`. */
type StatRow = (column: string) => string;

function parseStatRows(response: string): StatRow[] {
  const lines = response.split('\n');
  const head = lines.find((line) => line.startsWith('# pxname,')) ?? '';
  const columns = new Map(
    head
      .slice(2)
      .split(',')
      .map((name, at) => [name, at]),
  );
  return lines
    .filter((line) => SERVICE_BACKEND.test(line))
    .map((line) => {
      const row = line.includes('"')
        ? [...line.matchAll(CSV_FIELD)].map(([, field = '']) => field.replaceAll('"', ''))
        : line.split(',');
      return (column) => row[columns.get(column) ?? -1] ?? '';
    });
}

/** Parses the output of `show stat` and `show table`. */
function parseCounters(response: string): Pick<RouterProcess, 'servers' | 'unserved'> {
  const upgrades = new Map(
    [...response.matchAll(/ key=(\S+) .* conn_cnt=(\d+)/g)].map(([, server, count]) => [
      server,
      Number(count),
    ]),
  );
  const servers = new Map<string, HaproxyServerState>();
  const unserved = new Map<string, number>();
  for (const text of parseStatRows(response)) {
    const sum = (...names: string[]): number => names.reduce((all, name) => all + Number(text(name)), 0);
    if (text('svname') === 'BACKEND') unserved.set(text('pxname'), sum('econ'));
    else
      servers.set(`${text('pxname')}/${text('svname')}`, {
        address: text('addr'),
        isOut: text('status').startsWith('MAINT'),
        check: checkOf(text),
        connections: sum('scur'),
        weight: sum('uweight'),
        sent: sum('stot') - sum('wretr', 'wredis', 'econ'),
        answered: sum('hrsp_2xx', 'hrsp_3xx', 'hrsp_4xx', 'hrsp_5xx', 'hrsp_other'),
        upgraded: upgrades.get(text('svname') + upgradesKeySuffix(text('pxname'))) ?? 0,
        errors: sum('hrsp_5xx'),
        rejected: sum('hrsp_4xx'),
        slowestMs: sum('rtime_max'),
      });
  }
  return { servers, unserved };
}

/** The status alone is not enough, because a new server is UP before its first check. */
function checkOf(text: StatRow): ServerCheck {
  const result = text('check_status');
  const detail = text('last_chk');
  if (!text('status').startsWith('DOWN')) return result.endsWith('OK') ? 'passed' : 'undecided';
  const isRefused = result.endsWith('L6RSP') || detail.includes('refused');
  return { failure: (detail || text('check_desc')).slice(0, 200), ...(isRefused ? { isRefused } : {}) };
}
