/** `zonewright node`: joins, lists, labels, replaces and removes a zone's machines. */
import { InvalidInput } from '../../../domain/errors.ts';
import type { CliCommand } from '../shared/command.ts';
import type { JoinScriptOptions } from '../../hosts/join-script.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import { addNodeConsoleCommand } from '../logs/console.ts';
import { addNodeLogsCommand } from '../logs/commands.ts';
import { addNodeRollCommand } from './roll.ts';
import { parseWholeNumber } from '../shared/numbers.ts';
import {
  setStartOperationAction,
  setHostScriptAction,
  type InputAdapter,
} from '../shared/operation-command.ts';
import { bootLogOption, parseDuration, asText } from '../shared/operation-options.ts';

const NODE = 'machine name (e.g. worker-2), instance id or Kubernetes node name';
const MACHINE = 'name of the new machine, e.g. worker-2 (default: the lowest free number)';
const FORCE = 'also delete pods that have no controller';
const DRAIN_DEADLINE = 'ask the operator what to do if the drain takes longer than this (default: 15m)';

export function addNodeCommands(program: CliCommand): void {
  const node = program
    .command('node')
    .description("add, list, label, replace and remove a zone's nodes, or roll those of any cluster");

  setStartOperationAction(
    'NodeJoin',
    node
      .command('join')
      .argument('<zone>', 'zone name')
      .option('--role <role>', 'worker, director (control plane) or border (edge)', 'worker')
      .option(
        '--pool <pool>',
        'name of the worker node pool, or its index in the zone file from 0 (required if there are several)',
        parsePool,
      )
      .option('--machine <name>', MACHINE)
      .option('--count <number>', 'number of machines to join, one at a time', parseWholeNumber, 1)
      .addOption(bootLogOption())
      .description('launch EC2 instances and join them to a zone')
      .example('node join zone03 --count 2', 'Add two worker nodes')
      .example('node join zone03 --role director', 'Add a control-plane node')
      .example('node join zone03 --log', 'Watch the new machine boot'),
    withPoolName,
  );

  setHostScriptAction(
    'NodeJoin',
    node
      .command('join-script')
      .argument('<zone>', 'name of a zone whose zone file has a "hosts" section (for machines outside EC2)')
      .option('--address <address>', 'IP address of the external host (required)')
      .option(
        '--via <id>',
        'gateway or interface that routes from the VPC to the external host: tgw-…, vgw-… or eni-… (required)',
      )
      .option('--out <folder>', 'folder to write the join script to (default: join-<zone>-<machine>)')
      .option('--expires <duration>', 'lifetime of the join token (default: 30m)', parseDuration)
      .option('--machine <name>', MACHINE)
      .description('write a join script for a host outside EC2, and wait for the host to join')
      .example('node join-script zone03 --address 192.168.10.5 --via tgw-0123456789abcdef0'),
    async (sources, zone: string, options: JoinScriptOptions) =>
      (await import('../../hosts/join-script.ts')).prepareJoinScript(sources, zone, options),
  );

  addNodeRollCommand(node);

  node
    .command('list')
    .argument('<zone>', 'zone name')
    .description("list a zone's machines with their EC2 and Kubernetes status")
    .example('node list zone03')
    .action(commandAction(list));

  addNodeLogsCommand(node);
  addNodeConsoleCommand(node);

  setStartOperationAction(
    'LabelNode',
    node
      .command('label')
      .argument('<zone>', 'zone name')
      .argument('<node>', NODE)
      .argument('<labels...>', 'key=value to set a label, key- to remove it')
      .description("change a node's labels, including its scheduling groups")
      .example('node label zone03 worker-1 example.com/disk=ssd example.com/old-'),
    ({ labels }) => ({ labels: labelsOf(labels as string[]) }),
  );

  setStartOperationAction(
    'NodeRemove',
    node
      .command('remove')
      .argument('<zone>', 'zone name')
      .argument('<node>', NODE)
      .option('--force', FORCE)
      .option('--last', 'allow removing the last machine of its role')
      .option('--drain-deadline <duration>', DRAIN_DEADLINE, asText(parseDuration))
      .description('drain a node and terminate its machine')
      .example('node remove zone03 worker-2'),
  );

  setStartOperationAction(
    'NodeReplace',
    node
      .command('replace')
      .argument('<zone>', 'zone name')
      .argument('<node>', NODE)
      .option(
        '--pool <pool>',
        "name of the worker node pool, or its index in the zone file from 0 (default: the old node's pool)",
        parsePool,
      )
      .option('--force', FORCE)
      .option('--drain-deadline <duration>', DRAIN_DEADLINE, asText(parseDuration))
      .addOption(bootLogOption())
      .description('join a new node, then drain and remove the old one')
      .example('node replace zone03 worker-2'),
    withPoolName,
  );
}

const parsePool = (text: string): number | string => (/^[a-z]/.test(text) ? text : parseWholeNumber(text));

const withPoolName: InputAdapter = ({ pool }) =>
  typeof pool === 'string' ? { pool: undefined, poolName: pool } : {};

/** Reads labels as kubectl writes them. */
function labelsOf(given: readonly string[]): Record<string, string | null> {
  const read = given.map((text): [string, string | null] => {
    const at = text.indexOf('=');
    if (at > 0) return [text.slice(0, at), text.slice(at + 1)];
    if (at < 0 && /.-$/.test(text)) return [text.slice(0, -1), null];
    const expected = 'key=value, or key- to remove a label';
    throw new InvalidInput('the labels', [{ path: 'label', value: text, expected }]);
  });
  const keys = read.map(([key]) => key);
  const duplicate = keys.find((key, at) => keys.indexOf(key) !== at);
  if (duplicate !== undefined)
    throw new InvalidInput('the labels', [
      { path: 'label', value: duplicate, expected: 'each label key only once' },
    ]);
  return Object.fromEntries(read);
}

async function list(output: Output, zone: string): Promise<void> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { readMachines } = await import('../../overview/zone.ts');
  const { BestEffortReader } = await import('../../overview/partial-reader.ts');
  const { findZone } = await import('../../../planning/zones/find-zone.ts');
  const { machinesTable, formatUnavailableSources } = await import('../../terminal/zone.ts');
  const context = loadContext();
  const manifest = await findZone(zone, context);
  const reader = new BestEffortReader();
  const { machines } = await readMachines(context, manifest, reader);
  const { unseen } = reader;
  output.result(
    { format: 'machines/1', zone: manifest.zone, machines, unseen },
    [machines.length > 0 ? machinesTable(machines) : 'No machines', ...formatUnavailableSources(unseen)].join(
      '\n',
    ),
  );
}
