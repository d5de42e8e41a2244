/** `zonewright etcd defrag` and `etcd disarm`: free space in a zone's etcd, and clear its alarms. */
import type { CliCommand } from '../shared/command.ts';
import { setStartOperationAction } from '../shared/operation-command.ts';

export function addEtcdUpkeepCommands(etcd: CliCommand): void {
  setStartOperationAction(
    'MaintainEtcd',
    etcd
      .command('defrag')
      .argument('<zone>', 'zone name')
      .option('--force', 'defragment every member, however little space that frees')
      .description('shrink the database files of etcd, one member at a time')
      .example('etcd defrag zone03 --plan', 'Show the size and quota of each member')
      .example('etcd defrag zone03'),
    () => ({ task: 'defrag' }),
  );
  setStartOperationAction(
    'MaintainEtcd',
    etcd
      .command('disarm')
      .argument('<zone>', 'zone name')
      .option('--corrupt', 'also clear CORRUPT alarms; this does not repair the data')
      .option('--force', 'skip members that are not responding')
      .description('make a full etcd accept writes again: compact, defragment and clear the NOSPACE alarm')
      .example('etcd disarm zone03'),
    () => ({ task: 'disarm' }),
  );
}
