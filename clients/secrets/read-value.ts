import { readFile } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { MOST_BYTES } from '../../domain/services/state/secret-versions.ts';
import { secretName } from '../../domain/services/spec/secrets.ts';

/**
 * The value that somebody gives to a secret. No message has it.
 *
 * @param file where it is; stdin without one
 * @throws {InvalidInput} when the name or the value cannot be that of a secret
 */
export async function readValue(name: string, file: string | undefined): Promise<Uint8Array> {
  const read = secretName.safeParse(name);
  const refuse = (path: string, value: unknown, expected = '') =>
    new InvalidInput(`secret "${name}"`, [{ path, value, expected }]);
  if (!read.success) throw refuse('name', name, read.error.issues[0]?.message);
  const value = file === undefined ? await fromStdin(name) : await fromFile(file);
  const size = `${value.length} bytes`;
  if (value.length === 0) throw refuse('value', size, 'a value');
  if (value.length > MOST_BYTES) throw refuse('value', size, `at most ${MOST_BYTES} bytes`);
  if (!isText(value)) throw refuse('value', size, 'text in UTF-8; base64 makes text of anything');
  return value;
}

async function fromFile(file: string): Promise<Uint8Array> {
  try {
    return await readFile(file);
  } catch (cause) {
    throw new ClientError(EXIT.usage, `Cannot read "${file}"`, {
      cause,
      expectation: 'a file that can be read',
    });
  }
}

/** Without the line end that `echo` and most programs add. A terminal would show what is typed. */
async function fromStdin(name: string): Promise<Uint8Array> {
  if (process.stdin.isTTY)
    throw new ClientError(EXIT.usage, `Cannot read the value of "${name}" from a terminal`, {
      expectation: `it on stdin, e.g. "pass show ${name} | zonewright secret set ${name}", or --file`,
    });
  const value = await buffer(process.stdin);
  const ends = value.at(-1) === 0x0a ? (value.at(-2) === 0x0d ? 2 : 1) : 0;
  return value.subarray(0, value.length - ends);
}

function isText(bytes: Uint8Array): boolean {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes) !== '';
  } catch {
    return false;
  }
}
