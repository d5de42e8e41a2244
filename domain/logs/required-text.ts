/**
 * Extracts the literal text that a line must contain to match a regular expression. A substring search is twenty times
 * faster than matching, and leaves few lines to match. Syntax: https://github.com/google/re2/wiki/Syntax
 */

/** A line must contain one string from each group: `(refused|lost) by \d+` gives `[['refused', 'lost'], [' by ']]`. */
export type RequiredSubstrings = readonly (readonly string[])[];

const TOKEN = new RegExp(
  [
    String.raw`\\(?<escaped>[^\w\s])`,
    String.raw`(?<any>\\[AbBdDsSwWz]|[.^$]|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]\\])*\])`,
    String.raw`(?<open>\((?:\?:|\?P?<\w+>|(?!\?)))`,
    String.raw`(?<close>\))`,
    String.raw`(?<or>\|)`,
    String.raw`(?<repeat>[*+?]|\{\d+(?:,\d*)?\})\??`,
    String.raw`(?<plain>[^\\()[|*+?.^$])`,
  ].join('|'),
  'gsu',
);

type Token = Readonly<
  Partial<Record<'escaped' | 'any' | 'open' | 'close' | 'or' | 'repeat' | 'plain', string>>
>;

/**
 * Returns the literal strings that a line must contain to match a regular expression. The list is empty if the pattern
 * cannot be analyzed, for example because it has flags.
 */
export function requiredSubstrings(pattern: string): RequiredSubstrings {
  const found = [...pattern.matchAll(TOKEN)];
  if (found.map(([text]) => text).join('') !== pattern) return [];
  return eitherOf(found.map(({ groups = {} }) => groups).toReversed());
}

/** Parses the `|` alternatives of a regex group. `left` is the stack of remaining tokens, with the next one on top. */
function eitherOf(left: Token[]): RequiredSubstrings {
  const alternatives = [allOf(left)];
  while (left.pop()?.or !== undefined) alternatives.push(allOf(left));
  if (alternatives.length === 1) return alternatives[0]!;
  const rarest = alternatives.map((needed) => needed.toSorted((a, b) => shortest(b) - shortest(a))[0]);
  return rarest.includes(undefined) ? [] : [rarest.flatMap((texts = []) => texts)];
}

const shortest = (texts: readonly string[]): number => Math.min(...texts.map(({ length }) => length));

function allOf(left: Token[]): RequiredSubstrings {
  const needed: (readonly string[])[] = [];
  let text = '';
  const endText = () => {
    if (text !== '') needed.push([text]);
    text = '';
  };
  for (
    let next = left.at(-1);
    next && next.or === undefined && next.close === undefined;
    next = left.at(-1)
  ) {
    left.pop();
    const { escaped, plain = escaped } = next;
    const group = next.open === undefined ? [] : eitherOf(left);
    const repeat = left.at(-1)?.repeat;
    if (repeat !== undefined) left.pop();
    const isNeeded = repeat === undefined || repeat === '+';
    if (plain !== undefined && isNeeded) text += plain;
    if (plain === undefined || repeat !== undefined) endText();
    if (isNeeded) needed.push(...group);
  }
  endText();
  return needed;
}
