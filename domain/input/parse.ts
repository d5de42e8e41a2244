import type { z } from 'zod';
import { InvalidInput, type InputIssue } from '../errors.ts';
import { invisibleCharacterIn, nearestWord } from '../text/spelling.ts';
import { isRecord, valueAt } from '../unknown-values.ts';
import { knownKeys } from './known-keys.ts';
import { withLineNumbers } from './line-numbers.ts';
import { sourceTextOf } from './written-forms.ts';

/**
 * Validates input from a user or another program.
 *
 * @param what what is being read, for the message: `examples/zone.yaml`, `the input of CreateZone`
 * @throws {InvalidInput} naming each path, its value and what was expected
 */
export function parse<S extends z.ZodType>(schema: S, value: unknown, what: string): z.output<S> {
  const result = schema.safeParse(value);
  if (result.success) return result.data;
  const issues = result.error.issues.flatMap((issue) => describeIssue(issue, value, schema));
  throw withLineNumbers(new InvalidInput(what, issues), value);
}

/** The top-level keys that already have an issue. Cross-field rules skip them. */
export const invalidKeys = (issues: readonly { readonly path?: PropertyKey[] | undefined }[]) =>
  new Set(issues.flatMap(({ path = [] }) => path.slice(0, 1)));

/**
 * Refinement options that run a cross-field rule even if some fields are invalid, so the user sees all problems at
 * once.
 */
export const REFINE_EVEN_IF_INVALID = {
  when: ({ value }: { readonly value: unknown }) => isRecord(value),
};

function describeIssue(issue: z.core.$ZodIssue, root: unknown, schema: z.ZodType): InputIssue[] {
  const value = valueAt(root, issue.path);
  if (issue.code === 'unrecognized_keys') {
    const known = knownKeys(schema, issue.path);
    return issue.keys.map((key) => ({
      path: pathText([...issue.path, key]),
      value: (value as Record<string, unknown> | undefined)?.[key],
      expected: noSuchKey(key, known) + invisibleCause(key),
    }));
  }
  if (issue.code === 'invalid_union') {
    const inner = closestOption(issue.errors);
    // The union's message is more helpful than the message of a single literal option.
    const isLiteral = inner?.every(({ code, path }) => code === 'invalid_value' && path.length === 0);
    if (inner && !(isLiteral && issue.message !== 'Invalid input')) {
      return inner.flatMap((each) =>
        describeIssue({ ...each, path: [...issue.path, ...each.path] }, root, schema),
      );
    }
  }
  const key = issue.path.at(-1) ?? '';
  const source = sourceTextOf(valueAt(root, issue.path.slice(0, -1)), key);
  const cause =
    value === null ? nullCause(source) : invisibleCause(issue.code === 'invalid_key' ? key : value);
  return [
    {
      path: pathText(issue.path),
      value,
      ...(source === undefined ? {} : { source: source || '(empty)' }),
      expected: expectation(issue, value) + cause,
    },
  ];
}

/** Returns a hint that explains why a value was read as null. `source` is the value's text in the file. */
function nullCause(source: string | undefined): string {
  if (source === undefined) return '';
  return source === ''
    ? '; it has no value: write one ("" is empty text, [] an empty list, {} a section with its defaults), or remove it'
    : `; YAML reads ${source} as no value: put it in quotes if it is text`;
}

function invisibleCause(written: unknown): string {
  const invisible = typeof written === 'string' ? invisibleCharacterIn(written) : undefined;
  return invisible === undefined ? '' : `; it has ${invisible}`;
}

function noSuchKey(key: string, known: readonly string[]): string {
  const nearest = nearestWord(key, known);
  if (nearest !== undefined) return `no such key; did you mean "${nearest}"?`;
  return `no such key (is it misspelt?)${known.length > 0 ? `; known: ${known.join(', ')}` : ''}`;
}

/** The issues of the union option that came closest: one whose type matched, with the fewest issues. */
const closestOption = (errors: readonly (readonly z.core.$ZodIssue[])[]) =>
  errors
    .filter((issues) => !issues.some((issue) => issue.path.length === 0 && issue.code === 'invalid_type'))
    .toSorted((a, b) => a.length - b.length)[0];

/** Uses the schema's custom message if it has one, and otherwise rewords zod's default message. */
function expectation(issue: z.core.$ZodIssue, value?: unknown): string {
  if (!/^(Invalid |Too |Unrecognized )/.test(issue.message) && issue.message !== 'Invalid input') {
    return issue.message;
  }
  switch (issue.code) {
    case 'invalid_type':
      if (
        issue.expected === 'boolean' &&
        typeof value === 'string' &&
        Object.hasOwn(OLD_BOOLEANS, value.toLowerCase())
      )
        return `${OLD_BOOLEANS[value.toLowerCase()]}: "${value}" is text since YAML 1.2`;
      return TYPES[issue.expected] ?? `${article(issue.expected)} ${issue.expected}`;
    case 'invalid_value':
      return issue.values.map((value) => JSON.stringify(value)).join(' or ');
    case 'invalid_format':
      return FORMATS[issue.format] ?? issue.message;
    case 'invalid_union':
      return [...new Set(issue.errors.flat().map((one) => expectation(one)))].join(' or ') || issue.message;
    case 'invalid_key':
      return `a key that is ${issue.issues.map((one) => expectation(one)).join(' and ')}`;
    case 'too_small':
      return `at least ${issue.minimum}${UNITS[issue.origin] ?? ''}`;
    case 'too_big':
      return `at most ${issue.maximum}${UNITS[issue.origin] ?? ''}`;
    default:
      return issue.message;
  }
}

/** Words that YAML 1.1 took for true and false. */
const OLD_BOOLEANS: Readonly<Record<string, boolean>> = {
  yes: true,
  on: true,
  y: true,
  no: false,
  off: false,
  n: false,
};

const TYPES: Readonly<Record<string, string>> = {
  int: 'a whole number',
  boolean: 'true or false',
  array: 'a list',
  object: 'keys and values',
  record: 'keys and values',
};
const FORMATS: Readonly<Record<string, string>> = {
  cidrv4: 'an IPv4 range, e.g. "10.0.0.0/16"',
  ipv4: 'an IPv4 address, e.g. "10.0.0.1"',
  url: 'a URL',
  datetime: 'a time, e.g. "2030-01-31T12:00:00Z"',
};
const UNITS: Readonly<Record<string, string>> = { string: ' characters', array: ' entries' };

const article = (word: string): string => (/^[aeiou]/.test(word) ? 'an' : 'a');

const pathText = (path: readonly PropertyKey[]): string =>
  path.reduce<string>(
    (text, key) =>
      typeof key === 'number' ? `${text}[${key}]` : text ? `${text}.${String(key)}` : String(key),
    '',
  ) || '(whole)';

/**
 * Looks up a user-supplied key, ignoring inherited properties. `record[key]` would return a built-in function for
 * "constructor" or "toString".
 */
export const ownProperty = <T>(record: Readonly<Record<string, T>>, key: string): T | undefined =>
  Object.hasOwn(record, key) ? record[key] : undefined;
