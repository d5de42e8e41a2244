/** `zonewright secret`: values that services find as files, and that nobody else reads. */
import type { Command } from 'commander';
import { table, verb, type Output } from '../../terminal/output.ts';
import { warnUnreadable } from '../../unreadable.ts';

const NAME = 'e.g. database-password; "secrets" of a service names it';

export function addSecretCommands(program: Command): void {
  const secret = program.command('secret').description('secrets of services: set, list, remove');

  secret
    .command('set')
    .argument('<secret>', NAME)
    .option(
      '--file <file>',
      'take the value from this file as it is; from stdin without it, but for a last line end',
    )
    .description('keep a value, sealed; "service apply" brings it to the services that name it')
    .action(verb(set));

  secret
    .command('list')
    .description('secrets, their versions and who uses them; never values')
    .action(verb(list));

  secret
    .command('rm')
    .argument('<secret>', NAME)
    .option('--yes', 'do not ask')
    .description('remove a secret that no service uses, with all of its values')
    .action(verb(remove));
}

async function set(output: Output, name: string, { file }: { readonly file?: string }): Promise<void> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { readValue } = await import('../../secrets/read-value.ts');
  const { setSecret } = await import('../../secrets/store.ts');
  const { actor } = await import('../../operations/actor.ts');
  const context = loadContext();
  const { version, setAt, setBy } = await setSecret(context, name, await readValue(name, file), actor());
  output.result(
    { format: 'set-secret/1', name, version, setAt, setBy },
    `${name} is kept as version ${version}; services that run have it once they are applied again`,
  );
}

async function list(output: Output): Promise<void> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { readSecrets, secretNames } = await import('../../secrets/store.ts');
  const { usersOfSecrets } = await import('../../secrets/users.ts');
  const context = loadContext();
  const [stored, users] = [
    await readSecrets(context, await secretNames(context), warnUnreadable),
    await usersOfSecrets(context, warnUnreadable),
  ];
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
      ? table(['secret', 'version', 'set (UTC)', 'by', 'used by'], rows)
      : 'No secret; "zonewright secret set" keeps one',
  );
}

async function remove(output: Output, name: string, { yes }: { readonly yes?: boolean }): Promise<void> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { mustBeUnused } = await import('../../secrets/users.ts');
  const { removeSecret } = await import('../../secrets/store.ts');
  const { confirm } = await import('../../terminal/confirm.ts');
  const context = loadContext();
  await mustBeUnused(context, name);
  await confirm(output, { question: `Remove secret "${name}" with all of its values?`, yes });
  await removeSecret(context, name);
  output.result({ format: 'removed-secret/1', name }, `${name} is removed`);
}
