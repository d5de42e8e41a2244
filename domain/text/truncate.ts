/** A text of at most so many characters, never ending within one that takes two. */
export const cut = (text: string, most: number): string =>
  text.length > most ? `${text.slice(0, most - 1).replace(/[\ud800-\udbff]$/, '')}…` : text;

/** The first of some lines, each cut, and how many more there are. */
export function cutLines(
  all: readonly string[],
  most: { readonly lines: number; readonly characters: number },
): string[] {
  const named = all.slice(0, most.lines).map((line) => cut(line, most.characters));
  return all.length > most.lines ? [...named, `and ${all.length - most.lines} more`] : named;
}
