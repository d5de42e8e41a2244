/** Truncates text with an ellipsis, without splitting a surrogate pair. */
export const truncate = (text: string, max: number): string =>
  text.length > max ? `${text.slice(0, max - 1).replace(/[\ud800-\udbff]$/, '')}…` : text;

/** The first lines of a list, each truncated, followed by the number of lines left out. */
export function truncateLines(
  all: readonly string[],
  max: { readonly lines: number; readonly characters: number },
): string[] {
  const named = all.slice(0, max.lines).map((line) => truncate(line, max.characters));
  return all.length > max.lines ? [...named, `and ${all.length - max.lines} more`] : named;
}
