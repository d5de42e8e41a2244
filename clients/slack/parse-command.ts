/** Splits the text typed after `/zonewright` into words, as a shell does for the CLI. */
import { ClientError } from '../../connections/errors.ts';
import { unescapeSlackText } from './text.ts';

/** Matches one word or quoted string of a command. Unlike in a shell, an apostrophe inside a word is plain text. */
const TOKEN = /(--[\w-]+=)?(?:"((?:[^"\\]|\\.)*)"|'([^']*)')|\S+/g;

/** Quoted text, which stays as it is, or text in Slack's marks for code, bold or italics. */
const FORMATTED = /(?<=^|[\s=])(?:"(?:[^"\\]|\\.)*"|'[^']*'|(```|`|[*_](?![\s*]|\/\d))(.+?)\1(?=\s|$))/gs;

const withoutMarks = (text: string): string =>
  text.replaceAll(FORMATTED, (all, _mark, inside?: string) =>
    inside === undefined ? all : withoutMarks(inside),
  );

/** What stands before a command that was copied from a terminal, the manual or a message. */
const PASTED_START = /^\s*(\$\s+)?((npx\s+|\/)?zonewright(\s+|$))?(op\s+(?=list|explain))?/;

/**
 * Splits a command at spaces, keeping quoted text together. Undoes Slack's automatic formatting: curly quotes, a dash
 * for two hyphens, links and entities. Also undoes the formatting of pasted text.
 *
 * @throws {ClientError} for an unclosed quote
 */
export function splitSlashCommand(text: string): string[] {
  const plain = unescapeSlackText(text)
    .replaceAll(/[“”„]/g, '"')
    .replaceAll(/[‘’]/g, "'")
    .replaceAll(/(^|\s)[—–](?=\w)/g, '$1--')
    .replaceAll(/[\u200B\u2060]|\\\r?\n/g, '');
  const command = withoutMarks(plain).replace(PASTED_START, '');
  return [...command.matchAll(TOKEN)].map(([all, option = '', double, single]) => {
    const quoted = double?.replaceAll(/\\(["\\])/g, '$1') ?? single;
    if (quoted !== undefined) return option + quoted;
    if (/^(--[\w-]+=)?["']/.test(all))
      throw new ClientError('usage', `Cannot read ${all}: its quote is never closed`);
    return all;
  });
}
