/** Reads a machine's systemd journal over SSH. */
import { spawn } from 'node:child_process';
import { ClientError } from '../../connections/errors.ts';
import { waitForShutdownSignal } from '../shutdown-signal.ts';
import { waitForExit } from './foreground.ts';
import { readStreamLines } from './lines.ts';
import { tailLength, type LogLine, type LogFilter } from '../../domain/logs/logs.ts';
import { quoteShellCommand, type SshAccess } from './ssh.ts';

export interface MachineLogOptions extends LogFilter {
  /** Read only this systemd unit, e.g. `kubelet`. */
  readonly unit?: string;
}

/** Builds the journalctl command: https://www.freedesktop.org/software/systemd/man/latest/journalctl.html */
const commandOf = (options: MachineLogOptions): string[] => [
  'journalctl',
  '--no-pager',
  '--quiet',
  '--output=json',
  '--output-fields=MESSAGE,SYSLOG_IDENTIFIER',
  `--lines=${tailLength(options) ?? 'all'}`,
  ...(options.unit === undefined ? [] : [`--unit=${options.unit}`]),
  ...(options.since === undefined ? [] : [`--since=-${Math.ceil(options.since / 1_000)}s`]),
  ...(options.grep === undefined ? [] : [`--grep=${options.grep}`, '--case-sensitive=yes']),
  ...(options.follow ? ['--follow'] : []),
];

/**
 * Streams a machine's journal to `onLine`.
 *
 * @throws {ClientError} if the journal cannot be read; ssh or journalctl has printed the reason to stderr
 */
export async function streamMachineLogs(
  { machine, sshArgs }: SshAccess,
  options: MachineLogOptions,
  onLine: (line: LogLine) => void,
): Promise<void> {
  const command = [...sshArgs, machine.machine, '--', quoteShellCommand(commandOf(options))];
  let isInterrupted = false;
  void waitForShutdownSignal().then(() => (isInterrupted = true));
  const child = spawn('ssh', command, { stdio: ['ignore', 'pipe', 'inherit'] });
  const read = async () => {
    for await (const line of readStreamLines(child.stdout)) onLine(entryOf(line));
  };
  const [code] = await Promise.all([waitForExit(child), read()]);
  // journalctl exits with 1 if nothing matches, which is not an error.
  if (code > 1 && !isInterrupted)
    throw new ClientError('failed', `Cannot read the systemd journal of "${machine.machine}"`);
}

interface JournalEntry {
  /** When the entry was logged, in microseconds since the Unix epoch. */
  readonly __REALTIME_TIMESTAMP: string;
  readonly SYSLOG_IDENTIFIER?: string;
  /** The log message: an array of bytes if it is not text, or null if it is too long. */
  readonly MESSAGE: string | readonly number[] | null;
}

function entryOf(line: string): LogLine {
  const {
    __REALTIME_TIMESTAMP: at,
    SYSLOG_IDENTIFIER: from = '',
    MESSAGE,
  } = JSON.parse(line) as JournalEntry;
  const text = typeof MESSAGE === 'string' ? MESSAGE : Buffer.from(MESSAGE ?? []).toString();
  return { from, at: new Date(Number(at) / 1_000).toISOString(), text };
}
