/**
 * Parses manifests the way kubectl and Helm do. Their parser, go-yaml v2, follows neither YAML 1.1 nor 1.2 exactly, so
 * the `yaml` library only parses the structure, and this file resolves the values.
 * test/activities/resources-parity.test.ts compares the two parsers.
 */
import { Composer, isAlias, isMap, isScalar, isSeq, Lexer, Parser, type CST, type Scalar } from 'yaml';
import { InvalidInput } from '../../domain/errors.ts';
import { toNumberOrBigint, parseExactJson } from '../../domain/input/exact-json.ts';
import { encodingOf } from '../../domain/input/yaml.ts';
import { isRecord } from '../../domain/unknown-values.ts';

export interface KubernetesManifestDocument {
  readonly value: unknown;
  /** The line on which the document starts. */
  readonly line: number;
  /** The keys, at any depth, whose values define a YAML anchor. Absent if there are none. */
  readonly anchorKeys?: ReadonlySet<string>;
}

/** Limit on the values that aliases may add to one document. More would exceed the API server's 3 MiB anyway. */
const MAX_ALIASED_VALUES = 2_000_000;
const MAX_DEPTH = 500;

/** Decodes a manifest file as UTF-8, or as UTF-16 if it has that byte order mark (as from Windows PowerShell). */
export const decodeKubernetesManifest = (bytes: Uint8Array): string =>
  new TextDecoder(encodingOf(bytes)).decode(bytes);

/**
 * Parses a YAML or JSON stream, skipping empty documents.
 *
 * @throws {InvalidInput} naming the file and the line
 */
export function parseKubernetesManifests(text: string, file: string): KubernetesManifestDocument[] {
  const documents: KubernetesManifestDocument[] = [];
  let line = 1;
  for (const written of text.replaceAll('\r\n', '\n').split(/(?<=\n)(?=---\s)/)) {
    // Files from Windows keep their byte order marks when they are joined.
    const part = written.replace(/^(---.*\n)\ufeff/, '$1');
    const lineAt = lineCounter(part, line);
    try {
      for (const { value, offset, anchorKeys } of jsonStream(part) ?? yamlStream(part))
        if (value !== null)
          documents.push({ value, line: lineAt(offset), ...(anchorKeys?.size && { anchorKeys }) });
    } catch (cause) {
      if (!(cause instanceof ManifestSyntaxError)) throw cause;
      const path = `${file}, line ${lineAt(cause.offset)}`;
      throw new InvalidInput(file, [{ path, value: cause.message, expected: cause.expected }], { cause });
    }
    line = lineAt(part.length);
  }
  return documents;
}

/** Returns a function that maps an offset to its line. Offsets must not decrease between calls. */
function lineCounter(text: string, firstLine: number): (offset: number) => number {
  let line = firstLine;
  let at = 0;
  return (offset) => {
    for (; at < offset; at++) if (text[at] === '\n') line++;
    return line;
  };
}

class ManifestSyntaxError extends Error {
  readonly offset: number;
  readonly expected: string;

  constructor(found: string, offset: number, expected = 'YAML or JSON') {
    super(found);
    this.offset = offset;
    this.expected = expected;
  }
}

interface Located extends Omit<KubernetesManifestDocument, 'line'> {
  readonly offset: number;
}

/** Parses concatenated JSON objects, as `jq` writes them. Returns `undefined` for any other text. */
function jsonStream(text: string): Located[] | undefined {
  const found: Located[] = [];
  let offset = /^(---)?\s*/.exec(text)?.[0].length ?? 0;
  let depth = 0;
  let inString = false;
  for (let at = offset; at < text.length; at++) {
    const character = text.charAt(at);
    if (depth === 0 && character !== '{') {
      if (character.trim() !== '') return undefined;
    } else if (inString) {
      if (character === '\\') at++;
      else inString = character !== '"';
    } else if (character === '"') inString = true;
    else if (character === '{' || character === '[') {
      if (depth === 0) offset = at;
      if (++depth > MAX_DEPTH) throw tooDeep(offset);
    } else if ((character === '}' || character === ']') && --depth === 0) {
      try {
        found.push({ value: parseExactJson(text.slice(offset, at + 1)), offset });
      } catch {
        return undefined;
      }
    }
  }
  return depth === 0 ? found : undefined;
}

const tooDeep = (offset: number): ManifestSyntaxError =>
  new ManifestSyntaxError('deeply nested values', offset, `at most ${MAX_DEPTH} levels`);

function yamlStream(text: string): Located[] {
  // Strip a trailing %YAML directive: it belongs to the next document, and go-yaml ignores it.
  const body = text.replace(/^%YAML .*\s*$(?![^])/m, '');
  const composer = new Composer({ schema: 'failsafe', resolveKnownTags: false, uniqueKeys: false });
  const tokens = tokensOf(body.endsWith('\n') ? body : `${body}\n`);
  return [...composer.compose(tokens)].map(({ errors, contents }) => {
    const error = errors.find(({ message }) => !message.startsWith('Comments must be separated'));
    if (error !== undefined) throw new ManifestSyntaxError(error.message, error.pos[0]);
    const resolver = new Resolver();
    return {
      value: resolver.resolve(contents),
      offset: contents?.range[0] ?? 0,
      anchorKeys: resolver.anchorKeys,
    };
  });
}

type LexerStep = 'parseQuotedScalar' | 'parseFlowCollection';
type LexerInternals = Record<LexerStep, () => Generator<string, string>> & { indentNext: number };

/**
 * Tokenizes YAML, accepting any indentation inside quotes and brackets. go-yaml does so and published charts rely on
 * it, but the `yaml` library has no option for it.
 */
