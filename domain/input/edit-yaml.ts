/** Changes one value in a user's YAML or JSON, and leaves the rest of the text as it was written. */
import { isMap, isNode, isScalar, isSeq, parseAllDocuments, stringify } from 'yaml';
import type { Document, Node, Pair, YAMLMap, YAMLSeq } from 'yaml';
import { isEqualJson } from '../hash.ts';
import { valueAt } from '../unknown-values.ts';

type Path = readonly string[];

/**
 * @param value `undefined` removes the key
 * @throws {Error} if another value would change too, for example through an alias
 */
export function setInYaml(text: string, path: Path, value: unknown): string {
  const root = documentOf(text).contents;
  if (!isMap(root)) throw new Error('the file has no keys');
  const present = valueAt(valuesOf(text, 'core'), path);
  if (value !== undefined && isEqualJson(present ?? null, value)) return text;
  const edited =
    editEachKey(text, root.getIn(path), path, value) ??
    editMap(text, root, path, value, addedItems(present, value));
  // Read as text, `007` differs from `7`.
  const [before, after] = [text, edited].map((one) => withoutPath(valuesOf(one, 'failsafe'), path));
  if (
    !isEqualJson(before, after) ||
    !isEqualJson(valueAt(valuesOf(edited, 'core'), path) ?? null, value ?? null)
  )
    throw new Error('that would change other values too, through a YAML alias or merge key');
  return edited;
}

function documentOf(text: string, schema = 'core'): Document.Parsed {
  // YAML allows a lone carriage return as a line end; the parser does not.
  const all = [...parseAllDocuments(text.replaceAll(/\r(?!\n)/g, '\n'), { schema, merge: true })];
  const [error] = all.flatMap(({ errors }) => errors);
  const found = all.find(({ contents }) => isMap(contents)) ?? all[0];
  if (error || !found) throw error ?? new Error('the file is empty');
  return found;
}

/** The copy shares no object between an anchor and its aliases. */
const valuesOf = (text: string, schema: string): unknown =>
  JSON.parse(JSON.stringify(documentOf(text, schema).toJS({ maxAliasCount: -1 })));

const fieldsOf = (value: unknown): Record<string, unknown> => (typeof value === 'object' ? { ...value } : {});

function withoutPath(values: unknown, [key, ...rest]: Path): unknown {
  return key === undefined ? null : { ...fieldsOf(values), [key]: withoutPath(fieldsOf(values)[key], rest) };
}

const startOf = (node: unknown): number => (node as Node).range![0];

/** Where the text of a value ends, without the comments and empty lines after it. */
function endOf(text: string, node: unknown): number {
  if (!isNode(node)) return endOf(text, (node as Pair).value ?? (node as Pair).key);
  if ((isMap(node) || isSeq(node)) && !node.flow) return endOf(text, node.items.at(-1));
  const before = text.slice(0, node.range![1]);
  const isBlock = isScalar(node) && node.type?.startsWith('BLOCK');
  return (isBlock ? before.replace(/(\r\n|\r|\n)$/, '') : before.trimEnd()).length;
}

const lineStartOf = (text: string, at: number): number => text.slice(0, at).search(/[^\r\n\uFEFF]*$/);
const lineEndOf = (text: string, at: number): number => at + text.slice(at).search(/[\r\n]|$/);
const splice = (text: string, from: number, to: number, insert = ''): string =>
  text.slice(0, from) + insert + text.slice(to);

/** A line break of the file, and the indentation of the node at this offset. */
const newLineAt = (text: string, at: number): string =>
  (/\r\n|\r|\n/.exec(text)?.[0] ?? '\n') + ' '.repeat(at - lineStartOf(text, at));

const ONE_LINE = { lineWidth: 0, blockQuote: false, doubleQuotedAsJSON: true, aliasDuplicateObjects: false };

