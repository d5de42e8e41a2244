/**
 * Reads what users write as YAML or JSON, the same way in every file, and in time that grows linearly with its size.
 */
import {
  Composer,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  LineCounter,
  Parser,
  type CST,
  type Document,
  type Node,
  type Pair,
  type YAMLMap,
} from 'yaml';
import type { z } from 'zod';
import { InvalidInput, type InputIssue } from '../errors.ts';
import { invisibleCharacterIn } from '../text/spelling.ts';
import { childSchemas } from './known-keys.ts';
import { USER_INPUT_LIMITS, RESERVED_KEY_MESSAGE, LIMIT_MESSAGES } from './limits.ts';
import { rememberLines, type LineFinder } from './line-numbers.ts';
import {
  coerceField,
  rememberYamlSourceText,
  coerceScalar,
  isAmbiguousIfEmpty,
  readWrittenForms,
} from './written-forms.ts';
import { tokenizeYamlWithinLimits, type ExpandedNodeSize } from './yaml-limits.ts';

type Schema = z.core.$ZodType;

/** Something that cannot be read, and where it begins in the text. */
interface Problem {
  readonly at: number;
  readonly expected: string;
}

type Refuse = (problems: readonly Problem[]) => InvalidInput;

/**
 * Parses text or file bytes without validating them. It is YAML 1.2, so "no" is a string, plus the merge keys of 1.1.
 * Parser warnings are errors too, because the value would not be what the user meant.
 *
 * @param where how to name the text in messages, e.g. its file
 * @param schema what the result will be checked with. It decides whether `0022` is text or a number, and the other
 *   forms of `written-forms.ts`.
 * @throws {InvalidInput} naming every line that cannot be read, or the limit that the text exceeds
 */
export function parseYaml(source: string | Uint8Array, where: string, schema?: Schema): unknown {
  return read(source, where, schema, 1)[0] ?? null;
}

/** `parseYaml` for a file with several documents. Empty documents are left out. */
export function parseYamlDocuments(source: string | Uint8Array, where: string, schema?: Schema): unknown[] {
  return read(source, where, schema, Infinity);
}

/**
 * `parseYaml` for a document inside an operation's input, which has already been parsed as JSON. It has no lines, and the
 * text of its numbers is lost. A huge number has been rounded, so it is not accepted as text.
 *
 * @param onFraction told of each fraction that is read as text, because 1.1 may have been written as `1.10`
 */
export function parseInlineDocument(
  contents: object,
  where: string,
  schema: Schema | undefined,
  onFraction: OnFraction,
): unknown {
  return read(JSON.stringify(contents), where, schema, 1, onFraction)[0] ?? null;
}

type OnFraction = (text: string) => void;

function read(
  source: string | Uint8Array,
  where: string,
  schema: Schema | undefined,
  maxDocuments: number,
  inline?: OnFraction,
): unknown[] {
  if (source.length > USER_INPUT_LIMITS.fileBytes)
    throw new InvalidInput(where, [{ path: 'file', value: where, expected: LIMIT_MESSAGES.fileBytes }]);
  // YAML allows a lone carriage return as a line end; the parser does not.
  const text = (typeof source === 'string' ? source : decoded(source, where)).replaceAll(/\r(?!\n)/g, '\n');
  const refuse: Refuse = (problems) => new InvalidInput(where, issuesOf(problems, text));
  // The library's own check for repeated keys is quadratic, and so is its resolution of aliases.
  const composer = new Composer({ merge: true, resolveKnownTags: false, uniqueKeys: false });
  const all = [...composer.compose(tokensOf(text, refuse), true, text.length)];
  const documents = all.filter((document) => !isEmpty(document));
  const tree = new Tree(refuse, schema !== undefined, inline);
  for (const { contents } of documents) tree.add(contents);
  const problems = [
    ...all.flatMap(syntaxProblems),
    ...documents
      .slice(maxDocuments, maxDocuments + 1)
      .map(({ range }) => ({ at: range[0], expected: ONE_DOCUMENT })),
    ...tree.problems,
  ];
  if (problems.length > 0) throw refuse([...problems, ...noBreakSpaceIn(text)]);
  const lineAt = lineCounter(text);
  return documents.map(({ contents }) => {
    const value = tree.value(contents, schema === undefined ? [] : [schema]);
    const finder: LineFinder = (path) => lineAt(tree.offsetOfPath(contents, path));
    if (!inline) rememberLines(value, finder);
    return value;
  });
}

