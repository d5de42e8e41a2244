/** Parses the text typed after `/zonewright`. */
import { ClientError, EXIT } from '../../connections/errors.ts';
import { unescapeSlackText } from './text.ts';

export interface ParsedCommand {
  readonly words: readonly string[];
  /** Option values, keyed by option name without `--`. An option without a value has the value "true". */
  readonly options: ReadonlyMap<string, string>;
}

/** Matches one word or quoted string of a command. Unlike in a shell, an apostrophe inside a word is plain text. */
const TOKEN = /(--[\w-]+=)?(?:"((?:[^"\\]|\\.)*)"|'([^']*)')|\S+/g;

/**
 * Splits a command at spaces, keeping quoted text together. Undoes Slack's automatic formatting: curly quotes, a dash
 * for two hyphens, links and entities.
 *
 * @throws {ClientError} for an unclosed quote
 */
export function parseSlashCommand(text: string): ParsedCommand {
  const plain = unescapeSlackText(text)
    .replaceAll(/[“”„]/g, '"')
    .replaceAll(/[‘’]/g, "'")
    .replaceAll(/(^|\s)[—–](?=\w)/g, '$1--');
  const words: string[] = [];
  const options = new Map<string, string>();
  let pendingOption: string | undefined;
  for (const [all, option = '', double, single] of plain.matchAll(TOKEN)) {
    const word = double?.replaceAll(/\\(["\\])/g, '$1') ?? single ?? all;
    if (double === undefined && single === undefined && /^(--[\w-]+=)?["']/.test(all)) {
      throw new ClientError(EXIT.usage, `Cannot read ${all}: its quote is never closed`);
    }
    if (all.startsWith('--')) {
      const [name = '', ...value] = (option + word).slice(2).split('=');
      options.set(name, value.length > 0 ? value.join('=') : 'true');
      pendingOption = value.length > 0 ? undefined : name;
    } else if (pendingOption !== undefined) {
      options.set(pendingOption, word);
      pendingOption = undefined;
    } else words.push(word);
  }
  return { words, options };
}
