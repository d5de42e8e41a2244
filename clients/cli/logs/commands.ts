/** `zonewright zone logs`, `service logs`, `node logs`. */
import { InvalidArgumentError, type Command } from 'commander';
import { ClientError, EXIT, type ExitCode } from '../../../connections/errors.ts';
import { grepExpression, lastLines, type LogLine, type LogFilter } from '../../../domain/logs/logs.ts';
import { printable, printableMessage } from '../../../domain/text/printable.ts';
import type { ZoneManifest } from '../../../domain/zone/state/manifest.ts';
import type { InstanceLogOptions } from '../../access/instance-logs.ts';
import type { Whose } from '../../access/stored-logs.ts';
import type { MachineLogOptions } from '../../access/machine-logs.ts';
import type { Entry } from '../../access/credentials.ts';
import { verb, type Output } from '../../terminal/output.ts';
import { whole } from '../shared/numbers.ts';
import { parseLookBack } from '../shared/operation-options.ts';

const withLogOptions = (command: Command): Command =>
  command
    .option('--follow', 'go on with what comes, until Ctrl-C')
    .option('--since <duration>', 'only of the last 10m, 2h …', parseLookBack)
    .option('--tail <lines>', 'only the last ones; 100 without --since and --grep', whole(0))
    .option(
      '--grep <pattern>',
      'only lines that match this regular expression; start it with (?i) to ignore case',
      pattern,
    );

export function addZoneLogs(zone: Command): void {
  withLogOptions(zone.command('logs').argument('<zone>', 'e.g. zone03'))
    .description('what everything in a zone with "monitoring: true" writes, and wrote that is gone')
    .action(verb(zoneLogs));
}

export function addServiceLogs(service: Command): void {
  withLogOptions(service.command('logs').argument('<zone>', 'e.g. zone03').argument('<service>', 'e.g. web'))
    .option('--instance <number>', 'only of this one, e.g. 7 of web@7', whole(1))
    .option('--previous', 'what containers wrote before they were started again')
    .option('--gone', 'also of instances that are gone, in a zone with "monitoring: true"')
    .description('what the instances of a service write, those that a roll starts meanwhile, too')
    .action(verb(serviceLogs));
}

export function addNodeLogs(node: Command): void {
  withLogOptions(node.command('logs').argument('<zone>', 'e.g. zone03').argument('<node>', 'e.g. worker-2'))
    .option('--unit <unit>', 'only of this one, e.g. kubelet')
    .description('the journal of a machine, with "monitoring: true" also of one that is gone')
    .action(verb(nodeLogs));
}

function pattern(text: string): string {
  try {
    grepExpression(text);
    return text;
  } catch {
    throw new InvalidArgumentError('Expected a regular expression, e.g. "error|timeout" or "(?i)error".');
  }
}

async function zoneLogs(output: Output, name: string, wish: LogFilter): Promise<ExitCode> {
  const { findZone } = await import('../../zones/find-zone.ts');
  return showKept(output, await findZone(name), 'all', wish);
}

async function serviceLogs(
  output: Output,
  name: string,
  service: string,
  wish: InstanceLogOptions & { readonly gone?: true },
): Promise<ExitCode> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { findZone } = await import('../../zones/find-zone.ts');
  const { mustKnow, readZoneState } = await import('../../services/zone-state.ts');
  const { instanceLogs } = await import('../../access/instance-logs.ts');
  const { instance, gone } = wish;
  // One that is gone may be of a service that is.
  if (gone) return showKept(output, await findZone(name), { service, instance }, wish);
  const { zone, recorded } = await readZoneState(loadContext(), name);
  const { spec } = mustKnow(recorded, service, zone);
  if (spec.containers.length === 0)
    throw new ClientError(
      EXIT.usage,
      `Cannot read what "${service}" writes: its instances are units of machines`,
      { expectation: `"zonewright node logs ${zone} <node> --unit '${service}@*'"` },
    );
  const matches = grepExpression(wish.grep ?? '');
  return readThroughTunnel(output, zone, undefined, ({ address, entry, signal, problem }) =>
    showLines(output, zone, wish, (heard) =>
      instanceLogs(
        { address, entry },
        service,
        wish,
        { line: (line) => void (matches.test(line.text) && heard(line)), problem },
        signal,
      ),
    ),
  );
}

