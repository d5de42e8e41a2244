import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { untilValue } from '../waiting.ts';

export interface RunningPrometheus {
  /** `http://127.0.0.1:40123` */
  readonly url: string;
  /** Fetches a path of the HTTP API, e.g. `query?query=up`, and returns the JSON response. */
  readonly fetchApi: <T>(path: string) => Promise<T>;
  readonly stop: () => Promise<void>;
}

/**
 * Starts a real Prometheus and waits until it is ready.
 *
 * @param folder contains `prometheus.yml` and the files that it references; also receives the data
 */
export async function runPrometheus(folder: string): Promise<RunningPrometheus> {
  const address = `127.0.0.1:${await findFreeLocalPort()}`;
  const url = `http://${address}`;
  // The wrapper in the parent folder starts Prometheus with its bundled libraries.
  const program = join(await obtainToolByName('prometheus'), '../../prometheus');
  const args = [
    '--log.level=error',
    '--config.file=prometheus.yml',
    '--storage.tsdb.path=data',
    `--web.listen-address=${address}`,
  ];
  const child = spawn(program, args, { cwd: folder, stdio: ['ignore', 'ignore', 'inherit'] });
  const stop = async () => {
    const ended = once(child, 'exit');
    child.kill('SIGKILL');
    await ended;
  };
  const isReady = () =>
    fetch(`${url}/-/ready`).then(
      ({ ok }) => ok,
      () => false,
    );
  await untilValue(isReady, Boolean, 60);
  return { url, stop, fetchApi: async (path) => (await fetch(`${url}/api/v1/${path}`)).json() as never };
}
