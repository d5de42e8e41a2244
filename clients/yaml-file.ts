import { createReadStream } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import type { z } from 'zod';
import { InvalidInput } from '../domain/errors.ts';
import { LIMITS } from '../domain/input/limits.ts';
import { parseYaml } from '../domain/input/yaml.ts';

/**
 * What a YAML or JSON file holds, unchecked.
 *
 * @param what what the file is, for the message where it cannot be read: `the zone specification`
 * @param schema what the result will be checked with; see `parseYaml`
 * @throws {InvalidInput} naming the file, or each line that is no YAML
 */
export async function readYamlFile(path: string, what: string, schema?: z.ZodType): Promise<unknown> {
  return parseYaml(await readUserFile(path, what), path, schema);
}

/** The bytes of a file or pipe, up to one more than the limit of file size: enough for `parseYaml` to refuse it. */
export const readUserFile = (path: string, what: string): Promise<Uint8Array> =>
  buffer(createReadStream(path, { end: LIMITS.fileBytes })).catch((cause: NodeJS.ErrnoException) => {
    const expected = MISSING[cause.code ?? ''] ?? 'a file that can be read';
    throw new InvalidInput(what, [{ path: 'file', value: path, expected }], { cause });
  });

const MISSING: Readonly<Record<string, string>> = {
  ENOENT: 'a file that exists',
  ENOTDIR: 'a file that exists',
  EISDIR: 'a file, not a folder',
  EACCES: 'a file that you may read',
};