async function nodeLogs(
  output: Output,
  name: string,
  node: string,
  wish: MachineLogOptions,
): Promise<ExitCode | void> {
  const { machineLogs } = await import('../../access/machine-logs.ts');
  const { withSsh } = await import('../../access/ssh.ts');
  const { instanceGone } = await import('../../access/gone.ts');
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { findZone } = await import('../../zones/find-zone.ts');
  const context = loadContext();
  const manifest = await findZone(name, context);
  const machine = await instanceGone(context, manifest, node);
  if (machine !== undefined) return showKept(output, manifest, { machine, unit: wish.unit }, wish);
  return withSsh(manifest.zone, node, (way) =>
    showLines(output, manifest.zone, wish, (heard) => machineLogs(way, wish, heard)),
  );
}

/** @throws {ClientError} when the zone keeps none */
async function showKept(
  output: Output,
  manifest: ZoneManifest,
  whose: Whose,
  wish: LogFilter,
): Promise<ExitCode> {
  const { keptLogs } = await import('../../access/stored-logs.ts');
  const { machinesOf } = await import('../../zones/machines.ts');
  const { LOG_STORE_PORT } = await import('../../../domain/machines/kept-logs.ts');
  const { zone, spec } = manifest;
  if (spec.monitoring !== true)
    throw new ClientError(EXIT.refused, `Cannot search the logs of "${zone}": it keeps none`, {
      expectation: 'a zone with "monitoring: true"; "node logs" and "service logs" read what is there',
    });
  const names = new Map(machinesOf(manifest).map(({ machine, instanceId = '' }) => [instanceId, machine]));
  const machines = whose === 'all' ? names : undefined;
  return readThroughTunnel(output, zone, LOG_STORE_PORT, ({ address, signal }) =>
    showLines(output, zone, wish, (heard) =>
      keptLogs(address, { whose, wish, ...(machines && { machines }) }, heard, signal),
    ),
  );
}

// What commands that show logs have in common: the way to where they lie, and how lines are shown.

export interface Reading {
  /** This end of the tunnel. */
  readonly address: string;
  readonly entry: Entry;
  /** Aborted when no more is wanted, or the way is cut. */
  readonly signal: AbortSignal;
  /** Says why lines are missing; the command fails then. */
  readonly problem: (text: string) => void;
}

/**
 * Opens a way into a zone for as long as something is read there.
 *
 * @param port of the border; the API server without it
 */
async function readThroughTunnel(
  output: Output,
  zone: string,
  port: number | undefined,
  read: (reading: Reading) => Promise<void>,
): Promise<ExitCode> {
  const { withSsh } = await import('../../access/ssh.ts');
  const { freePort } = await import('../../access/free-port.ts');
  const { openTunnel } = await import('../../access/tunnel.ts');
  const { untilTold } = await import('../../until-told.ts');
  const { LOG_BORDER } = await import('../../../domain/machines/kept-logs.ts');
  // Who may not do everything reaches the API server alone.
  return withSsh(zone, port === undefined ? undefined : LOG_BORDER, async (way) => {
    const { address, ended, close } = await openTunnel(way, port, await freePort());
    const over = new AbortController();
    let exitCode: ExitCode = EXIT.done;
    const problem = (text: string) => {
      exitCode = EXIT.failed;
      output.progress(text);
    };
    // Whoever ends it cuts the way to the zone, too: that is no failure then.
    void untilTold().then(() => over.abort());
    void ended.then(() => {
      if (!over.signal.aborted) problem('The way to the zone was cut: lines are missing');
      over.abort();
    });
    try {
      await read({ address, entry: way.entry, signal: over.signal, problem });
      return exitCode;
    } finally {
      over.abort();
      close();
    }
  });
}

/** Lines as they come where there is no end of them, else in the order in which they were written. */
export async function showLines(
  output: Output,
  zone: string,
  wish: LogFilter,
  read: (heard: (line: LogLine) => void) => Promise<void>,
): Promise<void> {
  const lines: LogLine[] = [];
  const isLive = wish.follow === true && !output.json;
  await read((line) => (isLive ? output.line(textOf(line)) : void lines.push(line)));
  if (isLive) return;
  const wanted = wish.follow ? undefined : lastLines(wish);
  const from = Math.max(0, lines.length - (wanted ?? Infinity));
  const shown = lines.toSorted((a, b) => a.at.localeCompare(b.at)).slice(from);
  output.result({ format: 'logs/1', zone, lines: shown }, shown.map(textOf).join('\n'));
}

/** An entry of the journal can have several lines, and a program may end its lines with CR LF. */
const textOf = ({ at, from, text }: LogLine): string =>
  `${at.slice(0, 19)} ${printable(from)}  ${printableMessage(text.replace(/\r$/, ''))}`;
