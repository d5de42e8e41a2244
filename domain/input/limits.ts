/**
 * Limits on what users write; docs/reference/files.md lists them. They apply where input enters, and never to stored documents or
 * to histories that are replayed.
 */
import type { InputIssue } from '../errors.ts';

export const USER_INPUT_LIMITS = {
  fileBytes: 4 * 2 ** 20,
  /** The maximum number of YAML tokens: keys, values, punctuation, comments and line ends. They drive memory use. */
  tokens: 500_000,
  /** The maximum number of YAML documents in a file. Empty ones count too, because each is costly to parse. */
  documents: 10_000,
  nesting: 64,
  /** The maximum number of entries in one list or map. */
  entries: 50_000,
  textLength: 1_000_000,
  /** The maximum number of keys and values in a file after all YAML aliases are expanded. */
  expandedValues: 2_000_000,
  expandedCharacters: 50_000_000,
  reasonLength: 10_000,
  /** The maximum length of an actor, environment, zone or bucket name in the input of an operation. */
  nameLength: 1_000,
} as const;

const count = (limit: number): string => String(limit).replaceAll(/\B(?=(\d{3})+$)/g, ',');

/** The "expected" text of an error, by the limit that was exceeded. */
export const LIMIT_MESSAGES: Readonly<Record<keyof typeof USER_INPUT_LIMITS, string>> = {
  fileBytes: `a file within the limit of ${USER_INPUT_LIMITS.fileBytes / 2 ** 20} MiB`,
  tokens: `a file within the limit of ${count(USER_INPUT_LIMITS.tokens)} YAML tokens (keys, values, punctuation, comments and line ends)`,
  documents: `a file within the limit of ${count(USER_INPUT_LIMITS.documents)} documents (separated by "---")`,
  nesting: `lists and maps nested within the limit of ${USER_INPUT_LIMITS.nesting} levels`,
  entries: `a list or map within the limit of ${count(USER_INPUT_LIMITS.entries)} entries`,
  textLength: `text within the limit of ${count(USER_INPUT_LIMITS.textLength)} characters`,
  expandedValues: `aliases that expand within the limit of ${count(USER_INPUT_LIMITS.expandedValues)} keys and values`,
  expandedCharacters: `aliases that expand within the limit of ${count(USER_INPUT_LIMITS.expandedCharacters)} characters`,
  reasonLength: `a reason within the limit of ${count(USER_INPUT_LIMITS.reasonLength)} characters`,
  nameLength: `a name within the limit of ${count(USER_INPUT_LIMITS.nameLength)} characters`,
};

const LIMIT_OF_FIELD = new Map<string, keyof typeof USER_INPUT_LIMITS>([
  ['reason', 'reasonLength'],
  ...['actor', 'actorName', 'environment', 'zone', 'bucket'].map((field) => [field, 'nameLength'] as const),
]);

/** The first value in a workflow's or an update's input that exceeds a limit, or that parsing would drop. */
export function inputLimitIssue(input: unknown): InputIssue | undefined {
  for (const [field, value] of Object.entries(input ?? {})) {
    const issue = limitIssue(value, field, LIMIT_OF_FIELD.get(field) ?? 'textLength', 1);
    if (issue !== undefined) return issue;
  }
  return undefined;
}

function limitIssue(
  value: unknown,
  path: string,
  textLimit: keyof typeof USER_INPUT_LIMITS,
  depth: number,
): InputIssue | undefined {
  // Report the size instead of the oversized value, because the error might be stored in a workflow history.
  const exceeded = (limit: keyof typeof USER_INPUT_LIMITS, size: string): InputIssue => ({
    path,
    value: size,
    source: size,
    expected: LIMIT_MESSAGES[limit],
  });
  if (typeof value === 'string')
    return value.length > USER_INPUT_LIMITS[textLimit]
      ? exceeded(textLimit, `${count(value.length)} characters`)
      : undefined;
  if (typeof value !== 'object' || value === null) return undefined;
  if (depth > USER_INPUT_LIMITS.nesting) return exceeded('nesting', `level ${depth}`);
  if (Object.hasOwn(value, '__proto__')) return { path, value: '__proto__', expected: RESERVED_KEY_MESSAGE };
  const entries = Object.entries(value);
  if (entries.length > USER_INPUT_LIMITS.entries)
    return exceeded('entries', `${count(entries.length)} entries`);
  for (const [key, inner] of entries) {
    const issue = limitIssue(
      inner,
      Array.isArray(value) ? `${path}[${key}]` : `${path}.${key}`,
      'textLength',
      depth + 1,
    );
    if (issue !== undefined) return issue;
  }
  return undefined;
}

/** The "expected" text of the error for a `__proto__` key, which zod would otherwise drop silently. */
export const RESERVED_KEY_MESSAGE = 'another key: "__proto__" is reserved';
