import { execFile } from 'node:child_process';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';

const run = promisify(execFile);

/** An instance as a process of HAProxy has it. */
export interface ServerState {
  readonly address: string;
  /** Nothing new is sent to it. */
  readonly isOut: boolean;
  readonly connections: number;
}

export interface RouterProcess {
  readonly pid: string;
  /** `description` of the configuration that it has loaded. */
  readonly description: string | undefined;
  /** Instances of services by `<backend>/<server>`. */
  readonly servers: ReadonlyMap<string, ServerState>;
}

export interface Loaded {
  /** The process that takes new connections; absent while there is none. */
  readonly current: RouterProcess | undefined;
  /** Those that were followed and still have connections. */
  readonly former: readonly RouterProcess[];
}

const ANSWER_MS = 2_000;
/** Of 16 KiB, which is what it reads at once. */
const LONGEST = 12_000;

/** What the router agent needs of HAProxy, whose master it asks by its socket. */
export class HaproxyProcess {
  readonly #program: string;
  readonly #masterSocket: string;

  constructor(program: string, masterSocket: string) {
    this.#program = program;
    this.#masterSocket = masterSocket;
  }

  /** @throws {Error} with HAProxy's own words where it would not load the file */
  async check(file: string): Promise<void> {
    try {
      await run(this.#program, ['-c', '-q', '-f', file], { timeout: 10_000 });
    } catch (error) {
      const { killed, stderr } = error as { killed?: boolean; stderr?: string };
      // On a busy machine; it is asked again.
      if (killed) throw new Error('haproxy has not judged the configuration in time', { cause: error });
      const said = stderr ?? '';
      const alerts = said.split('\n').filter((line) => line.startsWith('[ALERT]'));
      throw new Error(`haproxy refuses the configuration: ${alerts.join(' ').slice(0, 1_000)}`, {
        cause: error,
      });
    }
  }

  /** Asks the master to load its file; returns before it has. */
  async reload(): Promise<void> {
    await this.#ask('reload');
  }

  /** @throws {Error} when the master does not answer, as while it loads */
  async loaded(): Promise<Loaded> {
    const { workers, former } = readProcesses(await this.#ask('show proc'));
    const [current] = workers;
    return {
      current: current === undefined ? undefined : await this.#look(current),
      former: await Promise.all(former.map((pid) => this.#look(pid))),
    };
  }

  /** Has a process do these, one after the other. What came of it is to be seen by `loaded`. */
  async command({ pid }: Pick<RouterProcess, 'pid'>, commands: readonly string[]): Promise<void> {
    let line = '';
    for (const command of commands) {
      if (line.length + command.length > LONGEST) {
        await this.#ask(`@!${pid}${line}`);
        line = '';
      }
      line += `; ${command}`;
    }
    if (line !== '') await this.#ask(`@!${pid}${line}`);
  }

  /** What is loaded once the master answers again. @throws {Error} when it does not in `ms` */
  async loadedWithin(ms: number, isDone: (loaded: Loaded) => boolean): Promise<Loaded> {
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

  async #look(pid: string): Promise<RouterProcess> {
    const answer = await this.#ask(`@!${pid}; show info; show stat -1 4 -1`);
    const [, description] = /^description: (.*)$/m.exec(answer) ?? [];
    return { pid, description, servers: readServers(answer) };
  }

  #ask(command: string): Promise<string> {
    return new Promise((resolve, reject) => {
      let said = '';
      // The answer ends once the question has.
      const socket = connect({ path: this.#masterSocket, allowHalfOpen: true }, () =>
        socket.end(`${command}\n`),
      );
      socket.setEncoding('utf8');
      socket.setTimeout(ANSWER_MS, () => socket.destroy(new Error(`haproxy does not answer "${command}"`)));
      socket.on('data', (text: string) => (said += text));
      socket.once('end', () => resolve(said));
      socket.once('error', (error) =>
        reject(new Error(`cannot ask haproxy: ${error.message}`, { cause: error })),
      );
    });
  }
}

/** Reads `show proc`: pids of the workers, and of those that a reload has left to end. */
export function readProcesses(answer: string): { readonly workers: string[]; readonly former: string[] } {
  const workers: string[] = [];
  const former: string[] = [];
  let section: string[] | undefined;
  for (const line of answer.split('\n')) {
    if (line.startsWith('#')) section = { '# workers': workers, '# old workers': former }[line.trim()];
    const [, pid] = /^(\d+)\s+worker\s/.exec(line) ?? [];
    if (pid !== undefined) section?.push(pid);
  }
  if (!/^\d+\s+master\s/m.test(answer))
    throw new Error(`cannot read what haproxy answers: ${answer.slice(0, 200)}`);
  return { workers, former };
}

const OF_SERVICE = /^service_/;

/** Reads `show stat`: lines of values, separated by commas, below one with their names. */
export function readServers(answer: string): ReadonlyMap<string, ServerState> {
  const lines = answer.split('\n');
  const head = lines.findIndex((line) => line.startsWith('# pxname,'));
  const names = (lines[head] ?? '').slice(2).split(',');
  const at = (name: string) => names.indexOf(name);
  const [backend, server, status, address, connections] = [
    at('pxname'),
    at('svname'),
    at('status'),
    at('addr'),
    at('scur'),
  ] as [number, number, number, number, number];
  const rows = head < 0 ? [] : lines.slice(head + 1).map((line) => line.split(','));
  return new Map(
    rows
      .filter((row) => OF_SERVICE.test(row[backend] ?? ''))
      .map((row) => [
        `${row[backend]}/${row[server]}`,
        {
          address: row[address] ?? '',
          isOut: row[status]?.startsWith('MAINT') === true,
          connections: Number(row[connections]),
        },
      ]),
  );
}
