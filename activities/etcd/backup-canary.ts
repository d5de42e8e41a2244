/** The canary Secret: written through the zone's API server before a snapshot, and read back from the restored copy. */
import { hash, randomBytes } from 'node:crypto';
import { ApiException, type V1Secret } from '@kubernetes/client-node';
import type { Etcd3 } from 'etcd3';
import { ZonewrightError } from '../../domain/errors.ts';
import { CANARY_SECRET, type Canary, type SnapshotRecord } from '../../domain/etcd/backup.ts';
import type { RestoredCanary } from '../../domain/etcd/proof.ts';
import { truncate } from '../../domain/text/truncate.ts';
import {
  connectKubernetes,
  sendApiServerGetRequest,
  type KubernetesAccess,
} from '../cloud/kubernetes/client.ts';

const { namespace, name } = CANARY_SECRET;

/** An API server that hangs delays a backup by this long. */
const WRITE_TIMEOUT_MS = 5_000;

const canaryOf = ({ metadata, data }: V1Secret): Canary => ({
  revision: metadata?.resourceVersion ?? '0',
  sha256: hash('sha256', data?.['value'] ?? ''),
});

/**
 * Gives the canary a new random value. A failure is returned, not thrown, because a zone whose API server is down or
 * rejects writes needs a backup all the more.
 */
export async function writeCanary(
  kubernetes: KubernetesAccess,
  signal: AbortSignal,
): Promise<Pick<SnapshotRecord, 'canary' | 'noCanary'>> {
  const timeout = AbortSignal.timeout(WRITE_TIMEOUT_MS);
  const { core } = connectKubernetes(kubernetes, AbortSignal.any([signal, timeout]));
  const body: V1Secret = {
    metadata: { namespace, name, labels: { 'app.kubernetes.io/managed-by': 'zonewright' } },
    data: { value: randomBytes(24).toString('base64') },
  };
  const onStatus = (code: number, next: () => Promise<V1Secret>) => (error: unknown) =>
    error instanceof ApiException && error.code === code ? next() : Promise.reject(error as Error);
  const replace = (): Promise<V1Secret> => core.replaceNamespacedSecret({ namespace, name, body });
  // A concurrent backup may create it first.
  const create = (): Promise<V1Secret> =>
    core.createNamespacedSecret({ namespace, body }).catch(onStatus(409, replace));
  try {
    return { canary: canaryOf(await replace().catch(onStatus(404, create))) };
  } catch (error) {
    signal.throwIfAborted();
    return {
      noCanary: timeout.aborted ? `no response within ${WRITE_TIMEOUT_MS / 1000} s` : reasonOf(error),
    };
  }
}

function reasonOf(error: unknown): string {
  if (error instanceof ApiException) return `status ${error.code}: ${statusMessage(String(error.body))}`;
  const { message, cause } = error as Error;
  return truncate(cause instanceof Error ? cause.message : message, 300);
}

function statusMessage(body: string): string {
  try {
    return truncate(String((JSON.parse(body) as { readonly message?: unknown }).message), 300);
  } catch {
    return truncate(body, 300);
  }
}

/** How the API server reports a stored value that none of its keys can decrypt. */
const UNDECRYPTABLE = /transform|decrypt|encrypt|no matching (key|prefix)/i;

/**
 * Reads the canary through an API server that runs on the restored etcd.
 *
 * @throws {ZonewrightError} `CloudUnavailable` if the response says nothing about the backup
 */
export async function readCanary(
  kubernetes: KubernetesAccess,
  etcd: Etcd3,
  signal: AbortSignal,
): Promise<RestoredCanary> {
  const path = `/api/v1/namespaces/${namespace}/secrets/${name}`;
  const { status, body } = await sendApiServerGetRequest(kubernetes, path, signal);
  if (status === 404) return { because: `"${namespace}/${name}" is not in the snapshot` };
  if (status === 500 && UNDECRYPTABLE.test(body))
    return { because: `the recovery set has no key that decrypts it: ${statusMessage(body)}` };
  if (status !== 200)
    throw new ZonewrightError(
      'CloudUnavailable',
      `Cannot read the canary Secret from the backup: status ${status}: ${statusMessage(body)}`,
    );
  const stored = await etcd.get(`/registry/secrets/${namespace}/${name}`).buffer();
  const isEncrypted = stored?.toString('latin1').startsWith('k8s:enc:') === true;
  return { ...canaryOf(JSON.parse(body) as V1Secret), isEncrypted };
}
