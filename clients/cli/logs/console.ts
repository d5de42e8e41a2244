/** `zonewright node console`: what a machine's kernel, systemd, cloud-init and join agent wrote to its serial console. */
import { ClientError } from '../../../connections/errors.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import type { CliCommand } from '../shared/command.ts';

export function addNodeConsoleCommand(node: CliCommand): void {
  node
    .command('console')
    .argument('<zone>', 'zone name')
    .argument('<node>', 'machine name (e.g. worker-2) or instance id')
    .option('--follow', 'stream new lines until Ctrl-C')
    .description("print a machine's EC2 console output, even if it never joined or a rollback terminated it")
    .example('node console zone03 worker-2')
    .action(commandAction(printConsole));
}

async function printConsole(
  output: Output,
  name: string,
  node: string,
  { follow = false }: { readonly follow?: boolean },
): Promise<void> {
  const { followLog, withBootedMachine } = await import('../../access/boot-logs.ts');
  const { isExternalHostId } = await import('../../../domain/hosts.ts');
  await withBootedMachine(name, node, async (logs, booted) => {
    const { zone, machine, instanceId } = booted;
    if (isExternalHostId(instanceId))
      throw new ClientError('usage', `Cannot read the console of "${machine}": it is a host outside EC2`, {
        expectation: `"zonewright node logs ${zone} ${machine} --boot" for its join log`,
      });
    const current = await logs.console(booted, !follow);
    const first = current.length > 0 ? current : await logs.savedConsole(booted);
    if (first.length === 0 && !follow)
      throw new ClientError('failed', `EC2 has no console output of "${machine}" (${instanceId})`, {
        expectation: 'an instance that has begun to boot; add "--follow" to wait for it',
      });
    const lines: string[] = [];
    const show = (added: readonly string[]): void =>
      follow && !output.json ? output.line(added.join('\n')) : void lines.push(...added);
    show(first);
    if (follow) await followLog(first, () => logs.console(booted, false), show);
    output.result({ format: 'console/1', zone, node: machine, instanceId, lines }, lines.join('\n'));
  });
}
