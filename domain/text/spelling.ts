/** The candidate that is most like `word`, if one is near enough to be what was meant. */
export function nearestWord(word: string, candidates: Iterable<string>): string | undefined {
  const limit = word.length < 4 ? 1 : word.length < 8 ? 2 : 3;
  let nearest: string | undefined;
  let best = limit + 1;
  for (const candidate of candidates) {
    if (Math.abs(word.length - candidate.length) > limit) continue;
    const distance = editDistance(word.toLowerCase(), candidate.toLowerCase());
    if (distance < best) [nearest, best] = [candidate, distance];
  }
  return nearest;
}

/** The number of insertions, deletions, substitutions and adjacent swaps that turn `a` into `b`. */
function editDistance(a: string, b: string): number {
  let before = [] as number[];
  let row = Array.from({ length: b.length + 1 }, (_, at) => at);
  for (let i = 1; i <= a.length; i++) {
    const next = [i];
    for (let j = 1; j <= b.length; j++) {
      const change = row[j - 1]! + (a[i - 1] === b[j - 1] ? 0 : 1);
      const swapped = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1];
      next.push(Math.min(row[j]! + 1, next[j - 1]! + 1, change, swapped ? before[j - 2]! + 1 : Infinity));
    }
    [before, row] = [row, next];
  }
  return row[b.length]!;
}

/** Describes the first invisible character or unusual space in a text. Text copied from web pages often has them. */
export function invisibleCharacterIn(text: string): string | undefined {
  const [found] = /[\u00A0\u2000-\u200B\u202F\u205F\u2060\u3000]/.exec(text) ?? [];
  if (found === undefined) return undefined;
  const code = `U+${found.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')}`;
  const name = '\u00A0\u202F'.includes(found) ? 'a no-break space' : 'an invisible character';
  return `${name} (${code}), which YAML does not treat as a space: replace it with a normal space`;
}
