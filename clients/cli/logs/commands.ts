/** `zonewright zone logs`, `service logs` and `node logs`: read logs through an SSH tunnel into the zone. */
import { InvalidArgumentError, Option } from 'commander';
import type { CliCommand } from '../shared/command.ts';
import { ClientError, EXIT, type ExitCode } from '../../../connections/errors.ts';
import { grepExpression, tailLength, type LogLine, type LogFilter } from '../../../domain/logs/logs.ts';
import { printable, printableMessage } from '../../../domain/text/printable.ts';
import type { ZoneManifest } from '../../../domain/zone/state/zone-manifest.ts';
import type { InstanceLogOptions } from '../../access/instance-logs.ts';
import type { LogSource } from '../../access/stored-logs.ts';
import type { MachineLogOptions } from '../../access/machine-logs.ts';
import type { ZoneCredentials } from '../../access/credentials.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import { integerParser } from '../shared/numbers.ts';
import { parseLogsSinceOption } from '../shared/operation-options.ts';
import { hasNoDeployment, workloadsOf } from '../../../domain/services/spec/without-deployment.ts';

const withLogOptions = (command: CliCommand): CliCommand =>
  command
    .option('--follow', 'stream new lines until Ctrl-C')
    .option('--since <duration>', 'only lines newer than this, e.g. 10m or 2h', parseLogsSinceOption)
    .option(
      '--tail <lines>',
      'number of recent lines to show (default: 100, or all with --since or --grep)',
      integerParser(0),
    )
    .option(
      '--grep <pattern>',
      'only lines that match this regular expression; start it with (?i) to ignore case',
      parseGrepOption,
    );

export function addZoneLogsCommand(zone: CliCommand): void {
  withLogOptions(zone.command('logs').argument('<zone>', 'zone name'))
    .description('search all stored logs of a zone (requires "monitoring: true")')
    .example('zone logs zone03 --since 1h --grep "(?i)error"')
    .action(commandAction(zoneLogs));
}

export function addServiceLogsCommand(service: CliCommand): void {
  withLogOptions(
    service.command('logs').argument('<zone>', 'zone name').argument('<service>', 'service name'),
  )
    .option('--instance <number>', 'only this service instance, e.g. 7 for web@7', integerParser(1))
    .option('--previous', 'show the logs from before the last container restart')
    .option('--gone', 'include deleted instances (requires "monitoring: true")')
    .description("print the logs of a service's instances")
    .example(
      'service logs zone03 web --follow',
      'Stream logs, including those of service instances that a later roll starts',
    )
    .action(commandAction(serviceLogs));
}

export function addNodeLogsCommand(node: CliCommand): void {
  withLogOptions(
    node.command('logs').argument('<zone>', 'zone name').argument('<node>', 'machine name, e.g. worker-2'),
  )
    .option('--unit <unit>', 'only this systemd unit')
    .addOption(
      new Option(
        '--boot',
        'print the join log from the zone store instead; needs no SSH, and works for a machine that never joined',
      ).conflicts('unit'),
    )
    .description(
      'print a machine\'s systemd journal (with "monitoring: true", even after the machine is terminated)',
    )
    .example('node logs zone03 worker-2 --unit kubelet --since 10m')
    .example('node logs zone03 worker-2 --boot', 'Find out why a machine did not join')
    .action(commandAction(nodeLogs));
}

export function parseGrepOption(text: string): string {
  try {
    grepExpression(text);
    return text;
  } catch {
    throw new InvalidArgumentError('Expected a regular expression, e.g. "error|timeout" or "(?i)error".');
  }
}

async function zoneLogs(output: Output, name: string, options: LogFilter): Promise<ExitCode> {
  const { findZone } = await import('../../../planning/zones/find-zone.ts');
  return showStoredLogs(output, await findZone(name), 'all', options);
}