/** Within braces it writes JSON, so that a JSON file stays one. */
function pairText(text: string, map: YAMLMap, key: string, value: unknown): string {
  if (map.flow) return `${JSON.stringify(key)}: ${JSON.stringify(value)}`;
  const lines = yamlText({ [key]: value }).split('\n');
  return lines.join(newLineAt(text, startOf(map.items[0]?.key)));
}

const yamlText = (value: unknown): string => stringify(value, { ...ONE_LINE, singleQuote: false }).trimEnd();

/** Keeps the comments of a section. Returns `undefined` unless both the old and the new value have keys, and no merge key. */
function editEachKey(text: string, node: unknown, path: Path, value: unknown): string | undefined {
  const fields = Array.isArray(value) ? {} : fieldsOf(value);
  const keys = isMap(node) ? node.items.map(({ key }) => (isScalar(key) && key.source) || '<<') : [];
  if (keys.length === 0 || keys.includes('<<') || Object.keys(fields).length === 0) return undefined;
  // From the end, so that an alias is removed before its anchor.
  return [...new Set([...Object.keys(fields), ...keys.toReversed()])].reduce(
    (edited, key) => setInYaml(edited, [...path, key], fields[key]),
    text,
  );
}

function editMap(
  text: string,
  map: YAMLMap,
  [key = '', ...rest]: Path,
  value: unknown,
  added?: unknown[],
): string {
  const pair = map.items.find((one) => isScalar(one.key) && one.key.source === key);
  if (rest.length > 0 && isMap(pair?.value)) return editMap(text, pair.value, rest, value, added);
  if (value === undefined) return pair && rest.length === 0 ? removePair(text, map, pair) : text;
  if (added && rest.length === 0 && isSeq(pair?.value)) return appendItems(text, pair.value, added);
  const nested = rest.reduceRight((inner, name) => ({ [name]: inner }), value);
  const written = pairText(text, map, key, nested);
  if (pair) return splice(text, startOf(pair.key), endOf(text, pair), written);
  return map.flow
    ? appendInFlow(text, map, written)
    : appendLine(text, map, startOf(map.items[0]?.key), written);
}

/** Returns `undefined` unless the new list begins with the old one, whose comments then stay. */
function addedItems(list: unknown, value: unknown): unknown[] | undefined {
  const isKept = Array.isArray(list) && Array.isArray(value) && list.every((item, at) => item === value[at]);
  return isKept && value.every((item) => typeof item === 'string') ? value.slice(list.length) : undefined;
}

function appendItems(text: string, list: YAMLSeq, items: readonly unknown[]): string {
  if (items.length === 0) return text;
  if (list.flow) return appendInFlow(text, list, items.map((item) => JSON.stringify(item)).join(', '));
  const lines = items.map((item) => `- ${yamlText(item)}`);
  return appendLine(text, list, startOf(list), lines.join(newLineAt(text, startOf(list))));
}

function appendInFlow(text: string, node: YAMLMap | YAMLSeq, written: string): string {
  const last: unknown = node.items.at(-1);
  const at = last ? endOf(text, last) : startOf(node) + 1;
  return splice(text, at, at, last ? `${text[at - 1] === ':' ? ' ' : ''}, ${written}` : written);
}

function appendLine(text: string, node: YAMLMap | YAMLSeq, firstItemAt: number, written: string): string {
  const at = lineEndOf(text, endOf(text, node));
  return splice(text, at, at, newLineAt(text, firstItemAt) + written);
}

function removePair(text: string, map: YAMLMap, pair: Pair): string {
  const from = startOf(pair.key);
  const to = endOf(text, pair);
  const at = map.items.indexOf(pair);
  const previous = map.items[at - 1];
  const next = map.items[at + 1];
  if (!previous && !next && !map.flow) return splice(text, from, to, '{}');
  if (map.flow && next) return splice(text, from, startOf(next.key));
  if (map.flow)
    return splice(text, previous ? endOf(text, previous) : from, previous ? to : endOf(text, map) - 1);
  const end = lineEndOf(text, to);
  return splice(text, lineStartOf(text, from), end + (text.startsWith('\r\n', end) ? 2 : 1));
}
