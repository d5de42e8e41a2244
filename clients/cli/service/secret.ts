/** `zonewright secret`: manages encrypted values that services receive as files. */
import { formatTable } from '../../../planning/text/table.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import type { CliCommand } from '../shared/command.ts';
import { warnUnreadableDocument } from '../../unreadable.ts';

const NAME = 'secret name, as listed under "secrets" in a service';

export function addSecretCommands(program: CliCommand): void {
  const secret = program.command('secret').description('manage the secrets that services use');

  secret
    .command('set')
    .argument('<secret>', NAME)
    .option(
      '--file <file>',
      'read the exact value from this file (default: stdin; a single line loses its newline)',
    )
    .description('encrypt and store a secret; the next "service apply" delivers it to services')
    .example('secret set database-password --file password.txt')
    .action(commandAction(set));

  secret
    .command('list')
    .description('list secrets, their versions and the services that use them (never values)')
    .example('secret list')
    .action(commandAction(list));

  secret
    .command('rm')
    .argument('<secret>', NAME)
    .option('--yes', 'do not ask for confirmation')
    .description('delete an unused secret and all its versions')
    .example('secret rm database-password')
    .action(commandAction(remove));
}

async function set(output: Output, name: string, { file }: { readonly file?: string }): Promise<void> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { readSecretValue } = await import('../../secrets/read-value.ts');
  const { setSecret } = await import('../../../planning/secrets/store.ts');
  const { currentUserIdentity } = await import('../../runs/actor.ts');
  const context = loadContext();
  const { version, setAt, setBy } = await setSecret(
    context,
    name,
    await readSecretValue(name, file),
    currentUserIdentity(),
  );
  output.result(
    { format: 'set-secret/1', name, version, setAt, setBy },
    `Stored ${name} as version ${version}; run "zonewright service apply" to deliver it to running services`,
  );
}

async function list(output: Output): Promise<void> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { readSecrets, listSecretNames } = await import('../../../planning/secrets/store.ts');
  const { findSecretConsumers } = await import('../../secrets/users.ts');
  const context = loadContext();
  const stored = await readSecrets(context, await listSecretNames(context), warnUnreadableDocument);
  const users = await findSecretConsumers(context, warnUnreadableDocument);
  const secrets = Object.entries(stored).map(([name, { values }]) => ({
    name,
    versions: values.map(({ version, setAt, setBy }) => ({ version, setAt, setBy })),
    usedBy: [...(users.get(name) ?? [])],
  }));
  const rows = secrets.map(({ name, versions, usedBy }) => {
    const { version = '', setAt = '', setBy = '' } = versions.at(-1) ?? {};
    return [name, version, setAt.slice(0, 19), setBy, usedBy.join(', ')];
  });
  output.result(
    { format: 'secrets/1', secrets },
    rows.length > 0
      ? formatTable(['secret', 'version', 'set (UTC)', 'by', 'used by'], rows)
      : 'No secrets; store one with "zonewright secret set"',
  );
}

async function remove(output: Output, name: string, { yes }: { readonly yes?: boolean }): Promise<void> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { assertSecretUnused } = await import('../../secrets/users.ts');
  const { removeSecret } = await import('../../../planning/secrets/store.ts');
  const { confirm } = await import('../../terminal/confirm.ts');
  const context = loadContext();
  await assertSecretUnused(context, name);
  await confirm(output, { question: `Remove secret "${name}" and all its versions?`, yes });
  await removeSecret(context, name);
  output.result({ format: 'removed-secret/1', name }, `${name} is removed`);
}
