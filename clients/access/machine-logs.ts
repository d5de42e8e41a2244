/** What the units of a machine write: its journal. */
import { spawn } from 'node:child_process';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { untilTold } from '../until-told.ts';
import { endOf } from './foreground.ts';
import { linesOf } from './lines.ts';
import { lastLines, type LogLine, type LogFilter } from '../../domain/logs/logs.ts';
import { shellLine, type Way } from './ssh.ts';

export interface MachineLogOptions extends LogFilter {
  /** `kubelet` */
  readonly unit?: string;
}

/** https://www.freedesktop.org/software/systemd/man/latest/journalctl.html */
const commandOf = (wish: MachineLogOptions): string[] => [
  'journalctl',
  '--no-pager',
  '--quiet',
  '--output=json',
  '--output-fields=MESSAGE,SYSLOG_IDENTIFIER',
  `--lines=${lastLines(wish) ?? 'all'}`,
  ...(wish.unit === undefined ? [] : [`--unit=${wish.unit}`]),
  ...(wish.since === undefined ? [] : [`--since=-${Math.ceil(wish.since / 1_000)}s`]),
  ...(wish.grep === undefined ? [] : [`--grep=${wish.grep}`, '--case-sensitive=yes']),
  ...(wish.follow ? ['--follow'] : []),
];

/** @throws {ClientError} when the machine cannot be read; ssh or the machine has said why */
export async function machineLogs(
  { machine, sshArgs }: Way,
  wish: MachineLogOptions,
  heard: (line: LogLine) => void,
): Promise<void> {
  const command = [...sshArgs, machine.machine, '--', shellLine(commandOf(wish))];
  let isTold = false;
  void untilTold().then(() => (isTold = true));
  const child = spawn('ssh', command, { stdio: ['ignore', 'pipe', 'inherit'] });
  const read = async () => {
    for await (const line of linesOf(child.stdout)) heard(entryOf(line));
  };
  const [code] = await Promise.all([endOf(child), read()]);
  // Journalctl ends with 1 where nothing matches, which is an answer.
  if (code > 1 && !isTold)
    throw new ClientError(EXIT.failed, `Cannot read the journal of "${machine.machine}"`);
}

interface Entry {
  /** Microseconds. */
  readonly __REALTIME_TIMESTAMP: string;
  readonly SYSLOG_IDENTIFIER?: string;
  /** Bytes where it is no text; null where it is too long. */
  readonly MESSAGE: string | readonly number[] | null;
}

function entryOf(line: string): LogLine {
  const { __REALTIME_TIMESTAMP: at, SYSLOG_IDENTIFIER: from = '', MESSAGE } = JSON.parse(line) as Entry;
  const text = typeof MESSAGE === 'string' ? MESSAGE : Buffer.from(MESSAGE ?? []).toString();
  return { from, at: new Date(Number(at) / 1_000).toISOString(), text };
}
