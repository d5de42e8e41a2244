import { readFile } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import { ClientError } from '../../connections/errors.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { MAX_SECRET_BYTES } from '../../domain/services/state/secret-versions.ts';
import { secretName } from '../../domain/services/spec/secrets.ts';

/**
 * Reads and validates the value for `secret set`. Error messages never include the value.
 *
 * @param file the file to read; default: stdin
 * @throws {InvalidInput} if the name or the value is invalid
 */
export async function readSecretValue(name: string, file: string | undefined): Promise<Uint8Array> {
  const read = secretName.safeParse(name);
  const refuse = (path: string, value: unknown, expected = '') =>
    new InvalidInput(`secret "${name}"`, [{ path, value, expected }]);
  if (!read.success) throw refuse('name', name, read.error.issues[0]?.message);
  const value = file === undefined ? await fromStdin(name) : await fromFile(file);
  const size = `${value.length} bytes`;
  if (value.length === 0) throw refuse('value', size, 'a value');
  if (value.length > MAX_SECRET_BYTES) throw refuse('value', size, `at most ${MAX_SECRET_BYTES} bytes`);
  if (!isText(value)) throw refuse('value', size, 'text in UTF-8; encode binary data as base64');
  return value;
}

async function fromFile(file: string): Promise<Uint8Array> {
  try {
    return await readFile(file);
  } catch (cause) {
    throw new ClientError('usage', `Cannot read "${file}"`, {
      cause,
      expectation: 'a file that can be read',
    });
  }
}

/** Reads a secret from stdin. Refuses a terminal, which would echo the value. */
async function fromStdin(name: string): Promise<Uint8Array> {
  if (process.stdin.isTTY)
    throw new ClientError('usage', `Cannot read the value of "${name}" from a terminal`, {
      expectation: `the value on stdin, e.g. "pass show ${name} | zonewright secret set ${name}", or --file`,
    });
  return withoutEchoedNewline(await buffer(process.stdin));
}

/** Removes the newline that `echo` adds to a single line. Multi-line input, such as a key file, keeps its final newline. */
function withoutEchoedNewline(value: Uint8Array): Uint8Array {
  if (value.indexOf(0x0a) !== value.length - 1) return value;
  return value.subarray(0, value.at(-2) === 0x0d ? -2 : -1);
}

function isText(bytes: Uint8Array): boolean {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes) !== '';
  } catch {
    return false;
  }
}
