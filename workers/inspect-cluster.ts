/** The checks of `etcd attach`. They use every file and tool as the cluster's Temporal worker will, but in the CLI's process. */
import { readEtcdFacts } from '../activities/attached/etcd-facts.ts';
import { connectWithKubeconfig } from '../activities/kubeconfig/connect.ts';
import { kubeconfigRefusal } from '../activities/kubeconfig/files.ts';
import { withScratchFolder } from '../activities/etcd/scratch.ts';
import { readEncryptionConfiguration, readKeys } from '../activities/snapshot/encryption-configuration.ts';
import { assertEtcdUsable } from '../connections/backups/etcd-check.ts';
import { readSnapshotKeys } from '../connections/backups/snapshot-keys.ts';
import { ClientError } from '../connections/errors.ts';
import type { InspectCluster } from '../domain/attached-cluster.ts';
import { DAY } from '../domain/durations.ts';
import { createProgressEstimator, obtainAllTools } from '../toolchain/index.ts';
import { executablesOnPath } from '../toolchain/on-path.ts';
import { withEtcdVoters, type EtcdAccess } from '../activities/cloud/etcd/client.ts';
import { KUBE_SYSTEM_KEY } from '../domain/etcd/identity.ts';
import { mayDecrypt, readUsedKeys } from './cluster-restore/encryption-keys.ts';

export const inspectCluster: InspectCluster = async (
  { etcd, kubeconfig, encryptionConfig, snapshotKeyFile, scratchFolder },
  report,
) => {
  const missing = ['setpriv', 'ionice'].find((program) => executablesOnPath(program).length === 0);
  if (missing !== undefined)
    throw new ClientError('usage', `Cannot prove backups on this machine: "${missing}" is not on PATH`, {
      expectation: 'Linux with util-linux',
    });
  if (snapshotKeyFile !== undefined) await readSnapshotKeys(snapshotKeyFile);
  if (encryptionConfig !== undefined) await readEncryptionConfiguration(encryptionConfig, report);
  const { expiresAt, unreachable } = await assertEtcdUsable(etcd);
  const { secrets, members, ...facts } = await readEtcdFacts(etcd);
  // Fails now if no proof could use the folder.
  await withScratchFolder({ folder: scratchFolder }, async () => undefined);
  const api = kubeconfig && (await connectWithKubeconfig(kubeconfig));
  await api?.access.dispatcher.closeConnections();
  if (kubeconfig && facts.uid !== undefined && api?.uid !== facts.uid)
    throw kubeconfigRefusal(
      kubeconfig.file,
      `its context "${api?.context}" is not the cluster of etcd at ${etcd.endpoints.join(', ')}`,
    );
  await obtainAllTools(['etcd', 'etcdutl'], {
    onProgress: createProgressEstimator((line) => report(`tools: ${line}`)),
  });
  const warnings = unreachable.map((line) => `cannot connect to ${line}`);
  if (expiresAt.getTime() - Date.now() < 30 * DAY)
    warnings.push(`the certificate "${etcd.certFile}" expires at ${expiresAt.toISOString()}`);
  if (secrets.encrypted > 0 && encryptionConfig === undefined)
    warnings.push('the API server encrypts Secrets, so restoring a namespace needs --encryption-config');
  if (encryptionConfig !== undefined) warnings.push(...(await wrongKeyWarnings(etcd, encryptionConfig)));
  const secretsEncrypted = secrets.encrypted > 0 && secrets.readable === 0;
  return {
    members,
    facts: { ...facts, kubernetesVersion: api?.version, secretsEncrypted },
    kubeconfig: kubeconfig && { ...kubeconfig, context: api?.context },
    warnings,
  };
};

/** A backup's proof decrypts nothing, so a wrong key would otherwise show only in a restore. */
async function wrongKeyWarnings(etcd: EtcdAccess, file: string): Promise<string[]> {
  const present = await readKeys(file);
  const { signal } = new AbortController();
  const used = await withEtcdVoters(etcd, (client) =>
    Promise.all(['secrets', 'configmaps'].map((one) => readUsedKeys(client, signal, `/registry/${one}`))),
  );
  return used
    .flat()
    .filter((one) => !mayDecrypt(present, one))
    .map(
      ({ resource, provider, key }) =>
        `"${file}" does not decrypt the ${resource} that have the ${provider} key "${key}", so restoring a namespace would fail; expected the API server's own encryption configuration`,
    );
}

/** Reads the namespace that identifies the cluster, for `doctor`. */
export const readKubeSystem = (etcd: EtcdAccess): Promise<string | undefined> =>
  withEtcdVoters(etcd, async (client) => (await client.get(KUBE_SYSTEM_KEY).string()) ?? undefined);
