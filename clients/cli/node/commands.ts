/** `zonewright node`: join machines to a zone, look at them, label, replace and remove them. */
import type { Command } from 'commander';
import type { ScriptOptions } from '../../requests/join-script.ts';
import type { JoinOptions } from '../../requests/node-join.ts';
import type { RemoveOptions } from '../../requests/node-remove.ts';
import type { ReplaceOptions } from '../../requests/node-replace.ts';
import { verb, type Output } from '../../terminal/output.ts';
import { addNodeLogs } from '../logs/commands.ts';
import { wholeNumber } from '../shared/numbers.ts';
import { startsOperation } from '../shared/operation-command.ts';
import { parseDuration } from '../shared/operation-options.ts';

export function addNodeCommands(program: Command): void {
  const node = program.command('node').description('nodes of a zone: join, look, label, replace, remove');

  startsOperation(
    node
      .command('join')
      .argument('<zone>', 'e.g. zone03')
      .option('--role <role>', 'worker, director or border', 'worker')
      .option('--pool <number>', "place of the workers' pool in the zone file, from 0", wholeNumber)
      .option('--machine <name>', 'which slot, e.g. worker-2; the lowest free one without it')
      .option('--count <number>', 'how many, one after the other', wholeNumber, 1)
      .description('join machines to a zone'),
    async (sources, zone: string, wish: JoinOptions) =>
      (await import('../../requests/node-join.ts')).prepareNodeJoins(sources, zone, wish),
  );

  startsOperation(
    node
      .command('join-script')
      .argument('<zone>', 'e.g. zone03; created with "hosts"')
      .option('--address <address>', 'of the host; needed')
      .option('--via <id>', 'gateway or interface by which the VPC reaches it: tgw-…, vgw-…, eni-…; needed')
      .option('--out <folder>', 'for the script; join-<zone>-<machine> without it')
      .option('--expires <duration>', 'how long its token is good; 30m without it', parseDuration)
      .option('--machine <name>', 'which slot, e.g. worker-2; the lowest free one without it')
      .description('write a script that joins a host which is not EC2, and wait for it'),
    async (sources, zone: string, wish: ScriptOptions) =>
      (await import('../../requests/join-script.ts')).prepareJoinScript(sources, zone, wish),
  );

  node
    .command('list')
    .argument('<zone>', 'e.g. zone03')
    .description('machines of a zone, and how Kubernetes finds them')
    .action(verb(list));

  addNodeLogs(node);

  startsOperation(
    node
      .command('label')
      .argument('<zone>', 'e.g. zone03')
      .argument('<node>', 'its name, its instance or its node, e.g. worker-2')
      .argument('<labels...>', 'key=value to set one, key- to take it away')
      .description('change labels of a node, also the groups that it is in'),
    async (sources, zone: string, name: string, labels: readonly string[]) =>
      (await import('../../requests/label-node.ts')).prepareLabelNode(sources, zone, name, labels),
  );

  startsOperation(
    node
      .command('remove')
      .argument('<zone>', 'e.g. zone03')
      .argument('<node>', 'its name, its instance or its node, e.g. worker-2')
      .option('--force', 'delete pods, too, that nobody makes anew elsewhere')
      .option('--last', 'also when it is the last of its role')
      .option('--drain-deadline <duration>', 'ask when pods have not left by then', parseDuration)
      .description('drain a node and remove its machine'),
    async (sources, zone: string, name: string, wish: RemoveOptions) =>
      (await import('../../requests/node-remove.ts')).prepareNodeRemove(sources, zone, name, wish),
  );

  startsOperation(
    node
      .command('replace')
      .argument('<zone>', 'e.g. zone03')
      .argument('<node>', 'its name, its instance or its node, e.g. worker-2')
      .option('--pool <number>', "place of the workers' pool in the zone file, from 0", wholeNumber)
      .option('--force', 'delete pods, too, that nobody makes anew elsewhere')
      .option('--drain-deadline <duration>', 'ask when pods have not left by then', parseDuration)
      .description('join a node, then remove the one whose place it takes'),
    async (sources, zone: string, name: string, wish: ReplaceOptions) =>
      (await import('../../requests/node-replace.ts')).prepareNodeReplace(sources, zone, name, wish),
  );
}

async function list(output: Output, zone: string): Promise<void> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { lookAtMachines } = await import('../../overview/zone.ts');
  const { Looking } = await import('../../overview/unseen.ts');
  const { findZone } = await import('../../zones/find-zone.ts');
  const { machinesTable, unseenLines } = await import('../../terminal/zone.ts');
  const context = loadContext();
  const manifest = await findZone(zone, context);
  const looking = new Looking();
  const { machines } = await lookAtMachines(context, manifest, looking);
  const { unseen } = looking;
  output.result(
    { format: 'machines/1', zone: manifest.zone, machines, unseen },
    [machines.length > 0 ? machinesTable(machines) : 'No machine', ...unseenLines(unseen)].join('\n'),
  );
}
