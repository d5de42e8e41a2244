/** `zonewright temporal setup`: prepares the context's Temporal namespace. */
import type { CliCommand } from '../shared/command.ts';
import { parseDuration } from '../shared/operation-options.ts';
import { EXIT, type ExitCode } from '../../../connections/errors.ts';
import { commandAction, type Output } from '../../terminal/output.ts';

export function addTemporalCommands(program: CliCommand): void {
  program
    .command('temporal')
    .description('prepare a Temporal cluster')
    .command('setup')
    .option(
      '--retention <duration>',
      'how long a new namespace keeps the histories of closed workflows (default: 30d)',
      parseDuration,
    )
    .description("register the context's namespace and the search attributes, if they are missing")
    .example('temporal setup')
    .example('temporal setup --retention 90d', 'Keep histories for 90 days')
    .action(commandAction(setUp));
}

async function setUp(output: Output, { retention }: { readonly retention?: number }): Promise<ExitCode> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { connectTemporal } = await import('../../../connections/temporal.ts');
  const { setUpTemporalNamespace } = await import('../../setup/temporal.ts');
  // No payload is read, and the payload keys might not exist yet.
  const { payloadEncryption: _, ...context } = loadContext();
  const client = await connectTemporal(context);
  try {
    const setup = await setUpTemporalNamespace(client, { retentionMs: retention });
    const { namespace, registered, addedSearchAttributes: added } = setup;
    const unchanged = retention === undefined ? '' : '; its retention was not changed';
    const lines = [
      registered ? `Registered namespace "${namespace}"` : `Namespace "${namespace}" exists${unchanged}`,
      added.length > 0 ? `Added search attributes: ${added.join(', ')}` : 'All search attributes exist',
    ];
    output.result({ format: 'temporal-setup/1', ...setup }, lines.join('\n'));
    return EXIT.done;
  } finally {
    await client.connection.close();
  }
}
