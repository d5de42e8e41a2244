import { inspect } from 'node:util';
import { ClientError, EXIT } from '../connections/errors.ts';
import { InvalidInput } from '../domain/errors.ts';
import { reasonOf } from '../domain/failures/failure.ts';
import { CacheError } from '../toolchain/cache-folder.ts';
import { printableLines } from '../domain/text/printable.ts';

/**
 * Ends a server process that was started as a script. Bad flags, a bad context, an unwritable cache and an unreachable
 * Temporal are reported as the CLI reports them. Any other error is rethrown, so that Node prints its stack.
 */
export function exitWithError(error: unknown): never {
  if (!isSetupError(error)) throw error;
  const lines = [`error: ${error.message}`];
  if (error instanceof ClientError) {
    if (error.expectation !== undefined) lines.push(`  expected: ${error.expectation}`);
    if (error.cause instanceof Error) lines.push(`  because: ${reasonOf(error.cause).split('\n')[0]}`);
  }
  if (process.env['ZONEWRIGHT_DEBUG'] === '1') lines.push(inspect(error, { depth: 8 }));
  process.stderr.write(`${printableLines(lines.join('\n'))}\n`);
  process.exit(error instanceof ClientError ? error.exitCode : EXIT.usage);
}

function isSetupError(error: unknown): error is Error {
  if (error instanceof ClientError || error instanceof InvalidInput || error instanceof CacheError)
    return true;
  return error instanceof Error && 'code' in error && String(error.code).startsWith('ERR_PARSE_ARGS_');
}
