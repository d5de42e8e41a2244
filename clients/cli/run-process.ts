import { isTracingEnabled } from '../../connections/traced.ts';
import { handleClosedPipes } from '../terminal/closed-pipes.ts';
import { createOutput } from '../terminal/output.ts';
import { buildProgram } from './program.ts';
import { runCommand } from './run.ts';
import { SERVER_COMMANDS } from './servers/servers.ts';

/** Runs this process's command line and sets its exit code. This is also the entry point of the CLI's bundle. */
export async function runCliProcess(): Promise<void> {
  const args = process.argv.slice(2);
  const isServer = SERVER_COMMANDS.includes(args.find((arg) => !arg.startsWith('-')) ?? '');
  handleClosedPipes();
  const program = buildProgram();
  // What follows `--` belongs to another program.
  const ownArgs = args.includes('--') ? args.slice(0, args.indexOf('--')) : args;
  const run = () => runCommand(program, args, createOutput({ json: ownArgs.includes('--json') }));
  process.exitCode =
    isTracingEnabled() && !isServer
      ? await (await import('./traced.ts')).runCommandWithTracing(program, args, run)
      : await run();
  // Open connections and pollers would keep a failed server alive, and its supervisor would not restart it.
  if (process.exitCode !== 0 && isServer) process.exit();
}
