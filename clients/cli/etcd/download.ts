/** `zonewright etcd download`. */
import { formatMegabytes } from '../../../planning/text/table.ts';
import type { DownloadOptions } from '../../etcd/download.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import type { CliCommand } from '../shared/command.ts';
import { withStoreOptions } from './store-options.ts';

export function addDownloadCommand(etcd: CliCommand): void {
  withStoreOptions(etcd.command('download'))
    .argument('<name>', 'name of a zone, or of a cluster that is or was attached')
    .argument('<backup>', 'backup name, a unique part of it, or "latest"')
    .argument('<file>', 'file to create')
    .option('--key-file <file>', 'key of an encrypted backup (default: the key file given to "etcd attach")')
    .description('download a backup as a plain snapshot for "etcdutl snapshot restore"')
    .example('etcd download prod latest snapshot.db', 'Download the latest proven backup')
    .example(
      'etcd download prod latest snapshot.db --store s3://backups --key-file backup.key',
      'Download it on a new machine',
    )
    .action(commandAction(download));
}

async function download(
  output: Output,
  name: string,
  selector: string,
  file: string,
  options: DownloadOptions,
): Promise<void> {
  const { downloadBackupToFile } = await import('../../etcd/download.ts');
  const result = await downloadBackupToFile({
    ...options,
    name,
    selector,
    file,
    progress: (line) => output.progress(line),
  });
  const { backup, state, bytes, etcdVersion } = result;
  for (const warning of result.warnings) output.progress(`warning: ${warning}`);
  if (state !== 'proven') output.progress(`warning: ${backup} is ${state}`);
  output.result(
    { format: 'downloaded-backup/1', ...result },
    `${backup} is in "${file}": ${formatMegabytes(bytes)}, from etcd ${etcdVersion}. The file contains the cluster's Secrets.`,
  );
}
