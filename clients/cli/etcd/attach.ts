/** `zonewright etcd attach` and `etcd detach`: back up a cluster that zonewright did not create. */
import type { AttachOptions } from '../../etcd/attach.ts';
import { canAsk, confirm } from '../../terminal/confirm.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import type { CliCommand } from '../shared/command.ts';
import { withStoreOptions } from './store-options.ts';

const HOURLY = '0 * * * *';

interface AttachFlags extends AttachOptions {
  readonly cronJob?: string | true;
  readonly image?: string;
}

export function addAttachCommands(etcd: CliCommand): void {
  withStoreOptions(
    etcd.command('attach'),
    "where to keep the backups, as s3://BUCKET[/FOLDER] (default: the context's store)",
  )
    .argument('<name>', 'name for the cluster, which backup commands take in place of a zone')
    .option('--endpoints <urls>', 'comma-separated etcd endpoints (default: https://127.0.0.1:2379)')
    .option('--cacert <file>', "etcd's CA certificate (default: kubeadm's)")
    .option('--cert <file>', "client certificate for etcd (default: kubeadm's)")
    .option('--key <file>', "private key of --cert (default: kubeadm's)")
    .option('--kubeconfig <file>', "kubeconfig for restoring namespaces (default: kubeadm's, if readable)")
    .option('--no-kubeconfig', 'use no kubeconfig, and only take backups')
    .option('--encryption-config <file>', "the API server's EncryptionConfiguration, for restoring Secrets")
    .option('--key-file <file>', 'encrypt the snapshots with the first key in this file')
    .option('--replace-key', 'accept a key file that does not open the earlier backups')
    .option(
      '--scratch-dir <folder>',
      'folder in which snapshots are taken and proven (default: beside the contexts)',
    )
    .option(
      '--cron-job [schedule]',
      `print a Kubernetes CronJob that takes the backups (default schedule: "${HOURLY}")`,
    )
    .option('--image <reference>', 'image of --cron-job, built from the stage "backup" of the Dockerfile')
    .description('attach an existing cluster for backups, or change its settings')
    .example('etcd attach prod --store s3://acme-etcd', 'Attach the kubeadm cluster of this machine')
    .example('etcd attach prod --key-file backup.key', 'Encrypt its snapshots from now on')
    .example(
      'etcd attach prod --cron-job --image registry.example.com/zonewright-backup',
      'Print an hourly CronJob',
    )
    .action(commandAction(attach));
  etcd
    .command('detach')
    .argument('<name>', 'name of an attached cluster')
    .option('--yes', 'do not ask for confirmation')
    .description('stop backing up an attached cluster, and keep its backups')
    .example('etcd detach prod')
    .action(commandAction(detach));
}

async function attach(
  output: Output,
  name: string,
  { cronJob, image, ...options }: AttachFlags,
): Promise<void> {
  const { parseCronJobSettings, renderCronJob } = await import('../../etcd/cron-job.ts');
  const settings = parseCronJobSettings(cronJob === true ? HOURLY : cronJob, image);
  const { attachCluster } = await import('../../etcd/attach.ts');
  const ask = canAsk(output) ? (question: string) => confirm(output, { question }) : undefined;
  const result = await attachCluster(name, options, (line) => output.progress(line), ask);
  const { etcd, kubernetesVersion, snapshotsEncrypted, secretsEncrypted } = result.cluster;
  const lines = [
    `${name} is attached in context "${result.context}": etcd ${etcd.version}, ${kubernetesVersion === undefined ? 'no kubeconfig for restoring namespaces' : `Kubernetes ${kubernetesVersion}`}`,
    ...result.warnings.map((warning) => `warning: ${warning}`),
    ...(snapshotsEncrypted
      ? ['Keep a copy of the key file elsewhere: no encrypted backup can be read without it.']
      : []),
    `A backup holds only etcd. Keep a copy of the cluster's CAs${secretsEncrypted ? ' and its encryption configuration' : ''} too.`,
  ];
  if (settings === undefined) {
    const next = `Next, run "zonewright etcd backup ${name}". To repeat it, use --cron-job, or "zonewright serve" and --every.`;
    return output.result({ format: 'attached-cluster/1', ...result }, [...lines, next].join('\n'));
  }
  const { yaml, steps } = renderCronJob(result, settings);
  for (const line of [...lines, ...steps]) output.progress(line);
  output.result({ format: 'attached-cluster/1', ...result, cronJob: yaml }, yaml);
}

async function detach(output: Output, name: string, { yes }: { readonly yes?: boolean }): Promise<void> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { detachCluster } = await import('../../etcd/detach.ts');
  const question = `Detach ${name} and delete its backup schedule?`;
  const deletedSchedules = await detachCluster(loadContext(), name, () => confirm(output, { question, yes }));
  const lines = [
    ...deletedSchedules.map((id) => `deleted schedule ${id}`),
    `${name} is detached; "zonewright etcd backups ${name}" still lists its backups`,
  ];
  output.result({ format: 'detached-cluster/1', name, deletedSchedules }, lines.join('\n'));
}
