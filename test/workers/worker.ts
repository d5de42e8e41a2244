/** `node workers/main.ts` as people run it, and what it writes. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';

const MAIN = join(import.meta.dirname, '../../workers/main.ts');

export interface RunningWorker {
  /** All that it has written. */
  readonly log: () => string;
  readonly signal: (name: NodeJS.Signals) => void;
  /** Tells it to end; returns its exit code. */
  readonly stop: () => Promise<number | null>;
}

/** Returns once it polls. @throws {Error} with what it wrote when it ends before that */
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
