/** Reads a process's secrets from environment variables or files. */
import { existsSync, readFileSync } from 'node:fs';
import { ClientError } from '../connections/errors.ts';

export type ProcessEnvironment = Readonly<Record<string, string | undefined>>;

/**
 * Reads the file named by `<name>_FILE`, or else the variable `name`. Error messages never include the value.
 *
 * @throws {ClientError} if the file does not exist
 */
export function readSecretFromEnv(env: ProcessEnvironment, name: string): string | undefined {
  const file = env[`${name}_FILE`];
  if (!file) return env[name]?.trim() || undefined;
  if (!existsSync(file)) {
    throw new ClientError(
      'usage',
      `Cannot read "${file}", which ${name}_FILE names: the file does not exist`,
    );
  }
  return readFileSync(file, 'utf8').trim() || undefined;
}
