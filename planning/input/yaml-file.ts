import { createReadStream } from 'node:fs';
import type { z } from 'zod';
import { printWarning } from '../../connections/warnings.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { USER_INPUT_LIMITS } from '../../domain/input/limits.ts';
import { parseInlineDocument, parseYaml } from '../../domain/input/yaml.ts';

/** A document that an input carries itself, in place of a file. */
export interface InlineDocument {
  /** Names the document in error messages. */
  readonly name: string;
  readonly contents: object;
}

/** The path of a file, or an inline document. */
export type UserDocument = string | InlineDocument;

export const documentName = (document: UserDocument): string =>
  typeof document === 'string' ? document : document.name;

/**
 * Reads a YAML or JSON document without validating it.
 *
 * @param what describes the file in error messages, e.g. `the zone specification`
 * @param schema the schema that the caller will validate the result with; see `parseYaml`
 * @throws {InvalidInput} if the file is unreadable or is not valid YAML
 */
export async function readYamlFile(file: UserDocument, what: string, schema?: z.ZodType): Promise<unknown> {
  // An inline document goes through the parser too, which applies the limits and accepts the forms that a file may use.
  if (typeof file !== 'string')
    return parseInlineDocument(file.contents, file.name, schema, (text) =>
      printWarning(
        `warning: ${file.name}: the number ${text} is read as the text "${text}"; write it as a string`,
      ),
    );
  return parseYaml(await readUserFile(file, what), file, schema);
}

/** Reads a file or pipe until it exceeds the size limit, which is enough for its parser to reject it. */
export const readUserFile = (
  path: string,
  what: string,
  maxBytes: number = USER_INPUT_LIMITS.fileBytes,
): Promise<Uint8Array> =>
  readPastLimit(createReadStream(path, { end: maxBytes }), maxBytes).catch((cause: NodeJS.ErrnoException) => {
    const expected = MISSING[cause.code ?? ''] ?? 'a file that can be read';
    throw new InvalidInput(what, [{ path: 'file', value: path, expected }], { cause });
  });

/** Reads a stream to its end, or to the first chunk that exceeds `maxBytes`. */
export async function readPastLimit(
  stream: AsyncIterable<Uint8Array>,
  maxBytes: number,
): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of stream) {
    chunks.push(chunk);
    length += chunk.length;
    if (length > maxBytes) break;
  }
  return Buffer.concat(chunks);
}

const MISSING: Readonly<Record<string, string>> = {
  ENOENT: 'a file that exists',
  ENOTDIR: 'a file that exists',
  EISDIR: 'a file, not a folder',
  EACCES: 'a file that you may read',
};
