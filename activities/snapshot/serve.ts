/** Serves an opened snapshot through the scratch API server. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { MINUTE } from '../../domain/durations.ts';
import type { ServedSnapshot, SnapshotRun } from '../../domain/objects/opened-snapshot.ts';
import type { CertificateAccess } from '../cloud/kubernetes/client.ts';
import { createCollectionClient } from '../cloud/kubernetes/collections.ts';
import { ALL_APIS_SERVED, withScratchApiServer } from '../etcd/backup-api-server.ts';
import { SnapshotRejected } from '../etcd/scratch.ts';
import { exportNamespace } from './export.ts';
import { encryptionProblemOf, findUnreadable, spotCheck, type SnapshotReader } from './readability.ts';
import { readServiceCidr, readValue } from './registry.ts';

export interface SnapshotToServe extends Pick<SnapshotReader, 'etcd' | 'registry' | 'apiServerVersion'> {
  /** The kube-apiserver binary. */
  readonly path: string;
  readonly workDir: string;
  readonly encryptionConfiguration: string | undefined;
}

/** An API server never gets ready if it cannot read these. */
const NEEDED_TO_START = ['namespaces', 'services', 'customresourcedefinitions', 'apiservices'];

/** Discovery usually takes less than a second. Everything else works without it. */
const DISCOVERY_TIMEOUT_MS = 15_000;

export async function serveSnapshot<T>(
  snapshot: SnapshotToServe,
  { signal }: SnapshotRun,
  use: (served: ServedSnapshot) => Promise<T>,
): Promise<T> {
  const { etcd, registry, workDir, apiServerVersion } = snapshot;
  const hasKeys = snapshot.encryptionConfiguration !== undefined;
  const ifKeyFails = await whyStartNeedsKey(snapshot, hasKeys);
  if (ifKeyFails !== undefined && !hasKeys) throw new SnapshotRejected(ifKeyFails);
  const launch = {
    ...snapshot,
    etcdPrefix: registry.prefix,
    serviceCidr: await readServiceCidr(etcd, registry),
    waitFor: `${ALL_APIS_SERVED}&exclude=kms-providers`,
    startTimeoutMs: 2 * MINUTE,
    onProgress: () => undefined,
  };
  let hasStarted = false;
  return withScratchApiServer(launch, signal, async (kubernetes) => {
    hasStarted = true;
    const collections = createCollectionClient(kubernetes, signal);
    await collections.waitUntilDiscovered(DISCOVERY_TIMEOUT_MS);
    const types = await collections.types();
    const reader = { ...snapshot, kubernetes, types, hasKeys, signal };
    return use({
      apiServerVersion,
      env: { KUBECONFIG: await writeKubeconfig(workDir, kubernetes), KUBECACHEDIR: join(workDir, 'cache') },
      check: () => findUnreadable(reader, registry.kinds),
      spotCheck: () => spotCheck(reader),
      exportNamespace: (namespace) => exportNamespace(reader, namespace),
    });
  }).catch((cause: unknown) => {
    throw hasStarted || ifKeyFails === undefined ? cause : new SnapshotRejected(ifKeyFails, { cause });
  });
}

async function whyStartNeedsKey(
  { etcd, registry }: SnapshotToServe,
  hasKeys: boolean,
): Promise<string | undefined> {
  const needed = registry.kinds.find(
    ({ first, isEncrypted }) => isEncrypted && NEEDED_TO_START.includes(first.plural),
  );
  const problem = needed && encryptionProblemOf(await readValue(etcd, needed.first.key), hasKeys);
  return (
    problem && `an API server cannot start without its ${needed.first.plural}. They are ${problem.reason}`
  );
}

async function writeKubeconfig(
  workDir: string,
  { server, caFile, certFile, keyFile }: CertificateAccess,
): Promise<string> {
  const name = 'snapshot';
  const kubeconfig = {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name, cluster: { server, 'certificate-authority': caFile } }],
    users: [{ name, user: { 'client-certificate': certFile, 'client-key': keyFile } }],
    contexts: [{ name, context: { cluster: name, user: name } }],
    'current-context': name,
  };
  const path = join(workDir, 'kubeconfig');
  await writeFile(path, JSON.stringify(kubeconfig), { mode: 0o600 });
  return path;
}