/** Returns a function that converts an offset to a line number. It scans the text only once it is called. */
function lineCounter(text: string): (offset: number) => number {
  let counter: LineCounter | undefined;
  return (offset) => {
    if (counter === undefined) {
      counter = new LineCounter();
      counter.addNewLine(0);
      for (const { index } of text.matchAll(/\n/g)) counter.addNewLine(index + 1);
    }
    return counter.linePos(offset).line;
  };
}

/** Detects the byte order mark with which Windows saves UTF-16. */
export const encodingOf = ([first, second]: Uint8Array): string =>
  first === 0xff && second === 0xfe ? 'utf-16le' : first === 0xfe && second === 0xff ? 'utf-16be' : 'utf-8';

function decoded(bytes: Uint8Array, where: string): string {
  const encoding = encodingOf(bytes);
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch (cause) {
    const lines = new TextDecoder(encoding).decode(bytes).split('\n');
    const at = lines.findIndex((line) => line.includes('\uFFFD'));
    const issue = { path: `line ${at + 1}`, value: lines[at], expected: 'text in UTF-8' };
    throw new InvalidInput(where, [issue], { cause });
  }
}

/** A text with more stray tokens than this is not YAML, and the rest of it is not read. */
const MAX_ERRORS = 100;

/** Parses one lexeme at a time, so that it can stop early in a text that is not YAML. */
function tokensOf(text: string, refuse: Refuse): CST.Token[] {
  const parser = new Parser();
  const tokens: CST.Token[] = [];
  let errors = 0;
  const lexemes = tokenizeYamlWithinLimits(text, (limit, at) =>
    refuse([{ at, expected: LIMIT_MESSAGES[limit] }]),
  );
  for (const lexeme of lexemes) {
    const at = parser.offset;
    for (const token of parser.next(lexeme)) {
      tokens.push(token);
      if (token.type === 'error' && ++errors > MAX_ERRORS) return tokens;
    }
    // The stack also holds the document and a scalar. `Tree` checks the limit exactly.
    if (parser.stack.length > USER_INPUT_LIMITS.nesting + 2)
      throw refuse([{ at, expected: LIMIT_MESSAGES.nesting }]);
  }
  return [...tokens, ...parser.end()];
}

/** True for a YAML document that contains only comments, such as the one after a trailing `---`. */
const isEmpty = ({ contents }: Document.Parsed): boolean =>
  contents === null || (isScalar(contents) && contents.value === null && contents.source === '');

const ONE_DOCUMENT = 'one document: YAML without a second "---"';

const EXPECTED: Readonly<Record<string, string>> = {
  TAB_AS_INDENT: 'YAML indented by spaces, not by tabs',
  TAG_RESOLVE_FAILED: 'YAML without custom tags, such as "!include"; text that begins with "!" needs quotes',
};

const syntaxProblems = ({ errors, warnings }: Document.Parsed): Problem[] =>
  [...errors, ...warnings].map(({ code, message, pos }) => ({
    at: pos[0],
    expected: EXPECTED[code] ?? `YAML (${message})`,
  }));

/**
 * Finds a no-break space after a key or in indentation. It is the likely cause of errors that are reported lines later.
 */
function noBreakSpaceIn(text: string): Problem[] {
  const at = text.search(/^ *(- )?([\w.-]+:|-)?\u00A0/m);
  return at < 0 ? [] : [{ at, expected: 'an ordinary space' }];
}

const offsetOf = (node: unknown): number => (node as Node | null)?.range?.[0] ?? 0;
const isMerge = ({ key }: Pair): boolean => isScalar(key) && key.type === 'PLAIN' && key.source === '<<';

/**
 * The nodes of a file. `add` resolves aliases and merges and measures the result without expanding it; `value` expands
 * it.
 */