function* tokensOf(text: string): Generator<CST.Token> {
  const lexer = new Lexer();
  const internals = lexer as unknown as LexerInternals;
  for (const name of ['parseQuotedScalar', 'parseFlowCollection'] as const) {
    const step = internals[name].bind(lexer);
    internals[name] = function* () {
      const { indentNext } = internals;
      internals.indentNext = 0;
      const next = yield* step();
      internals.indentNext = indentNext;
      return next;
    };
  }
  const parser = new Parser();
  for (const lexeme of lexer.lex(text)) {
    yield* parser.next(lexeme);
    if (parser.stack.length > MAX_DEPTH) throw tooDeep(parser.offset);
  }
  yield* parser.end();
}

interface Anchored {
  readonly value: unknown;
  /** Number of values after expanding aliases. */
  readonly size: number;
}

/** Turns the nodes of one document into plain values. */
class Resolver {
  readonly anchorKeys = new Set<string>();
  readonly #anchors = new Map<string, Anchored>();
  #size = 0;
  #aliased = 0;

  resolve(node: unknown): unknown {
    if (isAlias(node)) return this.#alias(node.source, node.range?.[0] ?? 0);
    if (!isScalar(node) && !isSeq(node) && !isMap(node)) return null;
    // Long strings add to the size too, because each alias repeats the string.
    const before = this.#size;
    this.#size += isScalar(node) ? 1 + ((node.source?.length ?? 0) >> 4) : 1;
    let value: unknown;
    if (isScalar(node)) value = scalarOf(node);
    else if (isSeq(node)) value = node.items.map((item) => this.resolve(item));
    else value = Object.fromEntries(node.items.flatMap((pair) => this.#entries(pair)));
    if (node.anchor !== undefined) this.#anchors.set(node.anchor, { value, size: this.#size - before });
    return value;
  }

  #alias(name: string, offset: number): unknown {
    const anchored = this.#anchors.get(name);
    if (anchored === undefined)
      throw new ManifestSyntaxError(`*${name}`, offset, 'an alias of an earlier anchor');
    this.#size += anchored.size;
    this.#aliased += anchored.size;
    if (this.#aliased <= MAX_ALIASED_VALUES) return anchored.value;
    throw new ManifestSyntaxError(
      `*${name}`,
      offset,
      `aliases that expand to at most ${MAX_ALIASED_VALUES} values`,
    );
  }

  /** Resolves a map entry, expanding the `<<` merge key. Later keys win, but within one `<<` the first map wins. */
  #entries(pair: { readonly key: unknown; readonly value: unknown }): [string, unknown][] {
    const key = this.resolve(pair.key);
    const anchorsBefore = this.#anchors.size;
    const value = this.resolve(pair.value);
    if (typeof key === 'string' && this.#anchors.size > anchorsBefore) this.anchorKeys.add(key);
    const node = isScalar(pair.key) ? pair.key : undefined;
    const offset = (pair.key as Scalar | null)?.range?.[0] ?? 0;
    if (key === '<<' && node?.type === 'PLAIN') {
      const maps = [value].flat().toReversed();
      if (maps.every(isRecord)) return maps.flatMap((map) => Object.entries(map));
      throw new ManifestSyntaxError('<<', offset, 'a map or a list of maps to merge');
    }
    if (typeof key === 'object')
      throw new ManifestSyntaxError(
        'a key that is null, a list or a map',
        offset,
        'text or a number as a key',
      );
    return [[String(key as string | number | bigint | boolean), value]];
  }
}

const TRUE = /^(y|Y|yes|Yes|YES|true|True|TRUE|on|On|ON)$/;
const FALSE = /^(n|N|no|No|NO|false|False|FALSE|off|Off|OFF)$/;
const INTEGER = /^([-+]?)(0x[\da-f]+|0b[01]+|0o?[0-7]+|[1-9]\d*|0)$/i;
const FLOAT = /^[-+]?(\.\d+|\d+(\.\d*)?)(e[-+]?\d+)?$/i;

/** Resolves a scalar as go-yaml does: `0644` is octal and `yes` is true, but `12:30` and `2001-01-01` are strings. */
function scalarOf({ source: text = '', type, tag, range }: Scalar): unknown {
  if (tag === 'tag:yaml.org,2002:binary') return Buffer.from(text, 'base64').toString();
  const isTyped =
    tag === undefined ? type === 'PLAIN' : /^tag:yaml.org,2002:(int|float|bool|null)$/.test(tag);
  if (!isTyped) return text;
  if (/^(~|null|Null|NULL|)$/.test(text)) return null;
  if (TRUE.test(text) || FALSE.test(text)) return TRUE.test(text);
  if (/^([-+]?\.(inf|Inf|INF)|\.(nan|NaN|NAN))$/.test(text))
    throw new ManifestSyntaxError(text, range?.[0] ?? 0, 'a finite number, or text in quotes');
  return (/^([-+\d]|\.\d)/.test(text) ? numberOf(text.replaceAll('_', '')) : undefined) ?? text;
}

function numberOf(text: string): number | bigint | undefined {
  const [, sign, digits] = INTEGER.exec(text) ?? [];
  if (digits !== undefined) {
    const value = BigInt(digits.replace(/^0(?=\d)/, '0o')) * (sign === '-' ? -1n : 1n);
    if (value >= -(2n ** 63n) && value < 2n ** 64n) return toNumberOrBigint(value);
  }
  return FLOAT.test(text) && Number.isFinite(Number(text)) ? Number(text) : undefined;
}
