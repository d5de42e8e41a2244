/** Runs a command inside an OpenTelemetry span. Loaded only if tracing is enabled. */
import type { Command } from 'commander';
import type { ExitCode } from '../../connections/errors.ts';
import { markSpanFailed, inSpan, startTracing } from '../../connections/tracing.ts';

/** Export timeout in milliseconds, so that an unreachable collector delays the exit only briefly. */
const EXPORT_TIMEOUT_MS = '2000';
/** Subcommands that run a server. They get no root span, because the requests that they serve are unrelated. */
const SERVING = ['serve', 'dashboard'];

export async function runCommandWithTracing(
  program: Command,
  args: readonly string[],
  run: () => Promise<ExitCode>,
): Promise<ExitCode> {
  process.env['OTEL_EXPORTER_OTLP_TIMEOUT'] ??= EXPORT_TIMEOUT_MS;
  const stop = await startTracing('zonewright');
  try {
    if (SERVING.some((verb) => args.includes(verb))) return await run();
    return await inSpan('zonewright', {}, async (span) => {
      // Name the span after the command, without its arguments.
      program.hook('preAction', (_program, verb) => void span.updateName(pathOf(verb)));
      const code = await run();
      span.setAttribute('process.exit.code', code);
      if (code !== 0) markSpanFailed(span, `The command exited with ${code}`);
      return code;
    });
  } finally {
    await stop();
  }
}

const pathOf = (command: Command): string =>
  command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`;
