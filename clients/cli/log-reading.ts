/** What commands that show logs have in common: the way to where they lie, and how lines are shown. */
import { EXIT, type ExitCode } from '../../connections/errors.ts';
import { lastLines, type LogLine, type LogWish } from '../../domain/logs.ts';
import type { Entry } from '../access/pass.ts';
import type { Output } from '../terminal/output.ts';
import { printable, printableMessage } from '../../domain/printable.ts';

export interface Reading {
  /** This end of the tunnel. */
  readonly address: string;
  readonly entry: Entry;
  /** Aborted when no more is wanted, or the way is cut. */
  readonly signal: AbortSignal;
  /** Says why lines are missing; the command fails then. */
  readonly problem: (text: string) => void;
}

/**
 * Opens a way into a zone for as long as something is read there.
 *
 * @param port of the border; the API server without it
 */
export async function readThroughTunnel(
  output: Output,
  zone: string,
  port: number | undefined,
  read: (reading: Reading) => Promise<void>,
): Promise<ExitCode> {
  const { withSsh } = await import('../access/ssh.ts');
  const { freePort } = await import('../access/free-port.ts');
  const { openTunnel } = await import('../access/tunnel.ts');
  const { untilTold } = await import('../until-told.ts');
  const { LOG_BORDER } = await import('../../domain/machines/kept-logs.ts');
  // Who may not do everything reaches the API server alone.
  return withSsh(zone, port === undefined ? undefined : LOG_BORDER, async (way) => {
    const { address, ended, close } = await openTunnel(way, port, await freePort());
    const over = new AbortController();
    let exitCode: ExitCode = EXIT.done;
    const problem = (text: string) => {
      exitCode = EXIT.failed;
      output.progress(text);
    };
    // Whoever ends it cuts the way to the zone, too: that is no failure then.
    void untilTold().then(() => over.abort());
    void ended.then(() => {
      if (!over.signal.aborted) problem('The way to the zone was cut: lines are missing');
      over.abort();
    });
    try {
      await read({ address, entry: way.entry, signal: over.signal, problem });
      return exitCode;
    } finally {
      over.abort();
      close();
    }
  });
}

/** Lines as they come where there is no end of them, else in the order in which they were written. */
export async function showLines(
  output: Output,
  zone: string,
  wish: LogWish,
  read: (heard: (line: LogLine) => void) => Promise<void>,
): Promise<void> {
  const lines: LogLine[] = [];
  const isLive = wish.follow === true && !output.json;
  await read((line) => (isLive ? output.line(textOf(line)) : void lines.push(line)));
  if (isLive) return;
  const wanted = wish.follow ? undefined : lastLines(wish);
  const from = Math.max(0, lines.length - (wanted ?? Infinity));
  const shown = lines.toSorted((a, b) => a.at.localeCompare(b.at)).slice(from);
  output.result({ format: 'logs/1', zone, lines: shown }, shown.map(textOf).join('\n'));
}

/** An entry of the journal can have several lines, and a program may end its lines with CR LF. */
const textOf = ({ at, from, text }: LogLine): string =>
  `${at.slice(0, 19)} ${printable(from)}  ${printableMessage(text.replace(/\r$/, ''))}`;
