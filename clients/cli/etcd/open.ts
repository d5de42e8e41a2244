/** `zonewright etcd open`: reads any Kubernetes etcd snapshot on this machine. */
import { InvalidArgumentError } from 'commander';
import type { OpenOptions } from './open-snapshot.ts';
import { commandAction } from '../../terminal/output.ts';
import type { CliCommand } from '../shared/command.ts';
import { withStoreOptions } from './store-options.ts';

export function addOpenCommand(etcd: CliCommand): void {
  withStoreOptions(
    etcd.command('open'),
    "with --zone, read from s3://BUCKET[/FOLDER] without a context (default: the context's store)",
  )
    .argument(
      '<snapshot>',
      "snapshot file or an archive that holds one, a member's db file, s3:// URL, or with --zone a backup",
    )
    .argument('[command...]', 'after --, a command to run with KUBECONFIG set to a temporary API server')
    .option('--export <namespace>', 'print the objects of this namespace as YAML for kubectl apply')
    .option('--encryption-config <file>', "the cluster's EncryptionConfiguration, to read encrypted Secrets")
    .option(
      '--zone <name>',
      'open a backup of this zone or attached cluster: its name, a unique part of it, or "latest"',
    )
    .option('--key-file <file>', 'key that zonewright encrypted the backup with')
    .option(
      '--kubernetes-version <version>',
      "version of the API server (default: one at least as new as the snapshot's)",
      parseVersion,
    )
    .description('check a Kubernetes etcd snapshot, and list, query or export its objects')
    .example('etcd open snapshot.db', 'Check a snapshot and count its objects')
    .example('etcd open snapshot.db.gz -- kubectl get deployments -A', 'Query it')
    .example('etcd open latest --zone zone03 --export shop', 'Print a namespace from the latest backup')
    .action(
      commandAction(async (output, snapshot: string, command: string[], options: OpenOptions) => {
        const { openSnapshot } = await import('./open-snapshot.ts');
        return openSnapshot(output, snapshot, command, options);
      }),
    );
}

/** Older API servers lack the aggregated discovery that lists the kinds. */
function parseVersion(text: string): string {
  const [, version, minor] = /^v?(1\.(\d+)\.\d+)$/.exec(text) ?? [];
  if (version !== undefined && Number(minor) >= 30) return version;
  throw new InvalidArgumentError('Expected a version such as 1.34.3, from 1.30.0 on.');
}
