/** `zonewright temporal`: prepares the context's Temporal namespace, and serves its UI. */
import type { Connection } from '@temporalio/client';
import type { CliCommand } from '../shared/command.ts';
import { parseDuration } from '../shared/operation-options.ts';
import { ClientError, EXIT, type ExitCode } from '../../../connections/errors.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import { isLoopbackAddress } from '../../../domain/network/host-port.ts';
import { waitForShutdownSignal } from '../../shutdown-signal.ts';
import { integerParser } from '../shared/numbers.ts';

export function addTemporalCommands(program: CliCommand): void {
  const temporal = program.command('temporal').description('prepare a Temporal cluster, or open its UI');

  temporal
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

  temporal
    .command('ui')
    .option(
      '--port <port>',
      'local port (default: the port of "temporal.ui", so that links to operations work)',
      integerParser(0, 65_535, 'a port from 0 to 65535'),
    )
    .description("serve the control plane's Temporal UI on this computer, with your permissions")
    .example('temporal ui')
    .action(commandAction(serveUi));
}

async function serveUi(output: Output, { port }: { readonly port?: number }): Promise<void> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { payloadEncryption: _, ...context } = loadContext();
  const { awsIdentity, ui = '' } = context.temporal;
  if (!awsIdentity)
    throw new ClientError(
      'usage',
      `Cannot serve the Temporal UI: context "${context.name}" connects to Temporal directly`,
      {
        expectation: `a context from "zonewright context login --bucket"; with this context, open the URL in "temporal.ui"`,
      },
    );
  const { connectTemporal } = await import('../../../connections/temporal.ts');
  const { serveTemporalUi } = await import('../../access/temporal-ui.ts');
  const linked = URL.parse(ui);
  const linkedPort = linked && isLoopbackAddress(linked.host) ? Number(linked.port) : 0;
  const { connection } = await connectTemporal(context);
  try {
    const { server, url } = await serveTemporalUi(connection as Connection, port ?? linkedPort);
    output.result({ format: 'temporal-ui/1', url }, url);
    await waitForShutdownSignal();
    server.close();
    server.closeAllConnections();
  } finally {
    await connection.close();
  }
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
