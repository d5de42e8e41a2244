/** Runs one command line, and turns any error into a message, a JSON document and an exit code. */
import { CommanderError, type Command } from 'commander';
import { EXIT, type ExitCode } from '../../connections/errors.ts';
import { withJoinedChartVersion } from './service/chart-options.ts';
import { reportError } from '../terminal/failures.ts';
import { withRedirectedOutput, type Output } from '../terminal/output.ts';

/** The command and all its subcommands, recursively. */
export const flattenCommands = (command: Command): Command[] => [
  command,
  ...command.commands.flatMap(flattenCommands),
];

export async function runCommand(
  program: Command,
  args: readonly string[],
  output: Output,
): Promise<ExitCode> {
  const before = process.exitCode;
  for (const command of flattenCommands(program)) {
    command.configureOutput({
      writeOut: (text) => output.result({ format: 'text/1', text }, text),
      writeErr: (text) => output.progress(text),
    });
  }
  try {
    await withRedirectedOutput(output, () =>
      program.parseAsync(withJoinedChartVersion(args), { from: 'user' }),
    );
    return Number(process.exitCode ?? 0) as ExitCode;
  } catch (error) {
    if (!(error instanceof CommanderError)) return reportError(error, output) as ExitCode;
    // Commander also throws after printing the help or the version.
    return error.exitCode === 0 ? EXIT.done : reportUsageError(error, output);
  } finally {
    process.exitCode = before;
  }
}

/** Reports a usage error in the `--json` output only, because commander has already printed the message. */
function reportUsageError({ code, message }: CommanderError, output: Output): ExitCode {
  const text = code === 'commander.help' ? 'Missing subcommand' : message.replace(/^error: /, '');
  const error = { type: 'UsageError', message: text, exitCode: EXIT.usage, causes: [] };
  output.result({ format: 'error/1', error }, '');
  return EXIT.usage;
}
