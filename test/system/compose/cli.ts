import assert from 'node:assert/strict';
import { zonewright, type CliResult } from '../../clients/cli/cli.ts';

/** The CLI of a user with these environment variables. */
export class Cli {
  readonly #env: Readonly<Record<string, string>>;

  constructor(env: Readonly<Record<string, string>>) {
    this.#env = env;
  }

  /** Fails with the command's output unless it exits with 0. */
  async good(...args: string[]): Promise<CliResult> {
    const result = await zonewright(args, { env: this.#env });
    assert.equal(result.code, 0, `zonewright ${args.join(' ')}\n${result.stderr}\n${result.stdout}`);
    return result;
  }

  async json<T>(...args: string[]): Promise<T> {
    return JSON.parse((await this.good(...args, '--json')).stdout) as T;
  }
}