class Tree {
  /** Constructs that are valid YAML, but not allowed in our files. */
  readonly problems: Problem[] = [];
  readonly #anchors = new Map<string, Node>();
  readonly #targets = new Map<unknown, Node>();
  /** The sizes of anchored nodes, once they are complete. */
  readonly #sizes = new Map<Node, ExpandedNodeSize>();
  readonly #fields = new Map<unknown, ReadonlyMap<string, Pair>>();
  readonly #refuse: Refuse;
  readonly #hasSchema: boolean;
  /** Set for an inline document. */
  readonly #inline: OnFraction | undefined;
  #values = 0;
  #characters = 0;

  constructor(refuse: Refuse, hasSchema: boolean, inline: OnFraction | undefined) {
    this.#refuse = refuse;
    this.#hasSchema = hasSchema;
    this.#inline = inline;
  }

  /** Resolves the aliases of one YAML document and checks its size against the limits. */
  add(contents: unknown): void {
    this.#anchors.clear();
    this.#visit(contents);
  }

  value(written: unknown, schemas: readonly Schema[]): unknown {
    return readWrittenForms(schemas, this.#expand(written, schemas));
  }

  #expand(written: unknown, schemas: readonly Schema[]): unknown {
    const node = this.#resolved(written);
    if (isScalar(node)) {
      const value = coerceScalar(schemas, node.value, node.source ?? '');
      if (!this.#inline || typeof node.value !== 'number' || typeof value !== 'string') return value;
      if (Math.abs(node.value) > Number.MAX_SAFE_INTEGER) return node.value;
      if (!Number.isInteger(node.value)) this.#inline(value);
      return value;
    }
    if (isSeq(node)) {
      const entry = childSchemas(schemas, 0);
      const list = node.items.map((item) => this.value(item, entry));
      for (const [at, item] of node.items.entries()) this.#keepSource(list, at, list[at], item);
      return list;
    }
    const fields = this.#fields.get(node);
    if (fields === undefined) return null;
    const entries = [...fields].map(([key, pair]) => {
      const field = childSchemas(schemas, key);
      const value = this.value(pair.value, field);
      // Programs write null for a field that they have not set.
      if (value === null && !this.#inline && isAmbiguousIfEmpty(field, key)) return [key, null] as const;
      return [key, coerceField(field, key, value)] as const;
    });
    const map = Object.fromEntries(entries.filter(([, value]) => value !== undefined));
    for (const [key, value] of entries) this.#keepSource(map, key, value, fields.get(key)?.value);
    return map;
  }

  /** Where the key or list entry at a path begins, or else the nearest one above it that exists. */
  offsetOfPath(written: unknown, path: string, fallback = offsetOf(written)): number {
    const node = this.#resolved(written);
    const [entry, index] = /^\[(\d+)\]\.?/.exec(path) ?? [];
    if (isSeq(node) && entry !== undefined) {
      const item = node.items[Number(index)];
      return item ? this.offsetOfPath(item, path.slice(entry.length), offsetOf(item)) : fallback;
    }
    // A key can contain dots, so the longest one that exists is tried first.
    for (const { index: end } of [...path.slice(0, 1_000).matchAll(/[.[]|$/g)].toReversed()) {
      const pair = this.#fields.get(node)?.get(path.slice(0, end));
      if (pair) return this.offsetOfPath(pair.value, path.slice(end).replace(/^\./, ''), offsetOf(pair.key));
    }
    return fallback;
  }

  #keepSource(holder: object, key: PropertyKey, value: unknown, written: unknown): void {
    const node = this.#resolved(written);
    if (!isScalar(node) || node.source === undefined || typeof value === 'string') return;
    if (value === null || JSON.stringify(value) !== node.source)
      rememberYamlSourceText(holder, key, node.source);
  }

  #resolved(node: unknown): unknown {
    return isAlias(node) ? this.#targets.get(node) : node;
  }

  #report(node: unknown, expected: string): void {
    this.problems.push({ at: offsetOf(node), expected });
  }

