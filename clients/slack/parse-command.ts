/** Splits the text typed after `/zonewright` into words, as a shell does for the CLI. */
import { ClientError } from '../../connections/errors.ts';
import { unescapeSlackText } from './text.ts';

/** Matches one word or quoted string of a command. Unlike in a shell, an apostrophe inside a word is plain text. */
const TOKEN = /(--[\w-]+=)?(?:"((?:[^"\\]|\\.)*)"|'([^']*)')|\S+/g;

/**
 * Splits a command at spaces, keeping quoted text together. Undoes Slack's automatic formatting: curly quotes, a dash
 * for two hyphens, links and entities.
 *
 * @throws {ClientError} for an unclosed quote
 */
export function splitSlashCommand(text: string): string[] {
  const plain = unescapeSlackText(text)
    .replaceAll(/[“”„]/g, '"')
    .replaceAll(/[‘’]/g, "'")
    .replaceAll(/(^|\s)[—–](?=\w)/g, '$1--');
  return [...plain.matchAll(TOKEN)].map(([all, option = '', double, single]) => {
    const quoted = double?.replaceAll(/\\(["\\])/g, '$1') ?? single;
    if (quoted !== undefined) return option + quoted;
    if (/^(--[\w-]+=)?["']/.test(all))
      throw new ClientError('usage', `Cannot read ${all}: its quote is never closed`);
    return all;
  });
}
