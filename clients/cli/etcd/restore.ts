/** `zonewright etcd restore`: restores a zone's etcd, Kubernetes objects, or a whole kubeadm cluster. */
import { Option } from 'commander';
import { ClientError } from '../../../connections/errors.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import type { CliCommand } from '../shared/command.ts';
import { setStartOperationAction } from '../shared/operation-command.ts';
import type { RestoreClusterOptions } from './restore-cluster.ts';
import { withStoreOptions } from './store-options.ts';

const OF_OBJECTS = ['namespace', 'allNamespaces', 'fromZone'];
const OF_WHOLE_CLUSTER = /^(without|undo|key-file|store.*)$/;

/** @param command has the arguments `zone` and `backup` */
export function defineRestoreCommand(command: CliCommand): void {
  command
    .option('--namespace <name>', 'restore only the objects of this namespace, into the running zone')
    .option(
      '--all-namespaces',
      'restore the objects of all namespaces, and cluster-scoped ones, into the running zone',
    )
    .option(
      '--from-zone <zone>',
      'take the objects from a backup of this zone, which need not exist any more',
    )
    .addOption(
      new Option(
        '--avoid <availability-zone>',
        'restore without this availability zone (default: any availability zone that appears to be down)',
      ).conflicts(OF_OBJECTS),
    )
    .description(
      "restore a zone's etcd or a whole kubeadm cluster from a proven backup, or only its Kubernetes objects",
    )
    .example('etcd restore zone03 latest --plan', 'Preview the restore')
    .example('etcd restore zone03 latest', 'Restore the latest proven backup')
    .example('etcd restore zone03 latest --namespace shop', 'Restore one namespace')
    .example(
      'etcd restore zone04 latest --namespace shop --from-zone zone03',
      'Copy a namespace from another zone',
    )
    .example(
      'etcd restore prod latest --whole-cluster',
      'Restore a kubeadm cluster, as root on each control-plane node',
    );
  addWholeClusterOptions(command);
  setStartOperationAction(['EtcdRestore', 'RestoreObjects'], command, (given) => ({
    type: OF_OBJECTS.every((option) => given[option] === undefined) ? 'EtcdRestore' : 'RestoreObjects',
  }));
  // Only the CLI runs this action. Slack and the library get the operations above, so they cannot restore a node.
  const startOperation = command.handler as (...all: unknown[]) => Promise<void>;
  command.action((...all: unknown[]) => {
    if (command.opts()['wholeCluster']) return restoreWholeCluster(...all);
    const given = command.options.find(
      (one) => OF_WHOLE_CLUSTER.test(one.name()) && command.getOptionValue(one.attributeName()) !== undefined,
    );
    if (given) throw new ClientError('usage', `Cannot use ${given.long} without --whole-cluster`);
    return startOperation(...all);
  });
}

function addWholeClusterOptions(command: CliCommand): void {
  command
    .addOption(
      new Option(
        '--whole-cluster',
        'restore a kubeadm cluster; run it as root on each control-plane node, or on a blank machine',
      ).conflicts([...OF_OBJECTS, 'avoid', 'detach', 'ask', 'questionDeadline']),
    )
    .option(
      '--without <nodes>',
      'with --whole-cluster, the control-plane nodes that are dead, separated by commas',
      (text: string, earlier: string[] = []) => [...earlier, ...text.split(',').map((one) => one.trim())],
    )
    .option('--undo', "with --whole-cluster, bring back the data from before this node's last restore")
    .option(
      '--key-file <file>',
      'with --whole-cluster, the key of the backup (default: the key file given to "etcd attach")',
    );
  withStoreOptions(
    command,
    "with --whole-cluster, read from s3://BUCKET[/FOLDER] without a context (default: the context's store)",
  );
}

const restoreWholeCluster = commandAction(
  async (output: Output, name: string, selector: string, options: RestoreClusterOptions) =>
    (await import('./restore-cluster.ts')).restoreWholeCluster(output, name, selector, options),
);