  /** @returns how many levels of lists and maps the node has */
  #visit(node: unknown): number {
    if (isAlias(node)) {
      const target = this.#anchors.get(node.source);
      const size = target && this.#sizes.get(target);
      if (target === undefined)
        this.#report(node, `an anchor "&${node.source}" further up; text that begins with "*" needs quotes`);
      else if (size === undefined) this.#report(node, 'an alias outside the node that it refers to');
      else this.#targets.set(node, target);
      this.#count(node, size?.values ?? 0, size?.characters ?? 0);
      return size?.depth ?? 0;
    }
    if (!isScalar(node) && !isMap(node) && !isSeq(node)) return 0;
    const values = this.#values;
    const characters = this.#characters;
    if (node.anchor) this.#anchors.set(node.anchor, node);
    this.#count(node, 1, isScalar(node) ? (node.source?.length ?? 0) : 0);
    const depth = isScalar(node) ? 0 : 1 + (isMap(node) ? this.#visitMap(node) : this.#visitAll(node.items));
    this.#within(node, 'nesting', depth);
    if (!isScalar(node)) this.#within(node, 'entries', this.#fields.get(node)?.size ?? node.items.length);
    if (node.anchor)
      this.#sizes.set(node, {
        values: this.#values - values,
        characters: this.#characters - characters,
        depth,
      });
    return depth;
  }

  #visitAll(nodes: readonly unknown[]): number {
    return nodes.reduce<number>((depth, node) => Math.max(depth, this.#visit(node)), 0);
  }

  #visitMap(map: YAMLMap): number {
    const fields = new Map<string, Pair>();
    const own = new Set<string>();
    let depth = 0;
    for (const pair of map.items) {
      const below = this.#visitAll([pair.key, pair.value]);
      depth = Math.max(depth, isMerge(pair) ? below - (isSeq(pair.value) ? 2 : 1) : below);
      const key = this.#keyOf(pair);
      // A repeated merge key is rejected too, because YAML parsers disagree on which merge wins.
      if (own.has(key))
        this.#report(
          pair.key,
          isMerge(pair)
            ? 'only one "<<" key; to merge several maps, use a list: "<<: [*a, *b]"'
            : 'each key once',
        );
      own.add(key);
      if (isMerge(pair)) this.#merge(pair, fields);
      else fields.set(key, pair);
    }
    this.#fields.set(map, fields);
    return depth;
  }

  /** Returns a map key as the text that was written, so that `1.10` does not become "1.1". */
  #keyOf({ key }: Pair): string {
    const node = this.#resolved(key);
    const text = isScalar(node) && (node.source !== '' || node.value !== null) ? node.source : undefined;
    if (text === undefined)
      this.#report(key, 'a key that is text, in quotes if YAML could read it as another type');
    if (text === '__proto__' && this.#hasSchema) this.#report(key, RESERVED_KEY_MESSAGE);
    return text ?? '';
  }

  #merge({ key, value }: Pair, fields: Map<string, Pair>): void {
    const merged = this.#resolved(value);
    for (const source of isSeq(merged) ? merged.items.map((item) => this.#resolved(item)) : [merged]) {
      // An alias without an anchor has been reported already.
      if (source !== undefined && !isMap(source))
        this.#report(key, 'an alias of a map, or a list of such aliases, after "<<"');
      for (const [name, item] of this.#fields.get(source) ?? [])
        if (!fields.has(name)) fields.set(name, item);
    }
  }

  #count(node: unknown, values: number, characters: number): void {
    this.#values += values;
    this.#characters += characters;
    this.#within(node, 'expandedValues', this.#values);
    this.#within(node, 'expandedCharacters', this.#characters);
  }

  #within(node: unknown, limit: keyof typeof USER_INPUT_LIMITS, amount: number): void {
    if (amount > USER_INPUT_LIMITS[limit])
      throw this.#refuse([{ at: offsetOf(node), expected: LIMIT_MESSAGES[limit] }]);
  }
}

/** Converts problems to input issues, at most one per line: further problems in a line usually follow from the first. */
function issuesOf(problems: readonly Problem[], text: string): InputIssue[] {
  const issues: InputIssue[] = [];
  let line = 0;
  let end = -1;
  for (const { at, expected } of problems.toSorted((a, b) => a.at - b.at)) {
    if (at <= end || end === text.length) continue;
    let start = 0;
    while (at > end && end < text.length) {
      line += 1;
      start = end + 1;
      end = text.indexOf('\n', start);
      if (end < 0) end = text.length;
    }
    const written = text.slice(start, Math.min(end, start + 1_000));
    const invisible = invisibleCharacterIn(written);
    issues.push({
      path: `line ${line}`,
      value: written.trim(),
      expected: invisible === undefined ? expected : `${expected}; the line has ${invisible}`,
    });
  }
  return issues;
}
