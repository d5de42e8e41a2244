/** Restores objects into an attached cluster. */
import { Context } from '@temporalio/activity';
import type { Attachment } from '../domain/attached-cluster.ts';
import { ZonewrightError } from '../domain/errors.ts';
import type { BackupObjectsInput } from './objects/backup-objects.ts';
import { objectRestoreMutations } from './objects/restore-mutations.ts';
import { objectRestoreQueries } from './objects/restore-queries.ts';
import { asActivity } from './runtime/failures.ts';
import { readEncryptionConfiguration } from './snapshot/encryption-configuration.ts';
import type { BackupAccess } from './zone-access.ts';
import { connectWithKubeconfig } from './kubeconfig/connect.ts';

export interface ClusterWithApiServer {
  readonly name: string;
  /** Returns a kube-apiserver that can read the objects of this Kubernetes version. */
  readonly obtainApiServer: (version: string) => Promise<string>;
}

const prepareApiServers = asActivity(
  'connect to the API server',
  async ({ cluster, kubeconfig, encryptionConfig }: Attachment & { cluster: ClusterWithApiServer }) => {
    if (kubeconfig === undefined)
      throw new ZonewrightError(
        'InvalidInput',
        `Cannot restore objects: cluster "${cluster.name}" was attached without --kubeconfig`,
      );
    const { access: kubernetes, version } = await connectWithKubeconfig(kubeconfig);
    const key =
      encryptionConfig &&
      (await readEncryptionConfiguration(encryptionConfig, (line) => Context.current().log.warn(line)));
    const apiServer = { path: await cluster.obtainApiServer(version), readKey: async () => key };
    return { kubernetes, apiServer, settings: key === undefined ? {} : { keyId: 'local' } };
  },
);

/** Runs an activity with access to the cluster's API server, and with the binary and key to start an API server on the backup. */
export async function runObjectActivity(
  name: 'objects.plan' | 'objects.restore',
  input: BackupObjectsInput,
  {
    cluster,
    attachment,
    access,
  }: { cluster: ClusterWithApiServer; attachment: Attachment; access: BackupAccess },
): Promise<unknown> {
  const { kubernetes, apiServer, settings } = await prepareApiServers({ ...attachment, cluster });
  const backups = { ...access, apiServer };
  const activities = {
    ...objectRestoreQueries(kubernetes, backups),
    ...objectRestoreMutations(kubernetes, backups),
  };
  return activities[name]({ ...input, settings } as never).finally(() =>
    kubernetes.dispatcher.closeConnections(),
  );
}
