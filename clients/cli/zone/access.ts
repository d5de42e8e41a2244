/** `zonewright zone kubeconfig|tunnel|ssh`: a person enters a zone, known by name and for an hour. */
import { InvalidArgumentError, type Command } from 'commander';
import { EXIT, type ExitCode } from '../../../connections/errors.ts';
import { verb, type Output } from '../../terminal/output.ts';
import { portNumber } from '../shared/numbers.ts';

const ZONE = 'e.g. zone03';

export function addAccessCommands(zone: Command): void {
  zone
    .command('kubeconfig')
    .argument('<zone>', ZONE)
    .option('--merge', "put it into kubectl's own file, beside what is there")
    .description('write a kubeconfig for an hour; "zone tunnel" is its way to the API server')
    .action(verb(kubeconfig));

  zone
    .command('tunnel')
    .argument('<zone>', ZONE)
    .argument('[command...]', 'after "--": run it with a kubeconfig of the zone, and end with it')
    .option('--to <node:port>', 'a port of a node instead of the API server, e.g. worker-0:10250', nodePort)
    .option('--port <port>', 'port of this computer; without it each zone has one', portNumber)
    .description("reach a zone's API server, or a port of a node, through its border")
    .action(verb(tunnel));

  zone
    .command('ssh')
    .argument('<zone>', ZONE)
    .argument('[node]', 'e.g. worker-2', 'border')
    .argument('[command...]', 'after "--": run it there and end with its exit code')
    .description('open a shell on a machine of a zone, or run a command there')
    .action(verb(ssh));
}

function nodePort(text: string) {
  const [, node, port = ''] = /^([\w.-]+):(\d+)$/.exec(text) ?? [];
  if (node === undefined) throw new InvalidArgumentError('Expected a node and a port, e.g. worker-0:10250.');
  return { node, port: portNumber(port) };
}

async function kubeconfig(output: Output, zone: string, { merge }: { merge?: true }): Promise<void> {
  const { findZone } = await import('../../zones/find-zone.ts');
  const config = await import('../../access/kubeconfig.ts');
  const { enter } = await import('../../access/credentials.ts');
  const manifest = await findZone(zone);
  const { domain } = manifest;
  const file = merge ? config.kubectlFile() : config.ownFile(domain);
  const there = merge ? config.readKubeconfig(file) : {};
  const entry = await enter(manifest.zone);
  const port = config.apiPort(manifest);
  const { api } = manifest.spec;
  const server = api === undefined ? `https://127.0.0.1:${port}` : `https://director.${domain}:6443`;
  config.writeKubeconfig(file, config.withZone(there, domain, server, entry));
  const { person, may, expiresAt } = entry;
  output.result(
    {
      format: 'kubeconfig/1',
      zone: manifest.zone,
      file,
      context: domain,
      person,
      may,
      expiresAt,
      port,
      server,
    },
    [
      `${file}: ${person}, ${may}, until ${expiresAt.slice(11, 16)} UTC`,
      api ? `good from ${api.from.join(', ')}` : `good while "zonewright zone tunnel ${manifest.zone}" runs`,
    ].join('\n'),
  );
}

interface TunnelOptions {
  readonly to?: ReturnType<typeof nodePort>;
  readonly port?: number;
}

async function tunnel(
  output: Output,
  zone: string,
  [program, ...args]: readonly string[],
  { to, port }: TunnelOptions,
): Promise<ExitCode> {
  const { openTunnel } = await import('../../access/tunnel.ts');
  const { withSsh } = await import('../../access/ssh.ts');
  const { attend } = await import('../../access/foreground.ts');
  const { programFor } = await import('../../access/programs.ts');
  return withSsh(zone, to?.node, async (way) => {
    const { version } = way.manifest.spec.kubernetes;
    const command = program && (await programFor(program, version, (line) => output.progress(line)));
    const { address, ended, close, env } = await openTunnel(way, to?.port, port);
    try {
      if (command !== undefined) return await attend(output, command, args, env);
      const node = to === undefined ? 'API server' : way.machine.machine;
      output.result(
        { format: 'tunnel/1', zone: way.manifest.zone, node, address },
        `${node} of ${way.manifest.domain} is at ${address}; Ctrl-C ends it`,
      );
      await ended;
      return EXIT.done;
    } finally {
      close();
    }
  });
}

async function ssh(
  output: Output,
  zone: string,
  node: string,
  command: readonly string[],
): Promise<ExitCode> {
  const { shellLine, withSsh } = await import('../../access/ssh.ts');
  const { attend } = await import('../../access/foreground.ts');
  return withSsh(zone, node, ({ machine, sshArgs }) => {
    // Several words arrive as they are; a single one is a line for the shell there.
    const words = command.length > 1 ? [shellLine(command)] : command;
    return attend(output, 'ssh', [...sshArgs, machine.machine, '--', ...words]);
  });
}
