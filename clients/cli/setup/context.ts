/** `zonewright context`: selects the Temporal server, AWS account and zone store that other commands use. */
import { formatTable } from '../../../planning/text/table.ts';
import { commandAction } from '../../terminal/output.ts';
import type { CliCommand } from '../shared/command.ts';

export function addContextCommands(program: CliCommand): void {
  const context = program.command('context').description('select the Temporal server and AWS account to use');

  context
    .command('list')
    .description('list contexts')
    .example('context list')
    .action(
      commandAction(async (output) => {
        const { configHome, contextNames, currentContextName } =
          await import('../../../connections/contexts.ts');
        const current = currentContextName();
        const contexts = contextNames().map((name) => ({ name, current: name === current }));
        const rows = contexts.map(({ name, current: is }) => [is ? '*' : '', name]);
        const none = `No contexts yet: run "zonewright init" or "zonewright sandbox up", or add a file to "${configHome()}/contexts"`;
        output.result(
          { format: 'contexts/1', contexts },
          rows.length > 0 ? formatTable(['', 'name'], rows) : none,
        );
      }),
    );

  context
    .command('use')
    .argument('<context>', 'context name')
    .description('set the current context')
    .example('context use prod')
    .action(
      commandAction(async (output, name: string) => {
        const { useContext } = await import('../../../connections/contexts.ts');
        useContext(name);
        output.result({ format: 'used-context/1', name }, `Using context "${name}"`);
      }),
    );

  context
    .command('login')
    .argument(
      '[context]',
      "context name (default: the current context; with --bucket, the environment's name)",
    )
    .option(
      '--bucket <name>',
      'write a context for the control plane that uses this bucket, and make it the current one',
    )
    .option(
      '--region <region>',
      'AWS region of that bucket (default: ask S3, in the region of your AWS configuration)',
    )
    .description('obtain or refresh your AWS credentials, and show who you are and what you may do')
    .example('context login')
    .example('context login --bucket acme-zones', "Join your team's control plane")
    .action(
      commandAction(
        async (output, name: string | undefined, options: { bucket?: string; region?: string }) => {
          const { contextForLogin, logIn, loginText } = await import('../../access/login.ts');
          const context = await contextForLogin(name, options);
          if (options.bucket !== undefined)
            output.progress(`Wrote context "${context.name}", and made it the current one`);
          const login = await logIn(context);
          for (const warning of login.warnings) output.progress(`warning: ${warning}`);
          output.result({ format: 'login/1', ...login }, loginText(login, context));
        },
      ),
    );

  context
    .command('show')
    .argument('[context]', 'context name (default: the current context)')
    .description("print a context's settings, without credentials")
    .example('context show')
    .action(
      commandAction(async (output, name: string | undefined) => {
        const { loadContext } = await import('../../../connections/contexts.ts');
        const { stringify } = await import('yaml');
        const { aws, ...rest } = loadContext(name);
        // Never print credentials, not even the sandbox's.
        const { credentials: _secret, ...place } = aws;
        const shown = { ...rest, aws: place };
        output.result({ format: 'context/1', ...shown }, stringify(shown));
      }),
    );
}
