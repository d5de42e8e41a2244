/** What a machine writes while it boots: its EC2 console output, and the log of its join agent. */
import { OPERATIONS_FOLDER, operationFolder } from '../store/operation-text.ts';
import { redactUrls } from '../text/url-credentials.ts';
import type { LogLine } from './logs.ts';

export interface SavedConsole {
  readonly zone: string;
  readonly machine: string;
  readonly instanceId: string;
}

/** Where a rollback saves the console output of an instance. It is deleted with the operation's record. */
export const savedConsoleKey = (operation: string, { zone, machine, instanceId }: SavedConsole): string =>
  `${operationFolder(operation)}console.${zone}.${machine}.${instanceId}.txt`;

/** Returns undefined for any other key. */
export function parseSavedConsoleKey(key: string): SavedConsole | undefined {
  const [, zone, machine = '', instanceId = ''] =
    /\/console\.([^./]+)\.([^./]+)\.([^./]+)\.txt$/.exec(key) ?? [];
  return zone === undefined || !key.startsWith(OPERATIONS_FOLDER) ? undefined : { zone, machine, instanceId };
}

/** A key that was cut off has no end marker, so everything after its start is masked. */
const PRIVATE_KEY = /-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*PRIVATE KEY-----|$)/gs;
const BEARER_TOKEN = /\b(Bearer )[\w.~+/=-]{16,}/g;

/** Masks private keys, bearer tokens and credentials in URLs. */
export const redactBootLog = (text: string): string =>
  redactUrls(text.replace(PRIVATE_KEY, '*** private key ***').replace(BEARER_TOKEN, '$1***'));

/** Parses a line of the join log: a timestamp, a space and the text. A line without a timestamp has the time of the line before it. */
export function parseJoinLog(lines: readonly string[]): LogLine[] {
  let at = '';
  return lines.map((line) => {
    const [, time = at, text = line] = /^(\d{4}-\d\d-\d\dT[\d:.]+Z) (.*)$/s.exec(line) ?? [];
    at = time;
    return { from: 'join', at, text };
  });
}

/**
 * Returns the lines that a log has gained between two reads. Both logs drop their oldest lines as they grow, and EC2
 * cuts the first line in the middle. If the reads do not overlap, as after a reboot, every line is new.
 */
export function linesAddedSince(before: readonly string[], now: readonly string[]): readonly string[] {
  for (let dropped = 0; dropped < before.length; dropped++) {
    const kept = before.length - dropped;
    if (kept > now.length) continue;
    const isSame = (line: string, at: number): boolean =>
      at === 0 && kept > 1 ? line.endsWith(now[0] ?? '') : line === now[at];
    if (before.slice(dropped).every(isSame)) return now.slice(kept);
  }
  return now;
}
