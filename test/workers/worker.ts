/** Runs `node workers/main.ts` as a child process and captures its log. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';

const MAIN = join(import.meta.dirname, '../../workers/main.ts');

export interface RunningWorker {
  /** Returns the log so far. */
  readonly log: () => string;
  readonly signal: (name: NodeJS.Signals) => void;
  /** Sends SIGTERM and returns the exit code. */
  readonly stop: () => Promise<number | null>;
}

/** Starts a worker and waits until it is polling. @throws {Error} with its log if it exits first */
export async function startWorker(
  args: readonly string[],
  env: Readonly<Record<string, string>>,
): Promise<RunningWorker> {
  const worker = spawn(process.execPath, [MAIN, ...args], {
    env: { ...process.env, ...env },
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const ended = once(worker, 'close') as Promise<[number | null]>;
  let log = '';
  const ready = Promise.withResolvers<void>();
  worker.stderr.setEncoding('utf8').on('data', (text: string) => {
    log += text;
    if (log.includes('worker ready')) ready.resolve();
  });
  void ended.then(([code]) => ready.reject(new Error(`The worker ended with ${code}:\n${log}`)));
  await ready.promise;
  return {
    log: () => log,
    signal: (name) => void worker.kill(name),
    stop: async () => {
      worker.kill();
      const [code] = await ended;
      return code;
    },
  };
}