const onlyForDeployments = (service: string, flag: string): ClientError =>
  new ClientError('usage', `Cannot use ${flag} for "${service}": the application has no Deployment`, {
    expectation: `no ${flag}, which reads the logs of all its running pods`,
  });

async function serviceLogs(
  output: Output,
  name: string,
  service: string,
  options: InstanceLogOptions & { readonly gone?: true },
): Promise<ExitCode> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { findZone } = await import('../../../planning/zones/find-zone.ts');
  const { requireService, readZoneState } = await import('../../../planning/zones/zone-state.ts');
  const { streamInstanceLogs } = await import('../../access/instance-logs.ts');
  const { instance, gone } = options;
  // `--gone` reads the log store without checking that the service exists, because it might have been removed.
  if (gone) {
    const manifest = await findZone(name);
    const from =
      manifest.state === 'active'
        ? (await readZoneState(loadContext(), name)).recorded[service]?.spec.from
        : undefined;
    if (from?.hasNoDeployment) throw onlyForDeployments(service, '--gone');
    return showStoredLogs(output, manifest, { service, instance, deployment: from }, options);
  }
  const { zone, recorded } = await readZoneState(loadContext(), name);
  const { spec } = requireService(recorded, service, zone);
  if (!spec.from && spec.containers.length === 0)
    throw new ClientError('usage', `Cannot read container logs of "${service}": it runs as a systemd unit`, {
      expectation: `"zonewright node logs ${zone} <node> --unit '${service}@*'"`,
    });
  const workloads = hasNoDeployment(spec) ? workloadsOf(spec) : undefined;
  if (workloads && instance !== undefined) throw onlyForDeployments(service, '--instance');
  if (workloads?.length === 0)
    throw new ClientError('usage', `Cannot read the logs of "${service}": the application has no workload`);
  const matches = grepExpression(options.grep ?? '');
  return readThroughTunnel(output, zone, undefined, ({ address, entry, signal, problem }) =>
    printLogLines(output, zone, options, (onLine) =>
      streamInstanceLogs(
        { address, entry },
        service,
        { ...options, namespace: spec.from?.namespace, workloads },
        { line: (line) => void (matches.test(line.text) && onLine(line)), problem },
        signal,
      ),
    ),
  );
}

async function nodeLogs(
  output: Output,
  name: string,
  node: string,
  options: MachineLogOptions & { readonly boot?: true },
): Promise<ExitCode | void> {
  if (options.boot) return joinLog(output, name, node, options);
  const { streamMachineLogs } = await import('../../access/machine-logs.ts');
  const { withSsh } = await import('../../access/ssh.ts');
  const { findInstanceIdOfRemovedMachine } = await import('../../access/removed-machines.ts');
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { findZone } = await import('../../../planning/zones/find-zone.ts');
  const context = loadContext();
  const manifest = await findZone(name, context);
  const machine = await findInstanceIdOfRemovedMachine(context, manifest, node);
  if (machine !== undefined)
    return showStoredLogs(output, manifest, { machine, unit: options.unit }, options);
  return withSsh(manifest.zone, node, (connection) =>
    printLogLines(output, manifest.zone, options, (onLine) => streamMachineLogs(connection, options, onLine)),
  );
}

async function joinLog(output: Output, name: string, node: string, options: LogFilter): Promise<void> {
  const { streamJoinLog, withBootedMachine } = await import('../../access/boot-logs.ts');
  return withBootedMachine(name, node, (logs, machine) =>
    printLogLines(output, machine.zone, options, (onLine) => streamJoinLog(logs, machine, options, onLine)),
  );
}

