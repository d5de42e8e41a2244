/** `zonewright zone kubeconfig|tunnel|ssh|cp`: access to a zone with personal credentials that last an hour. */
import { InvalidArgumentError } from 'commander';
import type { CliCommand } from '../shared/command.ts';
import { EXIT, type ExitCode } from '../../../connections/errors.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import { parsePort } from '../shared/numbers.ts';

const ZONE = 'zone name';

export function addAccessCommands(zone: CliCommand): void {
  zone
    .command('kubeconfig')
    .argument('<zone>', ZONE)
    .option('--merge', "merge into kubectl's kubeconfig instead of writing a separate file")
    .description('write a kubeconfig that is valid for an hour; use it with "zone tunnel"')
    .example('zone kubeconfig zone03 --merge')
    .action(commandAction(kubeconfig));

  zone
    .command('tunnel')
    .argument('<zone>', ZONE)
    .argument(
      '[command...]',
      'after "--": a command to run with the zone\'s kubeconfig; the tunnel closes when it exits',
    )
    .option('--to <node:port>', 'forward to this node and port (default: the API server)', nodePort)
    .option('--port <port>', 'local port (default: a fixed port for each zone)', parsePort)
    .description("open an SSH tunnel through a zone's border to its API server or to a node")
    .example('zone tunnel zone03 -- kubectl get nodes', 'Run one kubectl command')
    .example(
      'zone tunnel zone03 --to worker-0:10250 --port 10250',
      "Forward a local port to a node's kubelet",
    )
    .action(commandAction(tunnel));

  zone
    .command('ssh')
    .argument('<zone>', ZONE)
    .argument('[node]', 'machine name, e.g. worker-2', 'border')
    .argument('[command...]', 'after "--": a command to run on the machine; its exit code is returned')
    .description('open a shell or run a command on a machine in a zone')
    .example('zone ssh zone03 worker-2')
    .example('zone ssh zone03 worker-2 -- systemctl status kubelet')
    .action(commandAction(ssh));

  addCopyCommand(zone);
}

function addCopyCommand(zone: CliCommand): void {
  zone
    .command('cp')
    .argument('<zone>', ZONE)
    .argument('<files...>', 'the sources, then the destination; write a path on a machine as NODE:PATH')
    .description('copy files and folders to or from a machine in a zone')
    .example('zone cp zone03 ./debug.sh worker-2:/root/', 'Upload a file')
    .example('zone cp zone03 worker-2:/var/log/pods ./pods', 'Download a folder')
    .action(commandAction(copy));
}

function nodePort(text: string) {
  const [, node, port = ''] = /^([\w.-]+):(\d+)$/.exec(text) ?? [];
  if (node === undefined) throw new InvalidArgumentError('Expected a node and a port, e.g. worker-0:10250.');
  return { node, port: parsePort(port) };
}

async function kubeconfig(output: Output, zone: string, { merge }: { merge?: true }): Promise<void> {
  const { findZone } = await import('../../../planning/zones/find-zone.ts');
  const config = await import('../../access/kubeconfig.ts');
  const { requestZoneCredentials } = await import('../../access/credentials.ts');
  const manifest = await findZone(zone);
  const { domain } = manifest;
  const file = merge ? config.defaultKubeconfigPath() : config.zoneKubeconfigPath(domain);
  const existing = merge ? config.readKubeconfig(file) : {};
  const entry = await requestZoneCredentials(manifest.zone);
  const port = config.apiTunnelPort(manifest);
  const { api } = manifest.spec;
  const apiServer = config.apiServerOf(manifest);
  config.writeKubeconfig(file, config.addZoneToKubeconfig(existing, domain, apiServer, entry));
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
      server: apiServer.server,
    },
    [
      `${file}: ${person}, ${may}, until ${expiresAt.slice(11, 16)} UTC`,
      api
        ? `usable from ${api.from.join(', ')}`
        : `usable while "zonewright zone tunnel ${manifest.zone}" runs`,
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
  const { runInForeground } = await import('../../access/foreground.ts');
  const { resolveExecutable } = await import('../../access/programs.ts');
  return withSsh(zone, to?.node, async (connection) => {
    const { version } = connection.manifest.spec.kubernetes;
    const command = program && (await resolveExecutable(program, version, (line) => output.progress(line)));
    const { address, ended, close, env } = await openTunnel(connection, to?.port, port);
    try {
      if (command !== undefined) return await runInForeground(output, command, args, env);
      const node = to === undefined ? 'API server' : connection.machine.machine;
      output.result(
        { format: 'tunnel/1', zone: connection.manifest.zone, node, address },
        `${node} of ${connection.manifest.domain} is at ${address}; press Ctrl-C to close the tunnel`,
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
  const { quoteShellCommand, withSsh } = await import('../../access/ssh.ts');
  const { runInForeground } = await import('../../access/foreground.ts');
  return withSsh(zone, node, ({ machine, sshArgs }) => {
    // Several words are quoted and arrive unchanged. A single word is interpreted by the remote shell.
    const words = command.length > 1 ? [quoteShellCommand(command)] : command;
    return runInForeground(output, 'ssh', [...sshArgs, machine.machine, '--', ...words]);
  });
}

async function copy(output: Output, zone: string, files: readonly string[]): Promise<void> {
  const { copyFiles, parseCopy } = await import('../../access/copy.ts');
  const { withSsh } = await import('../../access/ssh.ts');
  const request = parseCopy(files);
  await withSsh(zone, request.node, async ({ manifest, machine: { machine }, sshArgs }) => {
    await copyFiles({ ...request, node: machine }, sshArgs, { showProgress: !output.json });
    output.result(
      { format: 'copied/1', zone: manifest.zone, ...request, node: machine },
      `copied ${files.slice(0, -1).join(', ')} to ${files.at(-1)}`,
    );
  });
}