/** Prints logs from the zone's log store. @throws {ClientError} if the zone has monitoring turned off */
async function showStoredLogs(
  output: Output,
  manifest: ZoneManifest,
  whose: LogSource,
  options: LogFilter,
): Promise<ExitCode> {
  const { streamStoredLogs } = await import('../../access/stored-logs.ts');
  const { listZoneMachines } = await import('../../../planning/zones/machines.ts');
  const { LOG_STORE_PORT } = await import('../../../domain/machines/logs.ts');
  const { zone, spec } = manifest;
  if (spec.monitoring !== true)
    throw new ClientError('refused', `Cannot search the logs of "${zone}": the zone does not store logs`, {
      expectation:
        'a zone with "monitoring: true"; use "node logs" or "service logs" for running machines and service instances',
    });
  const names = new Map(
    listZoneMachines(manifest).map(({ machine, instanceId = '' }) => [instanceId, machine]),
  );
  const machines = whose === 'all' ? names : undefined;
  return readThroughTunnel(output, zone, LOG_STORE_PORT, ({ address, signal }) =>
    printLogLines(output, zone, options, (onLine) =>
      streamStoredLogs(address, { whose, wish: options, ...(machines && { machines }) }, onLine, signal),
    ),
  );
}

export interface LogTunnel {
  /** Local address of the tunnel. */
  readonly address: string;
  readonly entry: ZoneCredentials;
  /** Aborted when the user interrupts the command or the tunnel closes. */
  readonly signal: AbortSignal;
  /** Prints the reason why some log lines are missing, and makes the command exit with code 1. */
  readonly problem: (text: string) => void;
}

/**
 * Keeps a tunnel into the zone open while `read` runs.
 *
 * @param port port on the border (default: the API server)
 */
async function readThroughTunnel(
  output: Output,
  zone: string,
  port: number | undefined,
  read: (tunnel: LogTunnel) => Promise<void>,
): Promise<ExitCode> {
  const { withSsh } = await import('../../access/ssh.ts');
  const { findFreeLocalPort } = await import('../../../connections/free-port.ts');
  const { openTunnel } = await import('../../access/tunnel.ts');
  const { waitForShutdownSignal } = await import('../../shutdown-signal.ts');
  const { LOG_STORE_MACHINE } = await import('../../../domain/machines/logs.ts');
  // Users without full access may tunnel only to the API server.
  return withSsh(zone, port === undefined ? undefined : LOG_STORE_MACHINE, async (connection) => {
    const { address, ended, close } = await openTunnel(connection, port, await findFreeLocalPort());
    const stop = new AbortController();
    let exitCode: ExitCode = EXIT.done;
    const problem = (text: string) => {
      exitCode = EXIT.failed;
      output.progress(text);
    };
    // Ctrl-C also closes the tunnel, which must not count as a failure.
    void waitForShutdownSignal().then(() => stop.abort());
    void ended.then(() => {
      if (!stop.signal.aborted) problem('The tunnel to the zone closed: some log lines are missing');
      stop.abort();
    });
    try {
      await read({ address, entry: connection.entry, signal: stop.signal, problem });
      return exitCode;
    } finally {
      stop.abort();
      close();
    }
  });
}

/** Prints log lines: as they arrive with `--follow`, and otherwise sorted by time once all have been read. */
export async function printLogLines(
  output: Output,
  zone: string,
  options: LogFilter,
  read: (onLine: (line: LogLine) => void) => Promise<void>,
): Promise<void> {
  const lines: LogLine[] = [];
  const isLive = options.follow === true && !output.json;
  await read((line) => (isLive ? output.line(textOf(line)) : void lines.push(line)));
  if (isLive) return;
  const limit = options.follow ? undefined : tailLength(options);
  const from = Math.max(0, lines.length - (limit ?? Infinity));
  const shown = lines.toSorted((a, b) => a.at.localeCompare(b.at)).slice(from);
  output.result({ format: 'logs/1', zone, lines: shown }, shown.map(textOf).join('\n'));
}

/** Formats a log entry for the terminal. A journal entry can span several lines, which might end with CR LF. */
const textOf = ({ at, from, text }: LogLine): string =>
  `${at.slice(0, 19)} ${printable(from)}  ${printableMessage(text.replace(/\r$/, ''))}`;
